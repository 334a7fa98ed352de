// Computes each tenant's fair share, allowing for its demand (weighted max-min fairness).

export const sum = (rows, field) => rows.reduce((n, row) => n + row[field], 0);

// divide sets `byWeight` and either `noneRefused` or `fair` on each tenant. A tenant with no refusals and no waiting work keeps its share, and
// those that wanted more divide the rest by weight. If one of three equal tenants needs 10%, the others are due 45% each.
//
// A tenant can also avoid refusals by taking everything first. So while a shared limit refuses others or
// keeps them waiting, a tenant keeps its share only if it used no more than its weight allows.
export function divide(tenants, whole) {
  const contended = tenants.some((t) => t.byOthers || t.waitsForOthers);
  const satisfied = tenants.filter((t) => !t.wantsMore).sort((a, b) => a.share / a.weight - b.share / b.weight);
  let left = whole, weights = sum(tenants, "weight");
  for (const t of tenants) t.byWeight = whole * t.weight / weights;
  for (const t of satisfied) {
    if (contended && t.share > left * t.weight / weights) break;
    t.noneRefused = true;
    left = Math.max(0, left - t.share);
    weights -= t.weight;
  }
  for (const t of tenants) if (!t.noneRefused) t.fair = left * t.weight / weights;
}
