// Each lane's backlog, and how long it has waited.

import { fact, h, part } from "./dom.js";
import { count, number, plural, seconds, span } from "./words.js";
import { past } from "./history.js";
import { chart } from "./chart.js";
import { inPool } from "./route.js";
import { pauseButton } from "./actions.js";

// longestWait returns a lane's longest wait, including retries and work that a tenant's own limits hold back. The latter is
// known only for the tenants in seen.backlog. If other tenants have waiting callers, the result is a lower bound.
function longestWait(lane, seen) {
  const held = seen.backlog.flatMap((t) => t.held).filter((row) => row.lane === lane.lane);
  const age = Math.max(0, seconds(lane.retrying_age), ...[lane, ...held].map((row) => seconds(row.oldest_age)));
  const partial = number(lane.waiting) > held.reduce((n, row) => n + number(row.waiting), number(lane.depth));
  return { lane: lane.lane, age, text: age ? (partial ? "≥ " : "") + span(age) : partial ? "unknown" : "–" };
}

// waits returns sentences about who is waiting now, or an empty list if nobody is.
export function waits(pool, seen) {
  const longest = (pool.lanes ?? []).map((l) => longestWait(l, seen)).sort((a, b) => b.age - a.age)[0], callers = number(pool.waiting);
  return [
    callers > 0 && [h("b", {}, plural(callers, "caller")), callers === 1 ? " is" : " are", " waiting. "],
    longest?.age > 0 && ["The longest wait is ", h("b", {}, longest.text), ` in lane ${longest.lane}. `],
  ].filter(Boolean);
}

export function lanes(pool, seen) {
  const minShares = new Map(seen.policies?.get(pool.pool)?.lanes?.map((l) => [l.name, number(l.min_share)]));
  return part("lanes", "Lanes", `highest priority first; history of the last ${seen.period.name} from this node`,
    h("ul", { class: "lanes" }, (pool.lanes ?? []).map((l) => h("li", { "data-key": l.lane, "data-lane": l.lane },
      h("div", { class: "lane-name" }, h("strong", {}, l.lane),
        minShares.get(l.lane) > 0 && h("span", { class: "tag" }, `minimum share ${minShares.get(l.lane)}%`),
        l.paused && h("span", { class: "tag bad" }, "paused"),
        l.yielding && h("span", { class: "tag warn" }, "yielding"),
        l.draining && h("span", { class: "tag warn" }, "draining"),
        pauseButton(pool.pool, { lane: l.lane }, l.paused)),
      charts(l.lane, past(pool.pool, l.lane, seen.period.seconds)),
      h("dl", {},
        fact("ready", count(l.depth), "depth"), fact("longest wait", longestWait(l, seen).text, "wait"),
        fact("permits", count(l.active), "active"), fact("callers waiting", count(l.waiting), "waiting"),
        number(l.retrying) > 0 && fact("retrying", h("a", { class: "link", href: inPool("queued", { lane: l.lane, retrying: "yes" }) }, count(l.retrying)), "retrying"))))),
    h("p", { class: "legend" }, h("span", { class: "key accent" }, "ready: due jobs and callers that no tenant limit holds back"),
      h("span", { class: "key second" }, "permits (right axis)"), h("span", { class: "key refused" }, "longest wait of the ready work"),
      (pool.lanes ?? []).some((l) => number(l.retrying) > 0) && h("span", {}, "retrying: jobs queued again after a failure or a 429, which wait from when they were first due")));
}

function charts(lane, samples) {
  const times = samples.map((s) => s.time), values = (field) => samples.map((s) => s[field]);
  return [
    chart("Ready work and permits in lane " + lane, {
      whole: true, times, series: [
        { name: "ready", color: "accent", format: count, values: values("depth") },
        { name: "permits", color: "second", format: count, values: values("active"), dashed: true, right: true },
      ],
    }),
    chart("Longest wait of the ready work in lane " + lane, {
      durations: true, times, series: [{ name: "longest wait", color: "refused", format: span, values: values("wait") }],
    }),
  ];
}
