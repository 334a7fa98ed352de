// A pool's granted and refused calls.

import { h, part } from "./dom.js";
import { chart } from "./chart.js";
import { count, number, percent, rate, seconds, span } from "./words.js";

// periods are the API's two windows.
export const periods = {
  minute: { field: "last_minute", seconds: 60, name: "minute", label: "1 minute" },
  long: { field: "last_15_minutes", seconds: 900, name: "15 minutes", label: "15 minutes" },
};

// counts reads one period of a pool's or a tenant's traffic.
export function counts(traffic, period) {
  const c = traffic?.[period.field] ?? {};
  const granted = number(c.granted), refused = number(c.refused);
  return {
    granted, refused, calls: granted + refused, usage: number(c.usage), maxError: number(c.max_error),
    refusals: c.refusals ?? [], window: seconds(c.window) ?? period.seconds,
  };
}

// during names the time that counts cover. A new leader has not counted a whole period yet.
export const during = (c, period) => "in the last " + (c.window < period.seconds * 0.8 ? span(Math.max(1, Math.round(c.window))) : period.name);

export const perSecond = (n, c) => rate(n / Math.max(1, c.window));

// rates is a pool card's summary of the last minute. Null traffic is unavailable; undefined
// is not loaded yet.
export function rates(traffic) {
  if (!traffic) return h("span", { class: "rates none" }, traffic === null ? "traffic unknown" : "…");
  const c = counts(traffic, periods.minute);
  return h("span", { class: "rates" },
    h("span", { class: "big" }, perSecond(c.granted, c), h("small", {}, " granted/s")),
    h("span", { class: c.refused ? "big warn" : "big" }, perSecond(c.refused, c), h("small", {}, " refused/s")));
}

// refusedTag marks a pool that refused calls in the last minute.
export function refusedTag(traffic) {
  const c = counts(traffic, periods.minute);
  return c.refused > 0 && h("span", { class: "tag warn" }, percent(c.refused / c.calls), " refused");
}

export function trafficPart(traffic, period) {
  const title = ["traffic", "Traffic", "calls per second in the last " + period.name];
  if (!traffic) return part(...title, h("p", { class: "none" }, traffic === null ? "Not available." : "Loading…"));
  const from = Date.parse(traffic.samples?.at(-1).time) - period.seconds * 1000;
  const samples = (traffic.samples ?? []).filter((s) => Date.parse(s.time) >= from), c = counts(traffic, period);
  const series = (name, color) => ({ name, color, format: (v) => rate(v) + "/s", values: samples.map((s) => number(s[name]) / seconds(s.interval)) });
  const total = (name, color) => h("span", { class: "key " + color }, h("b", { "data-field": name }, count(c[name])), " ", name);
  return part(...title,
    chart("Calls granted and refused per second", {
      times: samples.map((s) => Date.parse(s.time) / 1000), series: [series("granted", "accent"), series("refused", "refused")],
    }),
    h("p", { class: "legend" }, total("granted", "accent"), total("refused", "refused"), h("span", {}, during(c, period))));
}
