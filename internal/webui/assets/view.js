import { h, part, table, bar } from "./dom.js";
import { count, noun, number, plural, span, reason, because, seconds } from "./words.js";
import { blocking, causeOf, freedBy } from "./clears.js";
import { counts, during, outcomesHeadline, periods, rates, refusedTag, trafficPart } from "./traffic.js";
import { compare, shares, summary, tenantLink } from "./shares.js";
import { failedJobs, failedLanes } from "./outcomes.js";
import { quota } from "./quota.js";
import { events } from "./events.js";
import { go, here, href, inPool } from "./route.js";
import { lanes, waits } from "./lanes.js";
import { lists, listView } from "./lists.js";
import { jobView } from "./job.js";
import { usageView } from "./usage.js";
import { tenantScope } from "./api.js";
import { mayView } from "./scope.js";
import { permitTable } from "./rows.js";
import { lacksWorker, stalled, usesJobs } from "./workers.js";

// view renders the whole UI: a card for each pool, and the details of the selected pool.
export function view(seen, act) {
  const pools = seen.health.pools ?? [];
  const pool = pools.find((p) => p.pool === seen.pool);
  return [
    h("nav", { class: "pools", "data-key": "pools", "aria-label": "Pools" }, pools.map((p) => card(p, seen, p === pool))),
    pool ? poolView(pool, seen, act) : h("p", { class: "summary lost", "data-key": "none" }, pools.length ? `There is no pool “${seen.pool}”. Select one above.` : "The policy has no pools."),
  ];
}

const tabs = [["", "Overview"], ["tenants", "Tenants"], ["queued", "Queued"], ["running", "Running"], ["dead", "Dead"], ["finished", "Finished"], ["workers", "Workers"], ["permits", "Permits"], ["usage", "Usage"]];
const jobViews = new Set(["queued", "running", "dead", "finished", "workers", "job", "search"]);

function poolView(pool, seen, act) {
  const { view } = seen.route, detail = view === "job" ? jobView : view === "usage" ? usageView : lists.has(view) && listView;
  const jobs = usesJobs(pool) || jobViews.has(view);
  return [
    h("div", { class: "pool-head", "data-key": "name" },
      h("h2", {}, pool.pool, pool.draining && h("span", { class: "tag warn" }, "draining")),
      h("nav", { class: "tabs", "aria-label": "Views" }, tabs.filter(([name]) => mayView(name) && (jobs || !jobViews.has(name))).map(([name, label]) =>
        h("a", { href: inPool(name), "aria-current": name === (detail ? view : "") && "page" }, label))),
      jobs && h("form", { role: "search", onsubmit: findJob }, h("input", {
        type: "search", name: "key", "aria-label": "Find a job by key", placeholder: "Find a job by key", autocomplete: "off", spellcheck: "false", required: true,
      })),
      !detail && h("div", { class: "periods", role: "group", "aria-label": "Period" }, Object.entries(periods).map(([name, p]) =>
        h("button", { type: "button", class: "chip", "aria-pressed": String(p === seen.period), onclick: () => go(here({ period: name })) }, p.label)))),
    stalled(pool, seen.unpolled.get(pool.pool) ?? []),
    detail ? h("div", { class: "column", "data-key": "detail" }, detail(pool, seen, act)) : overview(pool, seen, act),
  ];
}

function findJob(event) {
  event.preventDefault();
  go(inPool("search", { key: new FormData(event.target).get("key").trim() }));
  event.target.reset();
}

function overview(pool, seen, act) {
  const usage = compare(pool, seen);
  return [
    outcomesHeadline(usage.traffic, seen.period, pool, seen.permits?.permits?.filter((p) => !p.share) ?? []),
    summary(usage, waits(pool, seen)),
    h("div", { class: "grid", "data-key": "pool " + pool.pool },
      held(pool, seen),
      h("div", { class: "column main" }, trafficPart(usage.traffic, seen.period), shares(usage, seen, act)),
      h("div", { class: "column side" }, quota(pool, seen.policies?.get(pool.pool), seen), events(seen.events)),
      lanes(pool, seen), permits(seen), members(seen), limits(pool)),
  ];
}

const heldCount = (p) => (p.held ?? []).reduce((n, r) => n + number(r.tenants), 0);

function card(p, seen, chosen) {
  const { route } = seen, traffic = seen.traffic.get(p.pool), failing = failedLanes(p);
  const link = (view, attributes, ...words) => h("a", { ...attributes, href: href({ pool: p.pool, view }) }, words);
  const linkIfAny = (n, view, attributes, ...words) => number(n) > 0 ? link(view, attributes, words) : h("span", attributes, words);
  const held = heldCount(p);
  return h("div", { class: chosen ? "card chosen" : "card", "data-key": p.pool, "data-pool": p.pool },
    h("span", { class: "card-head" }, h("a", { href: href({ pool: p.pool, period: route.period }), "aria-current": chosen && "true" }, p.pool), refusedTag(traffic)),
    !tenantScope() && rates(traffic),
    !tenantScope() && h("span", { class: "facts" },
      linkIfAny(p.active, "permits", { "data-field": "active" }, h("b", {}, count(p.active)), p.max_active === undefined ? noun(p.active, " permit") : ` of ${plural(p.max_active, "permit")}`),
      linkIfAny(p.entries, "search", { title: "Queued and running jobs" }, h("b", {}, count(p.entries)), noun(p.entries, " job")),
      linkIfAny(p.dead, "dead", { class: number(p.dead) ? "bad" : "" }, h("b", {}, count(p.dead)), " dead"),
      failing.length > 0 && h("a", { class: "bad", "data-field": "failed", href: href({ pool: p.pool, view: "queued", ...failing.length > 1 ? { retrying: "yes" } : failedJobs(failing[0]) }) },
        h("b", {}, count(failing.reduce((n, l) => n + number(l.failed), 0))), " failed", failing[0].failure_code && [": ", h("bdi", {}, failing[0].failure_code)]),
      seen.unpolled.get(p.pool)?.length > 0 && link("workers", { class: "bad", "data-field": "unpolled" }, h("b", {}, "no worker")),
      number(p.waiting) > 0 && h("span", { class: "warn" }, h("b", {}, count(p.waiting)), noun(p.waiting, " caller"), " waiting"),
      held > 0 && h("span", { class: "warn" }, h("b", {}, count(held)), " held")));
}

function held(pool, seen) {
  const rows = seen.held.flatMap((t) => t.held.map((row) => ({ ...row, tenant: t.tenant })));
  const total = heldCount(pool), recent = counts(seen.traffic.get(pool.pool), seen.period);
  const retrying = (pool.lanes ?? []).reduce((n, l) => n + number(l.retrying), 0);
  const none = recent.refused ? `No waiting work is held, but calls were refused: ${count(recent.refused)} ${during(recent, seen.period)}. See Fair shares.`
    : retrying ? `No limit holds work, but ${plural(retrying, "job")} ${retrying === 1 ? "waits" : "wait"} for a retry.` : "No waiting work is held.";
  // The pool's totals count only what a limit holds, so this reason has no count.
  const unclaimed = seen.backlog.flatMap((t) => t.held).find((row) => reason(row.reason) === "WORKER_WAIT");
  const reasons = [...pool.held ?? [], ...unclaimed ? [{ reason: unclaimed.reason }] : []];
  return part("held", "Held tenants", total ? `${count(total)} tenant and lane ${total == 1 ? "pair" : "pairs"}${unclaimed ? " at a limit" : ""}, largest backlog first` : "",
    h("div", { class: "reasons" }, reasons.map((r) => h("button", {
      type: "button", class: "chip", "data-key": r.reason, "aria-pressed": String(seen.route.reason === r.reason), title: because(r.reason),
      onclick: () => go(here({ reason: seen.route.reason === r.reason ? "" : r.reason })),
    }, reason(r.reason), r.tenants && [" ", h("b", {}, count(r.tenants))]))),
    table("Held tenants", [{ name: "tenant" }, { name: "lane" }, { name: "reason" }, { name: "limit" }, { name: "jobs due", class: "n" }, { name: "callers waiting", class: "n" }, { name: "oldest", class: "n" }, { name: "next grant", class: "n" }],
      rows.slice(0, 100).map((r) => ({
        key: [r.tenant, r.lane, r.category].filter(Boolean).join(" "),
        cells: [tenantLink(r.tenant, r.lane), [r.lane, r.category && h("small", {}, " " + r.category)], h("span", { title: because(causeOf(r)) }, reason(causeOf(r)), r.paused_group && h("small", {}, " group ", h("bdi", {}, r.paused_group), " is paused")),
          blocking(r.why).map((l) => l.name).join(", ") || "–", count(r.due), count(r.waiting), seconds(r.oldest_age) ? span(r.oldest_age) : "–",
          freedBy(r, number(r.due) > 0 && lacksWorker(seen.unpolled.get(pool.pool), r))],
      })), none));
}

function permits(seen) {
  const ages = seen.permits?.ages ?? [], all = ages.reduce((n, a) => n + number(a.permits), 0);
  const names = ages.map((a, i) => a.under !== undefined ? "under " + span(a.under).replace(" 0 s", "").replace(" 0 min", "") : i ? "older" : "any age");
  return part("permits", "Permits by age", "distribution and oldest permits",
    h("ul", { class: "gauges ages" }, ages.map((a, i) => h("li", { "data-key": names[i] }, h("span", {}, names[i]), h("span", { class: "n" }, count(a.permits)),
      bar(number(a.permits), all, `${count(a.permits)} of ${count(all)}`)))),
    permitTable(seen.pool, "Oldest permits", seen.permits?.permits ?? [], "No active permits."));
}

const nearlyFull = (l) => number(l.used) > number(l.capacity) * 0.8;

// limits shows how full admit's internal tables are. The data-key changes when one becomes nearly full, so the element is
// recreated and opens.
function limits(pool) {
  const all = fullest(pool.limits ?? []), full = all.some(nearlyFull);
  return h("details", { class: "part limits", "data-key": "limits " + full, open: full },
    h("summary", {}, "Internal tables ", full ? h("span", { class: "tag bad" }, "nearly full") : h("small", {}, "none is over 80% full")),
    h("ul", { class: "gauges" }, all.map((l) => h("li", { "data-key": l.limit }, h("span", {}, l.limit),
      h("span", { class: "n" }, count(l.used), h("small", {}, " of " + count(l.capacity))),
      bar(number(l.used), number(l.capacity), `${count(l.used)} of ${count(l.capacity)}`, undefined, nearlyFull(l) ? "bad" : "")))));
}

// fullest returns the six limits nearest to capacity. It skips ended_permits, a cache that every busy pool fills.
const fullest = (limits) => limits.filter((l) => number(l.capacity) > 0 && l.limit !== "ended_permits")
  .sort((a, b) => number(b.used) / number(b.capacity) - number(a.used) / number(a.capacity)).slice(0, 6);

function contact(member, hasLeader) {
  if (member.not_ready && hasLeader) return h("span", { class: "bad" }, "reachable, but behind");
  if (member.reachable) return h("span", { class: "good" }, "reachable");
  return h("span", { class: "bad" }, member.last_contact === undefined ? "never" : span(member.last_contact) + " ago");
}

function members(seen) {
  const all = seen.members?.members ?? [];
  const stale = seen.members?.from_leader ? "" : ", list may be stale";
  return part("members", "Members", all.length > 1 ? `${all.filter((m) => m.reachable).length} of ${all.length} reachable${stale}` : "single node",
    table("Members", [{ name: "node" }, { name: "role" }, { name: "last contact", class: "n" }, { name: "applied", class: "n" }],
      all.map((m) => ({
        key: m.node_id, class: m.reachable ? "" : "gone",
        cells: [m.node_id, m.leader ? h("span", { class: "tag good" }, "leader") : m.voter ? "voter" : "learner",
          contact(m, Boolean(seen.members.leader_id)), count(m.applied_index)],
      })), ""));
}
