// Which limits block work, and when they clear, according to the server's explanation.

import { read } from "./api.js";
import { count, number, reason, seconds, span } from "./words.js";

const mostExplained = 10; // each held row costs a call

// explainHeld adds its explanation, as `why`, to each of the first rows of the held tenants.
export async function explainHeld(pool, tenants = []) {
  const rows = tenants.flatMap((t) => t.held).filter((row) => reason(row.reason) !== "WORKER_WAIT").slice(0, mostExplained);
  await Promise.all(rows.map(async (row) => {
    const { explanation } = await read("StatusService/Explain", { pool, tenant: row.tenant, lane: row.lane, category: row.category }).catch(() => ({}));
    if (explanation?.shed) row.why = explanation;
  }));
}

// causeOf returns why a row is held. Its explanation is more exact: it tells a paused key from one without tokens.
export const causeOf = (row) => row.why?.shed.reason ?? row.reason;

export const limitsOf = (why) => (why?.limits ?? []).map((l) =>
  ({ ...l.limit, reason: reason(l.reason), ready_in: l.ready_in, blocks: !["", "UNSPECIFIED"].includes(reason(l.reason)) }));
export const blocking = (why) => limitsOf(why).filter((l) => l.blocks);

const wait = (limit) => seconds(limit.retry_after ?? limit.ready_in);
const earliest = (why) => Math.max(0, ...blocking(why).map(wait));
const pausedByHand = (limit) => ["PAUSED", "PROVIDER_PAUSED"].includes(limit.reason) && !wait(limit);
const rates = ["TENANT_RATE", "POOL_RATE", "KEY_RATE", "FAIR_SHARE"];

// freedBy says in a few words when a held tenant can continue.
export function freedBy({ why, ...held }, lacksWorker) {
  if (lacksWorker && !["WORKER_WAIT", "PAUSED", "PROVIDER_PAUSED"].includes(reason(held.reason))) return "needs a worker";
  const least = held.retry_after ?? why?.shed.retry_after; // other tenants may be ahead
  if (least !== undefined) return "≥ " + span(least);
  if (blocking(why).some(pausedByHand)) return "when resumed";
  if (earliest(why)) return "≥ " + span(earliest(why));
  switch (reason(held.reason)) {
    case "PAUSED": return "when resumed";
    case "PROVIDER_PAUSED": case "KEY_PAUSED": return "after the pause";
    case "WORKER_WAIT": return "on a claim";
    case "LANE_YIELD": return "after higher lanes";
    case "LOCK_BUSY": return "after earlier work";
    case "BLOCKED": case "EXHAUSTED": case "BATCH_ONLY": return "on a policy change";
  }
  return rates.includes(reason(held.reason)) ? "in fair order" : "on a release";
}

// clears says when the work that an explanation sheds could be granted.
export function clears(why) {
  const { shed } = why;
  if (shed.retry_after !== undefined) return `Available in ${span(shed.retry_after)}, unless another request comes first.`;
  if (blocking(why).some(pausedByHand)) return `Clears when it is resumed${earliest(why) ? `, and in ${span(earliest(why))} at the earliest` : ""}.`;
  if (shed.poll_after === undefined) return "Waiting will not clear it.";
  if (earliest(why)) return `Clears in ${span(earliest(why))} at the earliest.`;
  if (shed.earliest_expiry !== undefined) return `Clears on a release, or when the first permit expires in ${span(shed.earliest_expiry)}.`;
  return blocking(why).some((l) => number(l.holders) > 0) ? "Clears on a release." : "Clears when the work ahead of it has been served.";
}

// frees says what would stop a limit from blocking a request.
export function frees(limit) {
  if (!limit.blocks) return "not blocking";
  if (limit.retry_after !== undefined) return "waiting " + span(limit.retry_after);
  if (limit.ready_in !== undefined) return `waiting ${span(limit.ready_in)}, and the work ahead being served`;
  if (pausedByHand(limit)) return "an operator resuming it";
  switch (limit.name) {
    case "ordered": return "the earlier jobs finishing";
    case "same_key": return "the other run of this key ending";
    case "yield": return "higher lanes catching up";
    case "dedupe_key": return number(limit.holders) > 0 ? "the job finishing" : "nothing: the job is done";
  }
  if (number(limit.holders) === 1) return "a release by its holder";
  if (number(limit.holders) > 0) return `a release by one of its ${count(limit.holders)} holders`;
  return "a policy change, or earlier requests being served";
}
