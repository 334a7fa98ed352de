// Shows an adaptive bucket's limit, its last change and its history.

import { h } from "./dom.js";
import { chart } from "./chart.js";
import { count, number, span } from "./words.js";

const causes = {
  LIMIT_CAUSE_SUCCESS: "work succeeded", LIMIT_CAUSE_THROTTLED: "work was throttled",
  LIMIT_CAUSE_OVERLOADED: "the backend was overloaded", LIMIT_CAUSE_POLICY: "the policy changed", LIMIT_CAUSE_OPERATOR: "an operator resumed it",
};

// move describes a change of a limit. Events report a paused key's limit as 0.
function move(c) {
  if (!number(c.limit)) return "paused";
  if (!number(c.previous)) return "resumed";
  return `${number(c.limit) > number(c.previous) ? "raised" : "lowered"} from ${count(c.previous)} to ${count(c.limit)}`;
}

// change describes an AdaptiveLimit's last change, or a LimitChange.
export const change = (c) => move(c) +
  `${c.changed_ago === undefined ? "" : `, ${span(c.changed_ago)} ago,`} because ${causes[c.cause]}`;

export const adaptiveRule = (a) => h("small", { class: "rule", "data-field": "adaptive" },
  `Adapts between ${count(a.min)} and ${count(a.max)}`, a.cause && "; " + change(a));

export const limitChart = (bucket, samples) => [
  chart("Limit and use of bucket " + bucket, {
    whole: true, times: samples.map((s) => s.time), series: [
      { name: "limit", color: "accent", format: count, values: samples.map((s) => s.limit) },
      { name: "in use", color: "second", format: count, values: samples.map((s) => s.used), dashed: true },
    ],
  }),
  h("p", { class: "legend" }, h("span", { class: "key accent" }, "limit"), h("span", { class: "key second" }, "in use")),
];
