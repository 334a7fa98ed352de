import { checkOptions, is, required, type Rules } from './check';
import type { Cluster } from './cluster';
import { RpcError } from './errors';
import type { ScheduleResult, Shedding } from './generated';
import { MAX_BATCH } from './claim-releases';

// A batch above this size gets a longer timeout, because it can wait much longer in a busy cluster's write queue.
const LARGE_BATCH = 32;
const LARGE_BATCH_MS = 60_000;

/** Work to schedule. Keep its payload in your own store, under the key. */
export interface Entry {
  tenant: string;
  key: string;
  category?: string;
  /** A sub-queue. The routes of a tenant take turns. */
  route?: string;
  /** The run or campaign that the job belongs to. */
  group?: string;
  /** Default: now. */
  dueAt?: Date;
  dueInMs?: number;
  maxAttempts?: number;
  /** Bucket tokens that each claim takes. Default: 1. */
  cost?: number;
  /** Bucket tokens by meter. A bucket whose meter is not listed charges `cost`. */
  costs?: Record<string, number>;
  /** When the job becomes a dead letter if it is still queued. */
  deadlineAt?: Date;
  /** The deadline, counted from the due time. */
  deadlineInMs?: number;
  /** A lock within the tenant that each claim holds. By default, claims and permits with the same key exclude each other. */
  lockKey?: string;
  /** Values for the pool's KEY buckets. */
  keys?: Record<string, string>;
  /** Runs only after the earlier ordered jobs with this `lockKey` are done. */
  ordered?: boolean;
  /** The longest that each claim can be held, even with renewals. */
  maxHoldMs?: number;
  /** Repeats at a fixed interval. It is not cron. */
  everyMs?: number;
  /** After missed ticks of `everyMs`, runs the oldest 64 (the default) or only the latest. */
  catchUp?: 'OLDEST' | 'LATEST';
  /** The name of one of the pool's cadences: a repeat interval that adapts to the job's results. */
  cadence?: string;
  /** Skips a key that is running, or was recently done by a job that also had `dedupe`. */
  dedupe?: boolean;
  /** With false, an equal job is left alone if it is running or dead. Default: true, unless `dedupe` is set. */
  rerun?: boolean;
}

export const jobRules = {
  tenant: required(is.string), category: is.string, route: is.string, group: is.string,
  dueAt: is.date, dueInMs: is.ms, maxAttempts: is.count,
  cost: is.cost, costs: is.costs, deadlineAt: is.date, deadlineInMs: is.ms,
  lockKey: is.string, keys: is.keys, ordered: is.boolean, maxHoldMs: is.ms,
};
const entryRules: Rules<Entry> = {
  ...jobRules, key: required(is.string), everyMs: is.ms, cadence: is.string, dedupe: is.boolean, rerun: is.boolean,
  catchUp: { expected: "'OLDEST' or 'LATEST'", test: (v) => v === 'OLDEST' || v === 'LATEST' },
};

export function checkEntry(entry: Entry): void {
  checkOptions(entry, entryRules);
  for (const [a, b] of [['dueAt', 'dueInMs'], ['everyMs', 'cadence'], ['deadlineAt', 'deadlineInMs']] as const) {
    if (entry[a] !== undefined && entry[b] !== undefined) throw new TypeError(`set ${a} or ${b}, not both`);
  }
}

interface Scheduled {
  results: ScheduleResult[];
  shedding?: Shedding;
  /** Set if a call failed after earlier ones had succeeded. */
  failure?: { cause: unknown };
}

/** Schedules up to 1,000 jobs in one call. */
export async function send(cluster: Cluster, pool: string, entries: Entry[]): Promise<Scheduled> {
  if (entries.length === 0) return { results: [] };
  const attemptMs = entries.length > LARGE_BATCH ? LARGE_BATCH_MS : undefined;
  const [response] = await cluster.call('Schedule', { pool, entries, requestId: cluster.retryId(attemptMs) }, { attemptMs });
  return response;
}

const orderOf = (entry: Entry): string => JSON.stringify([entry.tenant, entry.lockKey]);

function failedCall(cause: unknown): ScheduleResult {
  const reason = cause instanceof RpcError ? cause.reason || cause.code : '';
  return { status: 'ERROR', reason: 'UNSPECIFIED', error: { reason, message: String(cause), field: '' }, replayed: false, dead: false };
}

/** Sends jobs 1,000 at a time, and returns a result for each. It throws only if the first call fails, which hides no result. */
export async function sendInParts<Job extends { entry: Entry }>(jobs: Job[], sendPart: (part: Job[]) => Promise<Scheduled>): Promise<Scheduled> {
  const results: ScheduleResult[] = [];
  let shedding: Shedding | undefined;
  // After an ordered job is refused, its successors in later parts are not sent, because they could run before it. A
  // NEVER_GRANTABLE job holds them back only if its result has stopsOrder.
  const refused = new Map<string, ScheduleResult>();
  for (let i = 0; i < jobs.length; i += MAX_BATCH) {
    const part = jobs.slice(i, i + MAX_BATCH);
    const held = part.map(({ entry }) => (entry.ordered ? refused.get(orderOf(entry)) : undefined));
    let response;
    try {
      response = await sendPart(part.filter((_, j) => !held[j]));
    } catch (cause) {
      if (i === 0) throw cause;
      return { results: results.concat(jobs.slice(i).map(() => failedCall(cause))), shedding, failure: { cause } };
    }
    let next = 0;
    for (const [j, { entry }] of part.entries()) {
      const result = held[j] ?? response.results[next++];
      if (result.stopsOrder || (entry.ordered && result.status === 'SHED' && result.reason !== 'NEVER_GRANTABLE')) refused.set(orderOf(entry), result);
      results.push(result);
    }
    shedding = response.shedding ?? shedding;
  }
  return { results, shedding };
}

export function schedule(cluster: Cluster, pool: string, entries: Entry[]): Promise<Scheduled> {
  entries.forEach(checkEntry);
  return sendInParts(entries.map((entry) => ({ entry })), (part) => send(cluster, pool, part.map(({ entry }) => entry)));
}
