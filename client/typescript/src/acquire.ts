import { is, required, type Rules } from './check';

export interface TakeOptions {
  tenant: string;
  /** The kind of work, which the policy maps to a lane. */
  category?: string;
  /** Bucket tokens to take. Default: 1. */
  cost?: number;
  /** Bucket tokens by meter. A bucket whose meter is not listed charges `cost`. */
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
  /** How long the permit can outlive a crashed holder. Default: the pool's permit_ttl. */
  ttlMs?: number;
  /** How long the work may run before its signal aborts. */
  maxHoldMs?: number;
  /** Charged instead of `cost` if the permit ends without a release, as after a crash. At least 1. */
  costIfLost?: number;
  /** Like `costIfLost`, by meter. Replaces `costs`. */
  costsIfLost?: Record<string, number>;
  /** A lock within the tenant. */
  lockKey?: string;
  /** No permit is granted while another of the tenant's permits with this key is live or recently DONE. */
  dedupeKey?: string;
  /** Takes bucket tokens but no slot. Unlike with `take`, the actual cost can be reported. */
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
  costIfLost: is.positive, costsIfLost: is.costs, // admit reads a costIfLost of 0 as unset
};
