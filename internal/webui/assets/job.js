// One job: its state, why it waits, and its failed attempts.

import { read } from "./api.js";
import { fact, h, part, table } from "./dom.js";
import { because, count, howOften, number, plural, reason, short, span } from "./words.js";
import { clears } from "./clears.js";
import { inPool } from "./route.js";
import { tenantLink } from "./shares.js";
import { ahead, limitTable, owed } from "./limits.js";
import { cancelButton, pauseButton, revokeWorkerButton, runNowButton } from "./actions.js";
import { delayFacts, finishedFacts, logsLink, notRecorded, outcomeTag, reach, readFinished } from "./finished.js";
import { failureCode, jobButtons, jobLink, jobTable, outcome, stateOf, stateTag, text, time } from "./rows.js";
import { lacksWorker } from "./workers.js";

// readJob fetches a job. It reuses the dead runs of `before`, the previous result, because listing them scans the tenant's jobs.
export async function readJob({ pool, tenant, key }, before) {
  if (!key) throw new Error("The URL names no job: add key=KEY.");
  let why;
  try {
    why = (await read("StatusService/Explain", { pool, tenant, key })).explanation;
  } catch (failure) {
    if (failure.reason !== "ENTRY_NOT_FOUND") throw failure;
  }
  const finished = await readFinished({ pool, tenant, key });
  // The dead runs of a recurring job are stored separately, and can outlive it.
  const entry = why?.entry.entry;
  if (entry && !entry.every && !entry.cadence) return { why, finished, deadRuns: [] };
  const deadRuns = before?.deadRuns ?? (await read("DueWorkService/ListDead", { pool, filter: { tenant, key_prefix: key, exact_key: true } })).entries;
  return { why, finished, deadRuns: deadRuns ?? [] };
}

export function jobView({ pool }, { route, found, unpolled }) {
  const title = h("bdi", {}, route.key), why = found?.why, entry = why?.entry.entry;
  if (!found) return part("job", title, "", h("p", { class: "none" }, "Loading…"));
  if (found.failure) return part("job", title, "", h("p", { class: "trouble", role: "alert" }, found.failure));
  const { jobs: [ended] = [], url, recorded } = found.finished;
  return [
    entry ? part("job", [title, stateTag(entry)], logsLink(url), h("p", { class: "status" }, status(why, entry, unpolled.get(pool))), throttled(entry), facts(entry, ended), buttons(pool, why, entry))
      : ended ? part("job", [title, outcomeTag(ended)], logsLink(url), finishedFacts(ended))
      : part("job", title, logsLink(url), h("p", { class: "status" }, "Tenant ", text(route.tenant), " has no job with this key",
        recorded ? [". ", reach(found.finished)] : [". A job is removed when it finishes or is cancelled. ", notRecorded(), " "],
        h("a", { class: "link", href: inPool("search", { key: route.key }) }, "Search all tenants"))),
    entry && ended && stateOf(entry) !== "DEAD" && part("last-run", ["Previous run", outcomeTag(ended)], "", finishedFacts(ended)),
    entry && part("attempts", "Failed attempts", "the last 8 at most, oldest first", attempts(entry)),
    why?.limits && part("job-limits", "Limits", "", limitTable("Limits", why)),
    found.deadRuns.length > 0 && part("dead-runs", "Dead runs", "", jobTable(pool, "Dead runs", ["due", "died", "attempts", "outcome", "failure code", "worker"], found.deadRuns)),
  ];
}

function status(why, entry, unpolled) {
  const { due_in, waits_for } = why.entry, last = entry.history?.at(-1);
  if (stateOf(entry) === "DEAD") return ["Dead since ", time(entry.died_at), `: ${outcome(last)}`, last.failure_code && [" with ", text(last.failure_code)], ". It does not run again unless it is redriven.",
    entry.stops_order && ` It stops the ordered jobs behind it (${count(entry.successors)}) until it is redriven, or purged with admitctl dead purge.`];
  if (stateOf(entry) === "CLAIMED") {
    const permit = why.permit?.permit ?? {};
    return ["Running", entry.worker_id && [" on ", text(entry.worker_id)], " since ", time(entry.claimed_at), ". ",
      permit.expires_in && `Its permit expires in ${span(permit.expires_in)}${permit.at_max_hold ? ", at its max_hold" : " unless it is renewed"}.`];
  }
  const next = entry.snoozed ? "Its handler snoozed it, which uses no attempt. It is due again" : number(entry.attempts) ? "The next attempt is due" : "Due";
  const due = due_in !== undefined && `${next} in ${span(due_in)}. `;
  const group = entry.group_paused && ["Its group ", text(entry.group), " is paused. "];
  const paused = group || reason(why.shed?.reason) === "PAUSED" && because(why.shed.reason) + " ";
  if (entry.stopped_by) return [paused, "It waits for the dead job ", jobLink(entry.tenant, entry.stopped_by), ", until that is redriven or purged."];
  if (waits_for) return [paused, due, "It is ordered behind ", plural(why.entry.ahead, "job"), " with the same lock key. The first is ", jobLink(entry.tenant, waits_for), "."];
  if (why.shed?.blocking?.some((l) => l.name === "same_key")) return [paused, due, "It waits, because another run of this key has not ended."];
  if (due) return [paused, due];
  if (why.shed && !paused && lacksWorker(unpolled, entry)) return [h("b", {}, "No worker polls for it"), `. With one, it would wait for ${reason(why.shed.reason)}.`];
  // With work ahead, omit when the limit clears: it serves that work first, so that is not when this job starts.
  const jobs = number(why.entry.ahead), routes = number(why.entry.routes_ahead), behind = jobs + routes > 0 || ahead(why) !== "";
  return [group, why.shed ? [h("b", {}, reason(why.shed.reason)), `: ${because(why.shed.reason)} `, !behind && `${clears(why)} `] : "Due, and no limit holds it back: it waits for a worker to ask. ",
    jobs > 0 && `${plural(jobs, "job")} of this tenant ahead of it. `, routes > 0 && `${plural(routes, "other route")} of this tenant ahead of its route. `, owed(why), ahead(why)];
}

const throttled = (entry) => number(entry.throttles) > 0 && h("p", { class: "throttles warn" },
  `The provider returned 429 for this job ${howOften(entry.throttles)}, which uses no attempt. It was first due at `, time(entry.first_due_at), ".");

function facts(e, ended) {
  const optional = (name, value) => value && fact(name, h("bdi", {}, value));
  return h("dl", {},
    fact("tenant", tenantLink(e.tenant, e.lane)), fact("lane", e.lane), fact("due", time(e.due_at)), fact("attempts", `${count(e.attempts)} of ${count(e.max_attempts)}`),
    ended && stateOf(e) === "DEAD" && delayFacts(ended),
    optional("category", e.category), optional("route", e.route), optional("group", e.group), optional(e.ordered ? "lock key, ordered" : "lock key", e.lock_key),
    Object.entries(e.keys ?? {}).map(([name, value]) => optional("key " + name, value)), optional("cost", e.cost && count(e.cost)),
    optional("every", span(e.every)), optional("catch up", short(e.catch_up, "CATCH_UP_")), optional("cadence", e.cadence),
    optional("max hold", span(e.max_hold)), optional("deadline", e.deadline_at && time(e.deadline_at)), optional("worker", e.worker_id), optional("permit", e.fence));
}

function buttons(pool, why, entry) {
  const { tenant, group } = entry, paused = why.limits?.some((l) => l.limit.name === "paused_group");
  // The API refuses to cancel a dead job while ordered jobs wait behind it.
  const cancellable = stateOf(entry) === "DEAD" && number(entry.successors) === 0;
  const delayed = stateOf(entry) === "QUEUED" && why.entry.due_in !== undefined;
  return h("div", { class: "buttons" }, delayed && runNowButton(pool, entry), jobButtons(pool, entry), cancellable && cancelButton(pool, entry),
    revokeWorkerButton(pool, entry.worker_id),
    // `paused` comes from the explanation's limits, which only a queued job has.
    group && stateOf(entry) === "QUEUED" && pauseButton(pool, { group: { tenant, group } }, paused));
}

const attempts = (entry) => table("Failed attempts", ["attempt", "ended", "outcome", "failure code", "worker"].map((name) => ({ name })),
  (entry.history ?? []).map((a) => ({ cells: ["#" + count(a.number), time(a.ended_at), outcome(a), failureCode(a, entry), text(a.worker_id)] })), "None.");
