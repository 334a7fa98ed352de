// How a pool's permits ended, and why its jobs are retried. Like grants, these counts include each job of a batch.

import { h } from "./dom.js";
import { pastPermits } from "./history.js";
import { inPool } from "./route.js";
import { count, noun, number, percent, plural, seconds, span } from "./words.js";

// The API's outcomes, each with its color in the traffic chart's legend.
export const outcomeColors = { done: "stack3", throttled: "bad", failed: "stack1", dead: "stack1", expired: "stack1", revoked: "stack1", cancelled: "rest", not_started: "rest", snoozed: "rest" };
export const failures = ["failed", "dead", "expired", "revoked"];

const alarming = 0.3; // as in the alert AdmitProviderRefusing
const recentSamples = 3; // 15 s
const shortestHang = 15; // seconds
const slowCall = 3; // seconds; well below the usual timeouts, because a short window holds an uneven number of them
const mostLanes = 3; // how many lanes' failures the headline names

export const countOf = (outcomes, names) => names.reduce((n, name) => n + number(outcomes?.[name]), 0);

// ended sums a period's outcomes over all lanes. `attempts` includes the grants that need no release.
export function ended(traffic, period) {
  const lanes = (traffic?.outcomes ?? []).filter((l) => l[period.field]), names = Object.keys(outcomeColors);
  const sums = Object.fromEntries(names.map((name) => [name, lanes.reduce((n, l) => n + number(l[period.field][name]), 0)]));
  return {
    ...sums, all: countOf(sums, names), attempts: Math.max(countOf(sums, names), number(traffic?.[period.field]?.granted)),
    throttledLanes: lanes.filter((l) => number(l[period.field].throttled) > 0).map((l) => l.lane),
    // Lanes with repeated 429s and no success. In the totals, a busy lane's successes would hide them.
    refusedLanes: lanes.filter((l) => sums.done > 0 && number(l[period.field].throttled) > 1 && !number(l[period.field].done)).map((l) => l.lane),
  };
}

// refusingFor returns for how many seconds the provider has been returning 429s with no success, or 0. It uses the samples,
// because a period's totals would hide an outage that has just begun. It requires repeated 429s, for an `alarming` share of the
// grants, and one of them in the last three samples (15 s). During a pause they may be older, and one 429 is enough, because a
// long Retry-After prevents a second.
function refusingFor(samples, paused) {
  const throttled = (s) => number(s.outcomes?.throttled), total = (some, read) => some.reduce((n, s) => n + read(s), 0);
  const unsuccessful = samples.slice(samples.findLastIndex((s) => number(s.outcomes?.done) > 0) + 1);
  const last = samples.findLastIndex(throttled);
  if (paused && last >= 0 && unsuccessful.filter(throttled).length < 2) {
    return total(unsuccessful.filter((s) => samples.indexOf(s) >= last), (s) => seconds(s.interval));
  }
  if (unsuccessful.filter(throttled).length < 2 || !(paused || unsuccessful.slice(-recentSamples).some(throttled))) return 0;
  const outage = unsuccessful.slice(unsuccessful.findIndex(throttled));
  return total(outage, throttled) < alarming * total(outage, (s) => number(s.granted)) ? 0 : total(outage, (s) => seconds(s.interval));
}

// succeeding reports whether the last sample in which work succeeded or failed has only successes.
function succeeding(samples) {
  const bad = (s) => countOf(s.outcomes, ["throttled", ...failures]);
  return samples.findLastIndex((s) => number(s.outcomes?.done) > 0) > samples.findLastIndex(bad);
}

// replacedSlowly reports whether permits have been held for `shortestHang` of the last 30 s, and `endings` in `window` seconds are
// so few that each was held for `slowCall`. Calls that hang time out and are replaced, so the age of the running ones is not
// enough: it starts from 0 after each timeout. `past` is from pastPermits.
function replacedSlowly(past, endings, window) {
  const now = past.at(-1), recent = past.filter((s) => s.time >= now.time - 2 * shortestHang), busy = recent.filter((s) => s.active > 0);
  const held = now?.active > 0 && now.time - busy[0].time >= shortestHang && 2 * busy.length >= recent.length;
  return held && endings * slowCall <= Math.max(...busy.map((s) => s.active)) * window;
}

const allEndings = (outcomes) => countOf(outcomes, Object.keys(outcomeColors));

// withoutSuccess returns for how many seconds permits have been held while none succeeded, or 0 if that is not long. A call that
// hangs has no outcome until it times out, so this is its only sign.
function withoutSuccess(pool, samples, oldestPermit) {
  const since = samples.slice(samples.findLastIndex((s) => number(s.outcomes?.done) > 0) + 1), sum = (some) => some.reduce((n, s) => n + seconds(s.interval), 0);
  if (since.length < recentSamples) return 0;
  const recent = since.slice(-recentSamples), time = Math.min(sum(since), seconds(oldestPermit?.held_for) ?? 0);
  const past = pastPermits(pool.pool, sum(since)), ended = recent.reduce((n, s) => n + allEndings(s.outcomes), 0);
  if (replacedSlowly(past, ended, shortestHang)) return Math.max(time, past.at(-1).time - past.find((s) => s.active > 0).time);
  return time >= sum(recent) ? time : 0;
}

// stuckLanes returns a sentence for each lane whose work takes much longer than its recent successes suggest.
// Other lanes' successes hide those from withoutSuccess. Either a minute has passed in which calls only timed out, or all of the
// lane's permits are old, which is known only if they are among the pool's oldest.
function stuckLanes(pool, traffic, oldest) {
  return (pool.lanes ?? []).flatMap(({ lane, active }) => {
    const ages = oldest.filter((p) => p.lane === lane).map((p) => seconds(p.held_for)), age = Math.min(...ages);
    const { last_minute: minute, last_15_minutes: long } = traffic?.outcomes?.find((l) => l.lane === lane) ?? {};
    const perSecond = number(long?.done) / 900;
    if (ages.length > 0 && ages.length >= number(active) && age >= shortestHang && age * perSecond > 3 * ages.length) {
      return [`All work in lane ${lane} has been running for ${span(age)}.`];
    }
    const timesOut = countOf(minute, failures) > 0 && replacedSlowly(pastPermits(pool.pool, 60, lane), allEndings(minute), 60);
    return timesOut && !number(minute.done) && 60 * perSecond > 3 ? [`Work in lane ${lane} is running, but nothing there has succeeded in the last minute.`] : [];
  });
}

// failedLanes returns the lanes whose jobs wait for a retry after a failure, the one with the most first.
export const failedLanes = (pool) => (pool.lanes ?? []).filter((l) => number(l.failed) > 0).sort((a, b) => b.failed - a.failed);

// failedJobs is the route parameters of the list of a lane's jobs that retry with its commonest failure code.
export const failedJobs = (l) => ({ lane: l.lane, retrying: "yes", code: l.failure_code });

const link = (view, parameters, words) => h("a", { class: "link", href: inPool(view, parameters) }, words);

const failedLine = (l) => h("strong", {}, `${plural(l.failed, "job")} in lane ${l.lane} failed`, l.failure_code && [number(l.failed) > 1 ? ", most often with " : " with ", h("bdi", {}, l.failure_code)],
  ", and will be retried. ", link("queued", failedJobs(l), "See the jobs"), " ");

// headline reports 429s, failures and calls that do not end, or nothing if there are none. `when` names the period of `e`.
// What it says of jobs comes from the pool's state, so it lasts through a backoff that is longer than the period.
// It raises no alarm once nothing is paused or retrying, and work succeeds again.
export function headline(traffic, e, when, { pool, paused, oldestPermits }) {
  const failed = countOf(e, failures), share = (n) => `${count(n)} of ${count(e.attempts)} ${noun(e.attempts, "attempt")} (${percent(n / e.attempts)})`;
  const samples = traffic?.samples ?? [], total = (field) => (pool.lanes ?? []).reduce((n, l) => n + number(l[field]), 0);
  const failing = failedLanes(pool), retrying = total("retrying"), throttledJobs = retrying - total("failed");
  // A long run is no news, unless other work waits or earlier attempts failed.
  const suspect = retrying + total("depth") > 0 || pool.held?.length > 0 || samples.some((s) => countOf(s.outcomes, failures) > 0);
  const stuck = suspect && withoutSuccess(pool, samples, oldestPermits[0]);
  const hung = stuck ? [`Work is running, but nothing has succeeded for ${span(stuck)}.`] : suspect ? stuckLanes(pool, traffic, oldestPermits) : [];
  if (!e.throttled && !failed && !retrying && hung.length === 0) return null;
  const outage = refusingFor(samples, paused);
  const over = !paused && !retrying && succeeding(samples);
  const alarmed = e.throttled + failed > 0 && e.throttled + failed >= alarming * e.attempts;
  const severe = outage > 0 || e.refusedLanes.length > 0 || !over && alarmed || retrying > 0 && !e.done;
  return h("p", { class: severe ? "outcomes severe" : "outcomes", "data-key": "outcomes" },
    hung.map((words) => h("strong", {}, words, " If it should be quicker, the provider or the handler hangs. ", link("permits", {}, "See what runs"), " ")),
    outage > 0 && h("strong", {}, `The provider is refusing: nothing has succeeded for ${span(outage)}. `),
    !outage && e.refusedLanes.length > 0 && h("strong", {}, `The provider is refusing ${noun(e.refusedLanes.length, "lane")} ${e.refusedLanes.join(", ")}: nothing there has succeeded. `),
    failing.slice(0, mostLanes).map(failedLine),
    e.throttled > 0 && [h("b", {}, `The provider returned 429 for ${share(e.throttled)}`), ` ${when}, in ${noun(e.throttledLanes.length, "lane")} ${e.throttledLanes.join(", ")}. `],
    throttledJobs > 0 && [link("queued", { retrying: "yes" }, plural(throttledJobs, "job")), " will be retried after a 429. "],
    failed > 0 && [h("b", {}, `${share(failed)} failed`), ` ${when}`, failed > e.failed && ` (${failures.filter((name) => e[name]).map((name) => `${count(e[name])} ${name}`).join(", ")})`, "."]);
}
