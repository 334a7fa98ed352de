// A pool's workers, and the banner for jobs that are delayed by a missing worker, a dead letter or a hung handler.

import { isLeaderless, may, read, tenantScope } from "./api.js";
import { h, table } from "./dom.js";
import { count, number, plural, seconds, span } from "./words.js";
import { inPool } from "./route.js";
import { readFinished } from "./finished.js";
import { text } from "./rows.js";

const method = "DueWorkService/ListWorkers";

export async function readWorkers({ pool }) {
  if (isLeaderless()) throw new Error("Only the leader knows the workers, and the cluster has none.");
  return { ...await read(method, { pool, limit: 1000 }), live: true };
}

// The pools known to use jobs. A pool is never removed, so that its job tabs do not disappear when it has no jobs.
const jobPools = new Set();

// usesJobs says whether a pool has been seen with a job, a finished job or a worker since the page was opened.
// A user with a tenant scope cannot tell, and so always gets the job tabs.
export function usesJobs(pool) {
  if (number(pool.entries) + number(pool.dead) > 0) jobPools.add(pool.pool);
  return jobPools.has(pool.pool) || Boolean(tenantScope());
}

// checkForFinishedJobs lets usesJobs know of a pool whose jobs have all finished.
export async function checkForFinishedJobs(pool) {
  if (usesJobs(pool)) return;
  const found = await readFinished({ pool: pool.pool, page_size: 1 }).catch(() => ({}));
  if (found.jobs?.length > 0) jobPools.add(pool.pool);
}

// readUnpolled returns the lanes whose jobs no worker polls for. On an error it returns none, because the rest of the UI works
// without it.
export async function readUnpolled(pool) {
  if (!may(method) || isLeaderless() || usesJobs(pool) && number(pool.entries) === 0) return [];
  const found = await read(method, { pool: pool.pool, limit: 1 }).catch(() => ({}));
  if (found.workers?.some((w) => w.last_poll !== undefined)) jobPools.add(pool.pool);
  return found.unpolled ?? [];
}

function stillRunning(pool, permit) {
  const what = permit.entry ? ["Job ", text(permit.entry)] : "A permit";
  const why = permit.reason === "STOP_REASON_CANCELLED" ? "is cancelled" : "is past its max_hold";
  return [h("b", {}, what, " of ", text(permit.tenant), ` ${why}, but still runs`), permit.worker_id ? [" on ", text(permit.worker_id)] : "",
    ` after ${span(permit.held_for)}. `, permit.lock_key ? ["It holds the lock ", text(permit.lock_key), ". "] : "",
    "If it is hung, run ", h("code", {}, `admitctl permit revoke ${pool.pool} --fence ${permit.fence}`), ".", h("br", {})];
}

function unpolledName({ lane, category, except_categories: except }) {
  if (category) return `category ${category} in lane ${lane}`;
  return `lane ${lane}` + (except?.length > 0 ? ` (categories other than ${except.join(", ")})` : "");
}

// lacksWorker reports whether the jobs of a lane and category are among the unpolled ones.
export const lacksWorker = (unpolled, { lane, category = "" }) => Boolean(unpolled?.some((l) =>
  l.lane === lane && (l.category ? l.category === category : !l.except_categories?.includes(category))));

export function stalled(pool, unpolled) {
  const stopped = number(pool.stopping_dead), link = (view, words) => h("a", { class: "link", href: inPool(view) }, words);
  const stopping = pool.stopping ?? [];
  return (unpolled.length > 0 || stopped > 0 || stopping.length > 0) && h("p", { class: "summary refusing", role: "status", "data-key": "stalled" },
    stopping.map((permit) => stillRunning(pool, permit)),
    unpolled.map((l) => [h("b", {}, `No worker has polled ${unpolledName(l)} for ${span(l.unpolled_for)}`), ", although jobs are due. "]),
    unpolled.length > 0 && ["Start a worker, or see the ", link("workers", "last workers"), ". "],
    stopped > 0 && [h("b", {}, `Ordered jobs stop at ${plural(stopped, "dead job")}`), ". ", link("dead", "Redrive or purge"), stopped === 1 ? " it." : " them."]);
}

export function workerTable(found, none) {
  const all = found.workers ?? [], more = number(found.total) - all.length;
  const names = (worker, list) => worker.last_poll === undefined ? "–" : list ? text(list.join(", ")) : "all";
  const lastPoll = ({ last_poll: idle }) => idle === undefined ? "not under this leader" : seconds(idle) ? span(idle) + " ago" : "now";
  return [
    table("Workers", [{ name: "worker" }, { name: "lanes" }, { name: "categories" }, { name: "tenants" }, { name: "running", class: "n" }, { name: "last poll", class: "n" }],
      all.map((w) => ({ key: w.id ?? "", cells: [w.id ? text(w.id) : "unnamed", names(w, w.lanes), names(w, w.categories), names(w, w.tenants), count(w.running), lastPoll(w)] })), none),
    more > 0 && h("p", { class: "note" }, `And ${count(more)} more.`),
  ];
}
