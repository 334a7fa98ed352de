// Who uses a pool, compared with the weights, and who is refused.

import { h, part, table, bar } from "./dom.js";
import { because, count, number, percent, reason, span, tenantName } from "./words.js";
import { counts, during, periods } from "./traffic.js";
import { here } from "./route.js";
import { ownCause, sharedIn } from "./cause.js";
import { divide, sum } from "./fair.js";

export const mostTenants = 100; // the most tenants that TopShed returns by usage
const mostRows = 12;

const units = {
  GRANT: { name: "grants", format: count },
  BATCH: { name: "turns", format: count }, // replaces GRANT if jobs were claimed in batches in the period
  COST: { name: "cost", format: count },
  TIME: { name: "slot time", format: (ms) => ms ? span(ms / 1000) : "0" },
};

// compare works out each tenant's share of the pool's usage, and its fair share.
export function compare(pool, seen) {
  const isShared = sharedIn(pool, seen.policies?.get(pool.pool));
  const traffic = seen.traffic.get(seen.pool), total = counts(traffic, seen.period);
  const listed = new Map([seen.tenants, seen.matches].flatMap((page) => page?.tenants ?? []).map((t) => [t.share.id, t]));
  const counted = new Map((traffic?.tenants ?? []).map((t) => [t.tenant ?? "", t]));
  const waiting = new Set(seen.backlog.map((t) => t.tenant));
  const waitingForOthers = new Set(seen.backlog.filter((t) => t.held.some(isShared)).map((t) => t.tenant));
  const tenants = [...new Set([...counted.keys(), ...listed.keys()])].map((id) => {
    const c = counts(counted.get(id), seen.period), status = listed.get(id);
    const mayBeRefused = c.refused > 0 || c.maxError > 0 && total.refused > 0;
    return {
      ...c, id, status, counted: counted.has(id), weight: number(counted.get(id)?.weight ?? status?.share.weight),
      byOthers: c.refusals.length > 0 && isShared(c.refusals[0]), waitsForOthers: waitingForOthers.has(id),
      wantsMore: mayBeRefused || waiting.has(id) || mayBeWaiting(status, pool, seen),
      share: total.usage > 0 ? Math.min(1, c.usage / total.usage) : 0, competes: c.calls > 0 || c.usage > 0 || waiting.has(id),
    };
  }).sort((a, b) => b.usage - a.usage || b.refused - a.refused || number(b.status?.active) - number(a.status?.active) || (a.id < b.id ? -1 : 1));

  // The API returns the busiest tenants only. If there are more, their weights are unknown,
  // so the known weights divide only what the known tenants used.
  const partial = sum(tenants, "calls") < total.calls && counted.size >= mostTenants;
  const divided = partial && sum(tenants, "share") || 1;
  const competing = traffic ? tenants.filter((t) => t.competes && t.weight) : [];
  divide(competing, divided);
  const crowdedOut = competing.filter((t) => t.share < t.fair * 0.8 && t.byOthers);
  // Using spare capacity is fine, so a tenant is marked as over its share only while others are crowded out.
  for (const t of competing) t.over = crowdedOut.length > 0 && t.share > t.fair * 1.25;
  const unit = units[traffic?.unit] ?? units.GRANT;
  return { traffic, total, tenants, partial, crowdedOut, period: seen.period, unit: unit === units.GRANT && total.batched ? units.BATCH : unit };
}

// mayBeWaiting reports whether a tenant may have waiting work that the list of held tenants omits: reported demand,
// or work beyond the end of a truncated list.
function mayBeWaiting(status, pool, seen) {
  const unlisted = seen.backlog.length >= mostTenants || (pool.lanes ?? []).some((lane) => number(lane.depth) > 0);
  return unlisted && (!status || number(status.waiting) > 0 || number(status.entries) > number(status.active));
}

// summary returns a paragraph on who waits, who uses the pool and who is refused.
export function summary({ traffic, total, tenants, partial, crowdedOut, period, unit }, waits) {
  const say = (tone, ...words) => h("p", { class: "summary " + tone, "data-key": "summary" }, waits, words);
  if (!traffic) return say("", traffic === null ? "Traffic is counted by the leader, and this node cannot get it now." : "Loading…");
  const earlier = counts(traffic, periods.long), name = (t) => h("b", {}, tenantName(t.id));
  const before = !total.refused && earlier.refused > 0 && ` Refused ${during(earlier, periods.long)}: ${count(earlier.refused)}.`;
  if (!total.calls && !total.usage) return say("", `No calls were granted or refused ${during(total, period)}.`, before);

  const top = tenants.find((t) => t.over) ?? tenants[0];
  const used = top?.usage > 0 && [name(top), ` accounts for ${percent(top.share)} of the ${unit.name}`, !partial && top.fair < 1 && `, and its fair share is ${percent(top.fair)}`, ". "];
  if (!total.refused) return say("", used, `No calls were refused by admit ${during(total, period)}.`, before);

  const mostRefused = (label, some) => some.length > 0 && [label,
    some.toSorted((a, b) => b.refused - a.refused).slice(0, 3).map((t, i) =>
      [i > 0 && ", ", name(t), ` (${percent(t.refused / t.calls)} of its calls${t.byOthers ? "" : ", by " + ownCause(t)})`]),
    some.length > 3 && " and others", ". "];
  const byOthers = tenants.filter((t) => t.byOthers);
  // The heaviest tenant is named only if its usage can be the cause.
  return say("refusing", byOthers.length > 0 && used, h("b", {}, `${count(total.refused)} of ${count(total.calls)} calls`),
    ` ${total.refused === 1 ? "was" : "were"} refused ${during(total, period)}. `,
    mostRefused("Refused while below their fair share: ", crowdedOut) || mostRefused("Refused by a shared limit: ", byOthers),
    mostRefused(byOthers.length ? "Also refused: " : "Most refused: ", tenants.filter((t) => t.refusals.length > 0 && !t.byOthers)));
}

// pick keeps the heaviest users and the most refused, in the order of usage.
function pick(tenants) {
  const refused = tenants.filter((t) => t.refused).sort((a, b) => b.refused - a.refused);
  const picked = new Set([...new Set([...tenants.slice(0, mostRows / 2), ...refused, ...tenants])].slice(0, mostRows));
  return tenants.filter((t) => picked.has(t));
}

// tenantLink returns a link that opens the tenant dialog over the current view, with `lane` listed first.
// For the empty ID, it returns plain text.
export const tenantLink = (id, lane) => id === "" ? tenantName(id) :
  h("a", { class: "link", "data-tenant": id, title: "Show all limits for " + id, href: here({ show: id, show_lane: lane }) }, h("bdi", {}, id));

// mainReason shows the most frequent reason for refusals, and all of them on hover.
export function mainReason(c) {
  const title = c.refusals.map((r) => `${count(r.count)} ${reason(r.reason)}: ${because(r.reason)}`).join("\n");
  return c.refusals.length ? h("span", { class: "reason", title }, reason(c.refusals[0].reason)) : "–";
}

export function shares({ traffic, total, tenants, partial, period, unit }, seen, act) {
  const find = seen.find.toLowerCase(), shown = pick(tenants.filter((t) => t.id.toLowerCase().includes(find)));
  const scale = Math.min(1, 2 * Math.max(0.01, ...shown.map((t) => Math.max(t.share, t.fair ?? 0)))); // small shares stay visible
  const allListed = seen.tenants && !seen.tenants.next_page_token;
  const row = (t, name) => ({
    key: t.id,
    cells: [name, ...!traffic ? [count(t.weight)] : partial && !t.counted ? Array(5).fill("–") : [
      h("span", { class: "with-bar" },
        bar(t.share, scale, `${percent(t.share)} of the ${unit.name}${t.fair ? `, fair share ${percent(t.fair)}` : ""}`, t.fair, t.over ? "over" : ""),
        h("b", { class: t.over ? "warn" : null, "data-field": "share" }, percent(t.share))),
      h("span", { "data-field": "fair", title: t.weight ? "weight " + count(t.weight) : null }, fairShare(t)),
      h("span", { "data-field": "usage" }, t.maxError > 0 && "≥ ", unit.format(t.usage)),
      h("span", { class: t.refused ? "warn" : null, "data-field": "refused" }, t.maxError > 0 && total.refused > 0 && "≥ ", count(t.refused)),
      mainReason(t),
    ], t.status ? permits(t.status) : allListed && t.weight ? "0" : "–"],
  });
  const rows = shown.map((t) => row(t, [tenantLink(t.id), t.status?.paused && h("span", { class: "tag bad" }, "paused")]));
  const rest = (field) => Math.max(0, total[field] - sum(shown, field));
  if (!find && rest("calls") > 0) {
    rows.push(row({ id: "(others)", counted: true, usage: rest("usage"), refused: rest("refused"), share: rest("usage") / (total.usage || 1), refusals: [] }, h("i", {}, "others")));
  }
  const n = (name) => ({ name, class: "n" });
  const columns = traffic ? [{ name: "share of " + unit.name, class: "wide" }, n("fair share"), n(unit.name), n("refused"), { name: "main reason" }] : [n("weight")];
  return part("shares", "Fair shares", traffic && during(total, period),
    h("div", { class: "find" }, h("input", {
      type: "search", "aria-label": "Find a tenant", placeholder: "Find a tenant", autocomplete: "off", spellcheck: "false", oninput: (e) => act.find(e.target.value),
    }), seen.find && h("a", { class: "chip", href: here({ show: seen.find }) }, "Look up “" + seen.find + "”")),
    table("Shares", [{ name: "tenant" }, ...columns, n("permits")], rows, !find ? "No tenants yet." : !seen.matches ? "Searching…" : seen.matches.failure ?? "No matching tenants."),
    traffic && rows.length > 0 && note(shown, partial, unit));
}

// A tenant whose callers disconnected looks like one with no more demand, so also show its share by weight.
const fairShare = (t) => t.noneRefused ? ["none refused", h("small", {}, ` ${percent(t.byWeight)} by weight`)] : t.fair ? percent(t.fair) : "–";

export const permits = (t) => h("span", { class: number(t.debt) ? "bad" : null, "data-field": "active" },
  count(t.active), t.share.max_active !== undefined && h("small", {}, " of " + count(t.share.max_active)));

function note(shown, partial, unit) {
  const error = Math.max(0, ...shown.map((t) => t.maxError));
  return h("p", { class: "note" }, "The mark is the fair share: tenants that were refused or still wait divide, by weight, what the others left. ",
    unit === units.BATCH && "A turn is one request, job or whole batch. ",
    shown.some((t) => t.noneRefused) && "Callers that hung up and jobs that missed their deadline are not counted. ",
    error > 0 && `Counts with ≥ are approximate: only the busiest tenants are tracked, and each may have made up to ${count(error)} more calls. `,
    partial && "Fair shares divide the usage of the busiest tenants only.");
}
