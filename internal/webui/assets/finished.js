// Jobs that have ended, from the pool's record of them.

import { read } from "./api.js";
import { fact, h, table } from "./dom.js";
import { count, short, span } from "./words.js";
import { tenantLink } from "./shares.js";
import { jobLink, text, time } from "./rows.js";

export const readFinished = (request) => read("DueWorkService/ListFinished", request);

// scanFinished fills one page. For a key prefix, the server examines only some of the records in each call.
export async function scanFinished(request, wanted) {
  const jobs = [];
  let page = { next_page_token: request.page_token };
  do {
    page = await readFinished({ ...request, page_size: request.page_size - jobs.length, page_token: page.next_page_token });
    jobs.push(...page.jobs ?? []);
  } while (page.next_page_token && jobs.length < request.page_size && wanted());
  return { ...page, jobs };
}

export const notRecorded = () => ["To keep finished jobs, apply the policy again, without ", h("code", {}, "finished_jobs: {max_count: 0}"), "."];

// reach says how far back a tenant's records go, so that a missing record is not taken for a job that never ran.
export const reach = ({ horizons = [] }) => horizons.length === 0 ? "The tenant has no record of any finished job, so this one may have ended and been forgotten. "
  : ["The tenant's records of finished jobs go back to ", horizons.map(({ lane, since }, i) => [i > 0 && " and ", time(since), lane && [" in lane ", text(lane)]]),
    ", so it may have ended earlier or in another lane. "];

// The URL is safe to link to, because the policy allows only http and https URLs.
export const logsLink = (url) => url && h("a", { class: "link", href: url, target: "_blank", rel: "noopener noreferrer" }, "Logs");

export function outcomeTag(job) {
  const outcome = short(job.outcome, "OUTCOME_").toLowerCase();
  return h("span", { class: "tag " + { done: "good", dead: "bad", cancelled: "warn" }[outcome] }, outcome);
}

const ranFor = (job) => job.started_at ? span((Date.parse(job.finished_at) - Date.parse(job.started_at)) / 1000) : "–";

export function finishedTable(caption, jobs, none) {
  const names = ["key", "tenant", "outcome", "finished", "waited", "ran for", "attempts", "429s", "worker", ...(jobs[0]?.url ? ["link"] : [])];
  return table(caption, names.map((name) => ({ name })), jobs.map((j) => ({
    key: `${j.tenant} ${j.key}`,
    cells: [jobLink(j.tenant, j.key), tenantLink(j.tenant), [outcomeTag(j), j.last_failure_code && h("small", {}, j.failure_code === j.last_failure_code ? " " : " after ", text(j.last_failure_code))],
      time(j.finished_at), span(j.waited), ranFor(j), count(j.attempts), count(j.throttles), text(j.worker_id), logsLink(j.url)]
      .slice(0, names.length),
  })), none);
}

export const delayFacts = (j) => [fact("waited", span(j.waited)), fact("429s", count(j.throttles))];

export const finishedFacts = (j) => h("dl", {},
  fact("tenant", tenantLink(j.tenant)), j.category && fact("category", text(j.category)), fact("due", time(j.due_at)), delayFacts(j),
  j.started_at && [fact("started", time(j.started_at)), fact("ran for", ranFor(j))], fact("finished", time(j.finished_at)), fact("attempts", count(j.attempts)),
  j.worker_id && fact("worker", text(j.worker_id)), j.last_failure_code && fact("last failure code", text(j.last_failure_code)),
  j.outcome === "OUTCOME_CANCELLED" && j.started_at && fact("at the cancel", "running, so its worker may still have finished it"),
  j.failure_code && j.failure_code !== j.last_failure_code && fact("ended by", text(j.failure_code)));
