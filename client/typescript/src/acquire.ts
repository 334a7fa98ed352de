import { setTimeout } from 'node:timers/promises';
import { is, required, type Rules } from './check';
import { LeaseLost, ShedError } from './errors';
import type { AcquireRequest } from './generated';
import type { Keeper } from './keeper';
import { Lease } from './lease';
import { now, sleep } from './time';

const MAX_SERVER_WAIT_MS = 60_000;
// Each replacement costs tokens, and a TTL below the latency would never succeed.
const MAX_EXPIRED_IN_TRANSIT = 3;
const LATE_GRANT_PAUSES_MS = [200, 2000];

export interface TakeOptions {
  tenant: string;
  /** The kind of work, which the policy maps to a lane. */
  category?: string;
  /** Bucket tokens to take. Default: 1. */
  cost?: number;
  /** Tokens by meter. A bucket whose meter is missing charges `cost`. */
  costs?: Record<string, number>;
  /** Values for the pool's KEY buckets. A bucket whose key is missing is not charged. */
  keys?: Record<string, string>;
  /** Fills the grant's `limits`. */
  reportLimits?: boolean;
  /** How long to wait before throwing ShedError. Default: no limit. */
  maxWaitMs?: number;
  /** Cancels the wait. */
  signal?: AbortSignal;
}

export interface PermitOptions extends TakeOptions {
  /** How long the permit outlives a crashed holder. Default: the pool's permit_ttl. */
  ttlMs?: number;
  /** The longest that the permit can be held, although it is renewed. */
  maxHoldMs?: number;
  /** A lock within the tenant. */
  lockKey?: string;
  /** Denies the request while a job with this key is running or recently done. */
  dedupeKey?: string;
  /** Takes tokens but no slot. Unlike with `take`, the actual cost can be reported. */
  rateOnly?: boolean;
  /** The number of jobs behind this one in your own queue. */
  backlog?: number;
  workerId?: string;
}

export const takeRules: Rules<TakeOptions> = {
  tenant: required(is.string), category: is.string, cost: is.cost, costs: is.costs, keys: is.keys,
  reportLimits: is.boolean, maxWaitMs: is.wait, signal: is.signal,
};
export const permitRules: Rules<PermitOptions> = {
  ...takeRules, ttlMs: is.ms, maxHoldMs: is.ms, lockKey: is.string, dedupeKey: is.string,
  rateOnly: is.boolean, backlog: is.cost, workerId: is.string,
};

type Request = Partial<AcquireRequest>;

/** Each call may take `withinMs` longer than its wait. */
export async function acquire(keeper: Keeper, options: Request & TakeOptions, withinMs?: number): Promise<Lease> {
  const { maxWaitMs = Infinity, signal, ...request } = options;
  const tokensOnly = request.rateOnly && !request.settle;
  const deadline = now() + maxWaitMs;
  for (let first = true, expired = 0; ; first = false) {
    signal?.throwIfAborted();
    // A sidecar grants tokens locally only to a request with no ID and no wait, so try that first.
    const local = tokensOnly && first && keeper.cluster.viaSidecar;
    const waitMs = local ? 0 : Math.max(Math.min(deadline - now(), MAX_SERVER_WAIT_MS), 0);
    request.requestId = local ? undefined : keeper.cluster.retryId(waitMs);
    const [{ decision, shedding, limits }, sent] = await keeper.cluster.call('Acquire', request, { waitMs, withinMs, signal }).catch(async (error) => {
      if (signal?.aborted && !local) await abandon(keeper, request);
      throw error;
    });
    if (decision?.permit) {
      const lease = new Lease(decision.permit, sent, shedding, limits);
      if (tokensOnly || decision.permit.state === 'SPENT') return lease;
      await keeper.confirm([lease], withinMs);
      if (decision.permit.state === 'LIVE' && lease.usable) return lease;
      if (++expired > MAX_EXPIRED_IN_TRANSIT) throw new LeaseLost();
      continue;
    }
    const shed = new ShedError(decision?.shed ?? {}, shedding);
    const queued = waitMs > 0 && now() - sent >= waitMs / 2;
    if (shed.retryAfterMs === undefined || now() >= deadline || (queued && waitMs < MAX_SERVER_WAIT_MS)) throw shed;
    if (queued || local) continue;
    await sleep(Math.min(shed.retryAfterMs * (1 + Math.random() / 10), deadline - now(), MAX_SERVER_WAIT_MS), signal);
  }
}

/** Releases what a cancelled request was granted. Its ID finds the permit. */
async function abandon(keeper: Keeper, request: Request): Promise<void> {
  if (!(await releaseGrant(keeper, request))) void releaseLateGrant(keeper, request);
}

/** Repeats a request without a wait, and returns whether that gave a permit. */
async function releaseGrant(keeper: Keeper, request: Request): Promise<boolean> {
  try {
    const [{ decision }] = await keeper.cluster.call('Acquire', request, { retryForMs: 0 });
    const token = decision?.permit?.token;
    const actualCosts = Object.fromEntries(Object.keys(request.costs ?? {}).map((meter) => [meter, 0]));
    if (token) await keeper.cluster.call('Release', { token, outcome: 'NOT_STARTED', actualCost: 0, actualCosts }, { retryForMs: 0 });
    return decision?.permit !== undefined;
  } catch {
    return false; // any permit expires by itself
  }
}

/** A waiter can be granted until the cluster has applied its cancellation, so look again. */
async function releaseLateGrant(keeper: Keeper, request: Request): Promise<void> {
  for (const pauseMs of LATE_GRANT_PAUSES_MS) {
    await setTimeout(pauseMs, undefined, { ref: false });
    // The request itself could take a slot from another caller.
    const dryRun = keeper.cluster.call('Acquire', { ...request, dryRun: true }, { retryForMs: 0 });
    const granted = await dryRun.then(([{ decision }]) => decision?.replayed, () => false);
    if (granted && (await releaseGrant(keeper, request))) return;
  }
}
