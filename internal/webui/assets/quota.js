// What is used of a pool's and its tenants' buckets.

import { h, part, bar } from "./dom.js";
import { amount, count, moment, number, period, span } from "./words.js";
import { tenantLink } from "./shares.js";
import { pauseButton } from "./actions.js";
import { adaptiveRule, limitChart } from "./adaptive.js";
import { pastLimits } from "./history.js";

const resets = { MINUTE: "every minute", HOUR: "every hour", DAY: "at midnight", WEEK: "on Monday", MONTH: "on the 1st" };

// rule describes how a bucket refills. `policy` is missing if the user may not read it.
function rule(policy, status, override) {
  if (status.billing_period) return billingPeriod(status);
  const b = policy?.buckets?.find((b) => b.name === status.bucket);
  if (!b) return "";
  if (status.blocked) return "blocked";
  if (b.one_shot) return "never refills";
  if (resets[b.window]) return `resets ${resets[b.window]} (${b.time_zone ?? "UTC"})`;
  const every = period(override?.period ?? b.period);
  if (b.sliding) return `at most ${amount(status, override?.capacity ?? b.capacity)} in any ${every}`;
  return `refills ${amount(status, override?.refill ?? b.refill)} every ${every}`;
}

function billingPeriod(b) {
  const { start, top_up: topUp, refunded } = b.billing_period;
  return `billing period since ${moment(start)}` + (number(topUp) > 0 ? `, with a top-up of ${amount(b, topUp)}` : "") +
    (number(refunded) > 0 ? `, of which ${amount(b, refunded)} refunded` : "");
}

const inUse = (b) => `${count(number(b.capacity) - number(b.level))} in use, until their permits end`;

const left = (b) => number(b.capacity) > 0 ? number(b.level) / number(b.capacity) : 0;

export const pausedTag = (b) => b.paused && h("span", { class: "tag bad" }, b.blocked ? "blocked" : b.paused_for === undefined ? "paused" : "paused for " + span(b.paused_for));

// usedOf returns a bucket's used amount and a bar that fills up with it, or false for a blocked bucket.
export function usedOf(b) {
  const capacity = number(b.capacity), used = capacity - number(b.level), words = [amount(b, used), " of " + amount(b, capacity)];
  return !b.blocked && [h("span", { class: "n" }, words[0], h("small", {}, words[1])),
    bar(used, capacity, words.join("") + " used", undefined, used >= capacity ? "bad" : used >= capacity * 0.8 ? "over" : "")];
}

// gauge shows one bucket. For a pool's bucket, pass the `samples` of an adaptive limit. For a tenant's, pass `tenant`, and
// optionally `owner` to show before its name. `button` is an optional action.
export function gauge(b, policy, { tenant, owner, button, samples }) {
  return h("li", { "data-key": tenant ? `${tenant.share.id} ${b.bucket}` : b.bucket },
    h("span", {}, owner && [owner, " "], b.bucket, pausedTag(b), button),
    usedOf(b),
    h("small", { class: "rule" }, b.concurrent && !b.blocked ? inUse(b) : rule(policy, b, tenant?.share.buckets?.[b.bucket]), number(b.lent) > 0 && ` (${count(b.lent)} leased)`,
      !owner && b.resets_at && left(b) < 1 && h("time", { datetime: b.resets_at }, "full again at ", moment(b.resets_at))),
    b.adaptive && [adaptiveRule(b.adaptive), samples && limitChart(b.bucket, samples)]);
}

export function quota(pool, policy, seen) {
  const lowest = (seen.tenants?.tenants ?? []).flatMap((tenant) => (tenant.buckets ?? []).map((b) => ({ tenant, b })))
    .filter(({ b }) => left(b) < 1).sort((x, y) => left(x.b) - left(y.b)).slice(0, 2);
  return part("buckets", "Quota used", "tokens or money",
    pool.buckets ? h("ul", { class: "gauges" }, pool.buckets.map((b) => gauge(b, policy, {
      button: !b.blocked && pauseButton(pool.pool, { bucket: b.bucket }, b.paused),
      samples: b.adaptive && pastLimits(pool.pool, b.bucket, seen.period.seconds),
    }))) : h("p", { class: "none" }, "No pool-level buckets."),
    lowest.length > 0 && [h("h4", {}, "Most used tenant quotas", seen.tenants.next_page_token && " of the first 1,000 tenants"),
      h("ul", { class: "gauges" }, lowest.map(({ tenant, b }) => gauge(b, policy, { tenant, owner: tenantLink(tenant.share.id) })))]);
}
