// Claims, as workers and `Client.claim` receive them.
import { hostname } from 'node:os';
import type * as api from './generated';
import type { Keeper } from './keeper';
import { Lease, type Permit } from './lease';
import { outcomeOf, refusedPermanently } from './outcome';

/** A due job and the permit to work on it. */
export interface Claim extends Permit {
  readonly key: string;
  readonly category: string;
  readonly route: string;
  readonly group: string;
  readonly dueAt: Date;
  /** Starts at 1. */
  readonly attempt: number;
  /** Later occurrences of this recurring job are also due. */
  readonly catchUp: boolean;
  /** The costs as scheduled. */
  readonly cost: number;
  readonly costs: Record<string, number>;
  /**
   * Keeps the job after this run, and makes it due again at `time` with fresh attempts. A past time runs it at once, with that `dueAt`.
   * A recurring job counts its later times from it. It applies only if the job ends as DONE, and the last call wins. For a job that is
   * not done, throw Snooze.
   */
  setNextRun(time: Date): void;
}

/** The key of the function that receives a claim's failure. It is no member of Claim, which applications implement too. */
export const onFail = Symbol('onFail');

/**
 * Gives a job the outcome of `error`, whatever its handler returns or throws, and does not affect the rest of its batch.
 * `setDone` overrides it.
 */
export function failClaim(claim: Claim, error: unknown): void {
  const fail = (claim as { [onFail]?: (error: unknown) => void } | undefined)?.[onFail];
  if (!fail) throw new TypeError('failClaim needs a claim from work, workBatches or makeClaim; for any other job, throw the error');
  fail(error);
}

/** Returns HOST:PID, the default worker ID. The host name is trimmed, because it can be too long for a worker ID. */
export const processName = () => `${Buffer.from(hostname()).toString('utf8', 0, 64).replaceAll('\uFFFD', '')}:${process.pid}`;

/** The claims of one handler call. In a shared batch, each has its own permit. */
export type Batch = { lease: Lease; claim: Claim }[];

export const leasesOf = (batch: Batch) => batch.map(({ lease }) => lease);

export function reportFailure(keeper: Keeper, { key, attempt }: Pick<Claim, 'key' | 'attempt'>, error: unknown, jobs = 1): void {
  const { outcome } = outcomeOf(error, jobs);
  if (outcome === 'DEAD' && refusedPermanently(error)) {
    keeper.report(`"${key}" is dead, because a retry would repeat the accepted jobs; schedule them with dedupe`, error);
  } else if (outcome === 'FAILED' || outcome === 'DEAD') {
    keeper.report(`attempt ${attempt} of "${key}" failed`, error);
  }
}

/** Groups the claims of a NextDue response by batch, and renews those that arrived with little time left. */
export async function receiveClaims(keeper: Keeper, claims: api.Claim[], shedding: api.Shedding | undefined, sent: number): Promise<Batch[]> {
  const batches = new Map<number | Lease, Batch>();
  const leases = claims.map(({ permit, batch, dueAt, ...entry }) => {
    const lease = new Lease(permit!, sent, shedding);
    const members = batches.get(batch) ?? [];
    const fail = (error: unknown) => {
      lease.ownOutcome = outcomeOf(error, 1);
      reportFailure(keeper, entry, error);
    };
    members.push({ lease, claim: Object.assign(lease.permit, entry, lease.asClaim(), { dueAt: dueAt!, cost: entry.cost || 1, [onFail]: fail }) });
    batches.set(batch || lease, members);
    return lease;
  });
  await keeper.confirm(leases).catch((error) => keeper.report('renewing new claims failed', error));
  return [...batches.values()];
}
