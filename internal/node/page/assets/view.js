import { h, part, table, bar } from "./dom.js";
import { count, number, span, reason, because, seconds, freedBy } from "./words.js";
import { past } from "./history.js";
import { chart } from "./chart.js";
import { counts, during, periods, rates, refusedTag, trafficPart } from "./traffic.js";
import { compare, shares, summary, tenantButton } from "./shares.js";
import { quota } from "./quota.js";
import { events } from "./events.js";

// view is the whole page: the pools, and one of them closely.
export function view(seen, act) {
  const pools = seen.health.pools ?? [];
  const pool = pools.find((p) => p.pool === seen.pool);
  return [
    h("nav", { class: "pools", "data-key": "pools", "aria-label": "Pools" }, pools.map((p) => card(p, seen.traffic.get(p.pool), p === pool, act))),
    pools.length === 0 && h("p", { class: "none", "data-key": "none" }, "The policy has no pools."),
    pool && poolView(pool, seen, act),
  ];
}

function poolView(pool, seen, act) {
  const usage = compare(seen);
  return [
    h("div", { class: "pool-head", "data-key": "name" },
      h("h2", {}, pool.pool, pool.draining && h("span", { class: "tag warn" }, "draining")),
      h("div", { class: "periods", role: "group", "aria-label": "Period" }, Object.values(periods).map((p) =>
        h("button", { type: "button", class: "chip", "aria-pressed": String(p === seen.period), onclick: () => act.period(p) }, p.label)))),
    summary(usage),
    h("div", { class: "grid", "data-key": "pool " + pool.pool },
      h("div", { class: "column main" }, trafficPart(usage.traffic, seen.period), shares(usage, seen, act)),
      h("div", { class: "column side" }, quota(pool, seen.policies?.get(pool.pool), seen, act), events(seen.events)),
      lanes(pool), held(pool, seen, act), permits(seen), limits(pool), members(seen)),
  ];
}

const heldCount = (p) => (p.held ?? []).reduce((n, r) => n + number(r.tenants), 0);

function card(p, traffic, chosen, act) {
  const depth = (p.lanes ?? []).reduce((n, l) => n + number(l.depth), 0), held = heldCount(p);
  return h("button", { type: "button", class: "card", "data-key": p.pool, "data-pool": p.pool, "aria-pressed": String(chosen), onclick: () => act.select(p.pool) },
    h("span", { class: "card-head" }, h("strong", {}, p.pool), refusedTag(traffic)),
    rates(traffic),
    h("span", { class: "facts" },
      h("span", { "data-field": "active" }, h("b", {}, count(p.active)), p.max_active === undefined ? " permits" : ` of ${count(p.max_active)} permits`),
      h("span", {}, h("b", {}, count(depth)), " ready"),
      h("span", { class: held ? "warn" : "" }, h("b", {}, count(held)), " held"),
      h("span", { class: number(p.dead) ? "bad" : "" }, h("b", {}, count(p.dead)), " dead")));
}

function lanes(pool) {
  return part("lanes", "Lanes", "highest priority first; up to 15 minutes of history from this node",
    h("ul", { class: "lanes" }, (pool.lanes ?? []).map((l) => h("li", { "data-key": l.lane, "data-lane": l.lane },
      h("div", { class: "lane-name" }, h("strong", {}, l.lane),
        l.paused && h("span", { class: "tag bad" }, "paused"),
        l.yielding && h("span", { class: "tag warn" }, "yielding"),
        l.draining && h("span", { class: "tag warn" }, "draining")),
      laneChart(l.lane, past(pool.pool, l.lane)),
      h("dl", {},
        fact("ready", count(l.depth), "depth"), fact("oldest", l.oldest_age === undefined ? "–" : span(l.oldest_age)),
        fact("queued", count(l.waiting), "waiting"), fact("permits", count(l.active), "active"))))),
    h("p", { class: "legend" }, h("span", { class: "key accent" }, "ready: could run if the pool had capacity (left axis)"), h("span", { class: "key second" }, "permits (right axis)")));
}

const laneChart = (lane, samples) => chart("Ready work and permits in lane " + lane, {
  whole: true, times: samples.map((s) => s.time), series: [
    { name: "ready", color: "accent", format: count, values: samples.map((s) => s.depth) },
    { name: "permits", color: "second", format: count, values: samples.map((s) => s.active), dashed: true, right: true },
  ],
});

const fact = (name, value, field) => h("div", {}, h("dt", {}, name), h("dd", { "data-field": field }, value));

function held(pool, seen, act) {
  const rows = seen.held.flatMap((t) => t.held.map((row) => ({ ...row, tenant: t.tenant })));
  const total = heldCount(pool), recent = counts(seen.traffic.get(pool.pool), seen.period);
  const none = recent.refused ? `No waiting work is held, but calls were refused: ${count(recent.refused)} ${during(recent, seen.period)}. See Fair shares.` : "No waiting work is held.";
  return part("held", "Held tenants", total ? `${count(total)} tenant and lane ${total == 1 ? "pair" : "pairs"}, largest backlog first` : "",
    h("div", { class: "reasons" }, (pool.held ?? []).map((r) => h("button", {
      type: "button", class: "chip", "data-key": r.reason, "aria-pressed": String(seen.reason === r.reason), title: because(r.reason),
      onclick: () => act.onlyReason(r.reason),
    }, reason(r.reason), " ", h("b", {}, count(r.tenants))))),
    table("Held tenants", [{ name: "tenant" }, { name: "lane" }, { name: "reason" }, { name: "due", class: "n" }, { name: "queued", class: "n" }, { name: "oldest", class: "n" }, { name: "clears", class: "n" }],
      rows.slice(0, 100).map((r) => ({
        key: r.tenant + " " + r.lane,
        cells: [tenantButton(r.tenant, act, [r.lane]), r.lane, h("span", { title: because(r.reason) }, reason(r.reason)), count(r.due), count(r.waiting),
          seconds(r.oldest_age) ? span(r.oldest_age) : "–", freedBy(r)],
      })), none));
}

function permits(seen) {
  const ages = seen.permits?.ages ?? [], all = ages.reduce((n, a) => n + number(a.permits), 0);
  const names = ages.map((a, i) => a.under !== undefined ? "under " + span(a.under).replace(" 0 s", "").replace(" 0 min", "") : i ? "older" : "any age");
  return part("permits", "Permits by age", "distribution and oldest permits",
    h("ul", { class: "gauges ages" }, ages.map((a, i) => h("li", { "data-key": names[i] }, h("span", {}, names[i]), h("span", { class: "n" }, count(a.permits)),
      bar(number(a.permits), all, `${count(a.permits)} of ${count(all)}`)))),
    table("Oldest permits", [{ name: "tenant" }, { name: "lane" }, { name: "held for", class: "n" }, { name: "expires in", class: "n" }, { name: "worker" }],
      (seen.permits?.permits ?? []).map((p) => ({
        key: p.fence, cells: [p.tenant, p.lane, span(p.held_for), span(p.expires_in), p.worker_id || p.entry || p.lock_key || "–"],
      })), "No active permits."));
}

function limits(pool) {
  return part("limits", "Limits", "highest utilization first",
    h("ul", { class: "gauges" }, fullest(pool.limits ?? []).map((l) => h("li", { "data-key": l.limit }, h("span", {}, l.limit),
      h("span", { class: "n" }, count(l.used), h("small", {}, " of " + count(l.capacity))),
      bar(number(l.used), number(l.capacity), `${count(l.used)} of ${count(l.capacity)}`, undefined, number(l.used) > number(l.capacity) * 0.8 ? "bad" : "")))));
}

// fullest are the limits that are nearest to their end.
const fullest = (limits) => limits.filter((l) => number(l.capacity) > 0)
  .sort((a, b) => number(b.used) / number(b.capacity) - number(a.used) / number(a.capacity)).slice(0, 6);

function members(seen) {
  const all = seen.members?.members ?? [];
  return part("members", "Members", all.length > 1 ? `${all.filter((m) => m.reachable).length} of ${all.length} reachable` : "single node",
    table("Members", [{ name: "node" }, { name: "role" }, { name: "last contact", class: "n" }, { name: "applied", class: "n" }],
      all.map((m) => ({
        key: m.node_id, class: m.reachable ? "" : "gone",
        cells: [m.node_id, m.leader ? h("span", { class: "tag good" }, "leader") : m.voter ? "voter" : "learner",
          m.reachable ? h("span", { class: "good" }, "reachable") : m.last_contact === undefined ? h("span", { class: "bad" }, "never") : h("span", { class: "bad" }, span(m.last_contact) + " ago"),
          count(m.applied_index)],
      })), ""));
}
