// Tables of jobs and permits, with the buttons for each row.

import { tenantScope } from "./api.js";
import { h, table } from "./dom.js";
import { count, howOften, moment, number, plural, short, span } from "./words.js";
import { inPool } from "./route.js";
import { tenantLink } from "./shares.js";
import { cancelButton, redriveButton, revokeButton, revokeWorkerButton } from "./actions.js";

const states = { QUEUED: ["queued", ""], CLAIMED: ["running", "good"], DEAD: ["dead", "bad"] };
export const stateOf = (entry) => short(entry.state, "ENTRY_STATE_");
export const stateTag = (entry) => h("span", { class: "tag " + states[stateOf(entry)][1] }, entry.snoozed ? "snoozed" : states[stateOf(entry)][0]);

export const jobLink = (tenant, key) => h("a", { class: "link", href: inPool("job", { tenant, key }) }, h("bdi", {}, key));
export const time = (timestamp) => h("time", { datetime: timestamp, title: timestamp }, moment(timestamp));
export const text = (value) => value ? h("bdi", {}, value) : "–";
export const outcome = (attempt) => short(attempt.outcome, "OUTCOME_");

// failureCode shows the code of one of a job's attempts. Lists filter by the last code, so only that one is a link.
// A snoozed job is not in the list of retrying jobs.
export function failureCode({ failure_code: code }, entry) {
  const state = stateOf(entry), retrying = state === "QUEUED" && number(entry.attempts) > 0 && !entry.snoozed;
  if (!code || code !== last(entry).failure_code || !(retrying || state === "DEAD")) return text(code);
  const href = inPool(retrying ? "queued" : "dead", { code, tenant: tenantScope() && entry.tenant });
  return h("a", { class: "link quiet", href, title: `List the ${retrying ? "retrying" : "dead"} jobs with this code` }, h("bdi", {}, code));
}

// A dead row has no Cancel: for an occurrence of a recurring job, that would remove the job instead.
export const jobButtons = (pool, e) => stateOf(e) === "DEAD" ? [redriveButton(pool, [e])] : [e.fence && revokeButton(pool, e), cancelButton(pool, e)];

// runningFor is the job's running time when the list was fetched, since job lists do not refresh by themselves.
const runningFor = (e) => e.seen_at ? span(Math.max(0, e.seen_at - Date.parse(e.claimed_at)) / 1000) : "–";

const last = (e) => e.history?.at(-1) ?? {};
const jobColumns = {
  key: (e) => jobLink(e.tenant, e.key),
  state: stateTag,
  tenant: (e) => tenantLink(e.tenant),
  lane: (e) => e.lane,
  due: (e, names) => [time(e.due_at), e.snoozed && !names.includes("state") && [" ", stateTag(e)],
    e.group_paused && [" ", h("span", { class: "tag warn" }, "group ", text(e.group), " paused")],
    e.stopped_by && [" ", h("span", { class: "tag bad" }, "waits for dead job ", text(e.stopped_by))]],
  "running for": runningFor,
  died: (e) => [time(e.died_at), e.stops_order && [" ", h("span", { class: "tag bad" }, `stops ${plural(e.successors, "job")}`)]],
  attempts: (e) => [`${count(e.attempts)} of ${count(e.max_attempts)}`, e.throttles && [" ", h("span", { class: "tag warn" }, "throttled ", howOften(e.throttles))]],
  "lock key": (e) => text(e.lock_key),
  outcome: (e) => outcome(last(e)),
  "failure code": (e) => failureCode(last(e), e),
  worker: (e) => text(stateOf(e) === "DEAD" ? last(e).worker_id : e.worker_id),
};

export function jobTable(pool, caption, names, entries, none) {
  // Occurrences of a recurring job share a key. The API cannot select one of them, so the first dead one has the button for all.
  const buttons = (e) => {
    if (stateOf(e) !== "DEAD") return jobButtons(pool, e);
    const runs = entries.filter((other) => stateOf(other) === "DEAD" && other.tenant === e.tenant && other.key === e.key);
    return e === runs[0] ? [redriveButton(pool, runs)] : [];
  };
  const rows = entries.map((e) => ({ key: `${e.tenant} ${e.key} ${e.first_due_at}`, cells: names.map((name) => jobColumns[name](e, names)), buttons: buttons(e) }));
  return withButtons(caption, names.map((name) => ({ name })), rows, none);
}

export function permitTable(pool, caption, permits, none) {
  const columns = [{ name: "tenant" }, { name: "lane" }, { name: "job or lock" }, { name: "worker" }, { name: "held for", class: "n" }, { name: "expires in", class: "n" }];
  return withButtons(caption, columns, permits.map((p) => ({
    key: p.fence,
    cells: [tenantLink(p.tenant), p.lane, p.entry ? jobLink(p.tenant, p.entry) : text(p.lock_key), text(p.worker_id), span(p.held_for), span(p.expires_in)],
    buttons: p.share ? [] : [revokeButton(pool, p), revokeWorkerButton(pool, p.worker_id)], // token leases cannot be revoked
  })), none);
}

// withButtons adds a column for the buttons, if any row has one.
export function withButtons(caption, columns, rows, none) {
  if (!rows.some((row) => row.buttons.some(Boolean))) return table(caption, columns, rows, none);
  return table(caption, [...columns, { name: "actions", class: "n" }],
    rows.map((row) => ({ key: row.key, cells: [...row.cells, h("span", { class: "buttons" }, row.buttons)] })), none);
}
