import type { Cluster } from './cluster';
import { ATTEMPT_MS } from './connection';
import { AdmitError, Dead, LeaseLost, NothingFound, NotStarted, RpcError, Throttled } from './errors';
import { typeName, validCode } from './failure';
import type { LeaseResult, ReleaseRequest } from './generated';
import type { Lease } from './lease';
import { List } from './list';
import { Retries } from './retries';

export const MAX_BATCH = 1000;
// A replayed permit can arrive with too little time left for background renewal.
const MIN_TTL_MS = 500;

/** Work returns this to leave its leases to another process. They are neither renewed nor released. */
export const HANDED_OVER = Symbol('handed over');

type Outcome = Partial<ReleaseRequest>;

export function outcomeOf(error: unknown): Outcome {
  if (error instanceof Throttled) return { outcome: 'THROTTLED', retryAfterMs: error.retryAfterMs, bucket: error.bucket };
  if (error instanceof NotStarted) return { outcome: 'NOT_STARTED' };
  if (error instanceof NothingFound) return { outcome: 'DONE', result: 'MISS' };
  return { outcome: error instanceof Dead ? 'DEAD' : 'FAILED' };
}

const tokensOf = (leases: Lease[]) => ({ tokens: leases.map((lease) => lease.permit.token) });

/** Renews and releases leases. */
export class Keeper {
  /** Not a Map, whose discarded tables would keep released leases in memory until a full garbage collection. */
  private readonly tracked = new List<Lease>();
  private readonly due: Lease[] = [];
  readonly retries: Retries;

  constructor(readonly cluster: Cluster, private readonly onError: (error: Error) => void) {
    this.retries = new Retries(cluster, (error) => this.report('releasing a permit after an outage failed', error));
  }

  report(message: string, cause?: unknown): void {
    this.onError(new AdmitError(message, { cause }));
  }

  /** Renews new leases that arrived late. Only the cluster knows whether they are still live. */
  async confirm(leases: Lease[], withinMs?: number): Promise<void> {
    const late = leases.filter((lease) => lease.renewInMs === 0 || lease.ttlMs < MIN_TTL_MS);
    if (late.length === 0) return;
    const [{ results }, sent] = await this.cluster.call('Renew', tokensOf(late), { withinMs });
    late.forEach((lease, i) => lease.update(results[i], sent));
  }

  /** Renews the leases while `work` runs, then releases them with its outcome. */
  async hold<T>(leases: Lease[], work: () => T): Promise<{ value: Awaited<T>; results: (LeaseResult | undefined)[] }> {
    const release = (outcome: Outcome) => this.releaseAll(leases, outcome);
    leases.forEach((lease) => this.track(lease, lease.renewInMs));
    let value;
    try {
      value = await work();
    } catch (error) {
      // Node's own APIs wrap the signal's reason in an AbortError.
      const stopped = leases.find((lease) => lease.stopped)?.stopped;
      await release({ ...outcomeOf(error), failureCode: typeName(error) });
      throw stopped && (error as Error | undefined)?.cause === stopped ? stopped : error;
    }
    if (value === HANDED_OVER) {
      leases.forEach((lease) => this.untrack(lease));
      return { value, results: [] };
    }
    const results = await release({ outcome: 'DONE' });
    if (results.includes('LEASE_LOST')) throw leases.find(({ lost }) => lost && !lost.cancelled)?.lost ?? new LeaseLost();
    return { value, results };
  }

  /** Releases leases that share a permit. */
  private async releaseAll(leases: Lease[], outcome: Outcome): Promise<(LeaseResult | undefined)[]> {
    if (!leases.some(({ lost }) => lost?.reason === 'MAX_HOLD')) return Promise.all(leases.map((lease) => this.release(lease, outcome)));
    // A release at the end of a hold would race with the expiry, which is what records admit.max_hold.
    leases.forEach((lease) => this.expire(lease));
    return leases.map(() => 'LEASE_LOST');
  }

  /** Reports a failure instead of throwing it, which would hide the result of the work. */
  async release(lease: Lease, outcome: Outcome): Promise<LeaseResult | undefined> {
    this.untrack(lease);
    const failureCode = outcome.outcome === 'DONE' ? undefined : validCode(lease.failureCode || (outcome.failureCode ?? ''));
    const request = { token: lease.permit.token, ...lease.usage, ...outcome, failureCode };
    const names = Object.keys({ ...request.actualCosts, ...request.observed });
    const wrongBucket = () => {
      const suspects = JSON.stringify(outcome.bucket ? [outcome.bucket, ...names] : names);
      this.report(`a release in pool "${lease.permit.pool}" cannot affect one of ${suspects}; correct or omit that name`);
    };
    try {
      const [response] = await this.cluster.call('Release', request);
      if (response.bucketIgnored) wrongBucket();
      if (response.result === 'LEASE_LOST') lease.lose(new LeaseLost(false, response.lossReason));
      return response.result;
    } catch (error) {
      if (request.unbilled && error instanceof RpcError && error.reason === 'UPGRADE_REQUIRED') {
        this.report('releasing a permit without unbilled', error);
        lease.usage.unbilled = undefined;
        return this.release(lease, outcome);
      }
      if (names.length > 0 && error instanceof RpcError && error.reason === 'UPGRADE_REQUIRED') {
        this.report('releasing a permit without actual costs or observed', error);
        lease.usage.actualCosts = lease.usage.observed = undefined;
        return this.release(lease, outcome);
      }
      if (outcome.outcome === 'THROTTLED' && error instanceof RpcError && error.code === 'INVALID_ARGUMENT') {
        if (outcome.bucket) wrongBucket();
        else this.report('no bucket could be paused; releasing as FAILED', error); // feature level 1
        return this.release(lease, outcome.bucket ? { ...outcome, bucket: undefined } : { outcome: 'FAILED' });
      }
      const retried = error instanceof RpcError && error.transient && this.releaseLater(lease, request);
      if (!this.cluster.closed) this.report(`releasing a permit failed; it will ${retried ? 'be retried' : 'expire'}`, error);
      return lease.lost ? 'LEASE_LOST' : undefined;
    }
  }

  private releaseLater(lease: Lease, request: Partial<ReleaseRequest>): boolean {
    return this.retries.add(async () => {
      const [{ result }] = await this.cluster.call('Release', request, { retryForMs: 0 });
      if (result === 'RELEASED' || result === 'ALREADY_RELEASED') lease.onLateRelease?.();
    });
  }

  close(): void {
    for (let lease = this.tracked.first; lease; lease = this.tracked.first) {
      this.untrack(lease);
      lease.lose(new LeaseLost());
    }
  }

  private track(lease: Lease, renewInMs: number): void {
    this.untrack(lease);
    if (lease.lost) return;
    const { stopInMs } = lease;
    const timer = renewInMs < stopInMs ? setTimeout(() => this.startRenewal(lease), renewInMs) : setTimeout(() => this.expire(lease), stopInMs);
    lease.tracked = { link: this.tracked.push(lease), timer };
  }

  private untrack(lease: Lease): void {
    if (!lease.tracked) return;
    clearTimeout(lease.tracked.timer);
    this.tracked.remove(lease.tracked.link);
    lease.tracked = undefined;
  }

  /** Most leases are released before this, and never need a timer for their expiry. */
  private startRenewal(lease: Lease): void {
    this.enqueue(lease);
    if (lease.stopInMs === 0) this.expire(lease); // the event loop was blocked
    else this.track(lease, Infinity);
  }

  private expire(lease: Lease): void {
    this.untrack(lease);
    lease.expire();
  }

  // Leases that come due together share a call. Calls overlap, so a hung one delays no other.
  private enqueue(lease: Lease): void {
    if (this.due.push(lease) > 1) return;
    setTimeout(() => {
      while (this.due.length > 0) void this.renew(this.due.splice(0, MAX_BATCH));
    }, 10);
  }

  private async renew(leases: Lease[]): Promise<void> {
    const attemptMs = Math.min(ATTEMPT_MS, ...leases.map((lease) => lease.ttlMs / 5));
    let denied = false;
    const reply = await this.cluster.call('Renew', tokensOf(leases), { attemptMs, retryForMs: 0 }).catch((error) => {
      denied = error instanceof RpcError && error.code === 'PERMISSION_DENIED';
      return undefined;
    });
    if (denied && leases.length > 1) {
      // One permit out of scope must not cost the others their leases.
      const half = Math.floor(leases.length / 2);
      await Promise.all([this.renew(leases.slice(0, half)), this.renew(leases.slice(half))]);
      return;
    }
    leases.forEach((lease, i) => {
      if (!lease.tracked) return;
      if (!reply) return this.track(lease, denied ? lease.ttlMs / 3 : (attemptMs / 8) * (1 + Math.random()));
      const [{ results }, sent] = reply;
      lease.update(results[i], sent);
      this.track(lease, lease.renewInMs);
    });
  }
}
