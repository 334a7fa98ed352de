// Fair shares that allow for demand (weighted max-min fairness).

export const sum = (rows, field) => rows.reduce((n, row) => n + row[field], 0);

// divide sets either `servedInFull` or `fair` on each tenant. A tenant that got all it asked for keeps its share, and
// those that wanted more divide the rest by weight. If one of three equal tenants needs 10%, the others are due 45% each.
//
// A tenant can also avoid refusals by taking everything first. So while a shared limit refuses others or
// keeps them waiting, a tenant counts as served in full only if it used no more than its weight allows.
export function divide(tenants, whole) {
  const contended = tenants.some((t) => t.byOthers || t.waitsForOthers);
  const satisfied = tenants.filter((t) => !t.wantsMore).sort((a, b) => a.share / a.weight - b.share / b.weight);
  let left = whole, weights = sum(tenants, "weight");
  for (const t of satisfied) {
    if (contended && t.share > left * t.weight / weights) break;
    t.servedInFull = true;
    left = Math.max(0, left - t.share);
    weights -= t.weight;
  }
  for (const t of tenants) if (!t.servedInFull) t.fair = left * t.weight / weights;
}
