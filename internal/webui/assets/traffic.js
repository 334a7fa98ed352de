// A pool's granted and refused calls, and how the granted ones ended.

import { h, part } from "./dom.js";
import { chart } from "./chart.js";
import { count, number, percent, rate, seconds, span } from "./words.js";
import { countOf, ended, failures, headline, outcomeColors } from "./outcomes.js";

// periods are the API's two windows.
export const periods = {
  minute: { field: "last_minute", seconds: 60, name: "minute", label: "1 minute" },
  long: { field: "last_15_minutes", seconds: 900, name: "15 minutes", label: "15 minutes" },
};

// counts reads one period of a pool's or a tenant's traffic. Each job of a batch counts, except in `usage`: there a batch is one
// grant or one slot, unless the fairness unit is COST.
export function counts(traffic, period) {
  const c = traffic?.[period.field] ?? {};
  const granted = number(c.granted), refused = number(c.refused);
  return {
    granted, refused, calls: granted + refused, usage: number(c.fair_usage ?? c.usage), batched: c.fair_usage !== undefined, maxError: number(c.max_error),
    refusals: c.refusals ?? [], window: seconds(c.window) ?? period.seconds,
  };
}

// during describes the time span that the counts cover. It is shorter than the period just after a leader change.
export const during = (c, period) => "in the last " + (c.window < period.seconds * 0.8 ? span(Math.max(1, Math.round(c.window))) : period.name);

export const perSecond = (n, c) => rate(n / Math.max(1, c.window));

// rates is a pool card's summary of the last minute. Null traffic is unavailable; undefined
// is not loaded yet.
export function rates(traffic) {
  if (!traffic) return h("span", { class: "rates none" }, traffic === null ? "traffic unknown" : "…");
  const c = counts(traffic, periods.minute), { throttled } = ended(traffic, periods.minute);
  return h("span", { class: "rates" },
    h("span", { class: "big" }, perSecond(c.granted, c), h("small", {}, " granted/s")),
    h("span", { class: c.refused ? "big warn" : "big" }, perSecond(c.refused, c), h("small", {}, " refused/s")),
    throttled > 0 && h("span", { class: "big bad" }, perSecond(throttled, c), h("small", {}, " throttled/s")));
}

// refusedTag marks a pool that refused calls in the last minute.
export function refusedTag(traffic) {
  const c = counts(traffic, periods.minute);
  return c.refused > 0 && h("span", { class: "tag warn" }, percent(c.refused / c.calls), " refused");
}

// outcomesHeadline uses the long period if a pause has kept every permit from ending in the chosen one.
export function outcomesHeadline(traffic, chosen, pool, oldestPermits) {
  const paused = pool.buckets?.some((b) => b.paused_for), period = paused && ended(traffic, chosen).all === 0 ? periods.long : chosen;
  return headline(traffic, ended(traffic, period), during(counts(traffic, period), period), { pool, paused, oldestPermits });
}

export function trafficPart(traffic, period) {
  const title = ["traffic", "Traffic", `per second in the last ${period.name}; each job of a batch counts`];
  if (!traffic) return part(...title, h("p", { class: "none" }, traffic === null ? "Not available." : "Loading…"));
  const from = Date.parse(traffic.samples?.at(-1).time) - period.seconds * 1000;
  const samples = (traffic.samples ?? []).filter((s) => Date.parse(s.time) >= from), c = counts(traffic, period);
  const series = (name, color, read, dashed) => ({ name, color, dashed, format: (v) => rate(v) + "/s", values: samples.map((s) => number(read(s)) / seconds(s.interval)) });
  const outcome = (name, names = [name]) => series(name, outcomeColors[name], (s) => countOf(s.outcomes, names), name !== "throttled");
  const total = (name, color, n) => h("span", { class: "key " + color }, h("b", { "data-field": name }, count(n)), " ", name.replace("_", " "), name === "throttled" && " (429)");
  const e = ended(traffic, period);
  return part(...title,
    chart("Grants, refusals and outcomes per second", {
      times: samples.map((s) => Date.parse(s.time) / 1000),
      series: [series("granted", "accent", (s) => s.granted), series("refused", "refused", (s) => s.refused), outcome("done"), outcome("failed", failures), outcome("throttled")],
    }),
    h("p", { class: "legend" }, total("granted", "accent", c.granted), total("refused", "refused", c.refused),
      Object.entries(outcomeColors).map(([name, color]) => e[name] > 0 && total(name, color, e[name])), h("span", {}, during(c, period))));
}
