import { ClaimReleases, MAX_BATCH } from './claim-releases';
import type { Cluster } from './cluster';
import { ATTEMPT_MS } from './connection';
import { AdmitError, LeaseLost, RpcError } from './errors';
import { validCode } from './failure';
import type { LeaseResult, ReleaseRequest, ReleaseResponse } from './generated';
import { LateCosts } from './late-costs';
import type { Lease, Outcome } from './lease';
import { List } from './list';
import { finalOutcome, sharedOutcome, unlessError } from './outcome';
import { Retries } from './retries';
import { now } from './time';

// A permit that arrives with less time left, as it can after a retry, is renewed at once. Background renewal would be too late.
const MIN_TTL_MS = 500;
// The longest delay that setTimeout accepts. A max_hold can be longer.
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Work returns this to leave its leases to another process. They are neither renewed nor released. */
export const HANDED_OVER = Symbol('handed over');

const renewalOf = (leases: Lease[]) => ({ tokens: leases.map((lease) => lease.permit.token), untilReleased: true });

/** Renews and releases leases. */
export class Keeper {
  /** Not a Map, whose discarded tables would keep released leases in memory until a full garbage collection. */
  private readonly tracked = new List<Lease>();
  private readonly due: Lease[] = [];
  /** Each resolves when an abandoned handler has returned, and its leases are released. */
  private readonly abandoned = new Set<Promise<void>>();
  private readonly claimReleases: Record<'first' | 'later', ClaimReleases>;
  readonly retries: Retries;
  readonly lateCosts: LateCosts;

  constructor(readonly cluster: Cluster, private readonly onError: (error: Error) => void) {
    this.retries = new Retries(cluster, (error) => this.report('releasing a permit after an outage failed', error));
    this.claimReleases = { first: new ClaimReleases(cluster), later: new ClaimReleases(cluster, 0) };
    this.lateCosts = new LateCosts(cluster, this.retries, this, onError);
  }

  report(message: string, cause?: unknown): void {
    this.onError(new AdmitError(message, { cause }));
  }

  /** Renews new leases that arrived with little or no time left. Only the cluster knows whether they are still live. */
  async confirm(leases: Lease[], withinMs?: number): Promise<void> {
    const late = leases.filter((lease) => lease.renewInMs === 0 || lease.ttlMs < MIN_TTL_MS);
    if (late.length === 0) return;
    const [{ results }, sent] = await this.cluster.call('Renew', renewalOf(late), { withinMs });
    late.forEach((lease, i) => lease.update(results[i], sent));
  }

  /** Renews the leases while `work` runs, then releases them with its outcome. */
  async hold<T>(leases: Lease[], work: () => T): Promise<{ value: Awaited<T>; results: (LeaseResult | undefined)[] }> {
    for (const lease of leases) if (!lease.spent) this.track(lease, lease.renewInMs);
    let value;
    try {
      value = unlessError(await work());
    } catch (error) {
      // Node's own APIs wrap the signal's reason in an AbortError.
      const stopped = leases.find((lease) => lease.stopped)?.stopped;
      await this.releaseAll(leases, sharedOutcome(leases, error));
      throw stopped && (error as Error | undefined)?.cause === stopped ? stopped : error;
    }
    if (value === HANDED_OVER) {
      leases.forEach((lease) => this.untrack(lease));
      return { value, results: [] };
    }
    const results = await this.releaseAll(leases, { outcome: 'DONE' });
    if (results.includes('LEASE_LOST')) {
      throw leases.find(({ stopped }) => stopped && !(stopped as LeaseLost).cancelled)?.stopped ?? new LeaseLost();
    }
    return { value, results };
  }

  /** Releases leases that one piece of work held, with its outcome unless a lease has its own. */
  private releaseAll(leases: Lease[], shared: Outcome): Promise<(LeaseResult | undefined)[]> {
    // A batch's leases run out together, but the work can end on the first one's signal, before the others' timers fire.
    if (leases.some(({ stopped }) => stopped)) leases.filter(({ stopped }) => !stopped).forEach((lease) => lease.checkClock());
    return Promise.all(leases.map((lease) => this.release(lease, finalOutcome(lease, lease.ownOutcome ?? shared))));
  }

  /** Ends the renewals, and returns the release. It is recorded, so that a later cost can amend it. */
  private conclude(lease: Lease, outcome: Outcome): Partial<ReleaseRequest> {
    this.untrack(lease);
    const healthy = outcome.outcome === 'DONE' || outcome.outcome === 'SNOOZED';
    const failureCode = healthy ? undefined : validCode(lease.failureCode || (outcome.failureCode ?? ''));
    lease.released = { at: now(), outcome: Object.assign({}, outcome, { failureCode }), lateCosts: this.lateCosts };
    return { token: lease.permit.token, ...lease.usage, ...outcome, failureCode };
  }

  /** Reports a failure instead of throwing it, which would hide the result of the work. */
  async release(lease: Lease, outcome: Outcome): Promise<LeaseResult | undefined> {
    const request = this.conclude(lease, outcome);
    try {
      const response = await this.send(lease, request, 'first');
      this.lateCosts.check(lease, request, response);
      if (response.result === 'LEASE_LOST') lease.lose(new LeaseLost(false, response.lossReason));
      return response.result;
    } catch (error) {
      const retried = error instanceof RpcError && error.mayPass && this.releaseLater(lease, request, error);
      if (!this.cluster.closed) this.report(`releasing a permit failed; it will ${retried ? 'be retried' : 'expire'}`, error);
      return lease.lost ? 'LEASE_LOST' : undefined;
    }
  }

  /** Ends a rate-only grant without a call, since the cluster already counts it as DONE. What is reported later is still sent. */
  skipRelease(lease: Lease): void {
    lease.released = { at: now(), outcome: { outcome: 'DONE' }, lateCosts: this.lateCosts };
  }

  private releaseLater(lease: Lease, request: Partial<ReleaseRequest>, { transient }: RpcError): boolean {
    const keepForMs = transient ? undefined : lease.ttlMs; // with a rejected credential, renewals fail too
    return this.retries.add(async () => {
      const response = await this.send(lease, request, 'later');
      this.lateCosts.check(lease, request, response);
      if (response.result === 'RELEASED' || response.result === 'ALREADY_RELEASED') lease.onLateRelease?.();
    }, { together: lease.claimed, keepForMs });
  }

  /** Sends a release. A 'later' release makes a single attempt, because `retries` repeats it. */
  private async send(lease: Lease, request: Partial<ReleaseRequest>, when: 'first' | 'later'): Promise<ReleaseResponse> {
    if (lease.claimed) return await this.claimReleases[when].send(request);
    const [response] = await this.cluster.call('Release', request, when === 'later' ? { retryForMs: 0 } : undefined);
    return response;
  }

  /** Renews leases until they are released, even after `close`, but no longer keeps the process alive for them. */
  abandon(leases: Lease[], released: Promise<void>): void {
    for (const lease of leases) {
      lease.abandoned = true;
      lease.tracked?.timer?.unref();
    }
    this.abandoned.add(released);
    void released.finally(() => this.abandoned.delete(released));
  }

  /**
   * Marks the leases as lost and closes the connections. If abandoned handlers are still running, which keeps Node alive anyway,
   * their leases are renewed and the connections stay open until the last one returns.
   */
  close(): void {
    const kept = [];
    for (let lease = this.tracked.first; lease; lease = this.tracked.first) {
      this.untrack(lease);
      if (lease.abandoned) kept.push(lease);
      else lease.lose(new LeaseLost());
    }
    kept.forEach((lease) => this.track(lease, lease.renewInMs));
    if (this.abandoned.size === 0) this.cluster.close();
    else void Promise.allSettled(this.abandoned).then(() => this.cluster.close());
  }

  /** Sets one timer, for the renewal or the request to stop, whichever comes first. */
  private track(lease: Lease, renewInMs: number): void {
    this.untrack(lease);
    if (lease.state === 'lost') renewInMs = Infinity;
    const inMs = Math.min(renewInMs, lease.stopInMs);
    const delayMs = Math.min(inMs, MAX_TIMER_MS);
    const timer = inMs === Infinity ? undefined : setTimeout(() => this.wake(lease, renewInMs - delayMs), delayMs);
    if (lease.abandoned) timer?.unref();
    lease.tracked = { link: this.tracked.push(lease), timer };
  }

  private untrack(lease: Lease): void {
    if (!lease.tracked) return;
    clearTimeout(lease.tracked.timer);
    this.tracked.remove(lease.tracked.link);
    lease.tracked = undefined;
  }

  private wake(lease: Lease, renewInMs: number): void {
    if (renewInMs === 0) this.enqueue(lease);
    lease.checkClock();
    this.track(lease, renewInMs || Infinity); // the renewal's result sets the time of the next
  }

  // Leases that are due together share a Renew call. Calls can overlap, so a hung call does not delay the others.
  private enqueue(lease: Lease): void {
    if (this.due.push(lease) > 1) return;
    setTimeout(() => {
      while (this.due.length > 0) void this.renew(this.due.splice(0, MAX_BATCH));
    }, 10);
  }

  private async renew(leases: Lease[]): Promise<void> {
    const attemptMs = Math.min(ATTEMPT_MS, ...leases.map((lease) => lease.ttlMs / 5));
    let denied = false;
    const reply = await this.cluster.call('Renew', renewalOf(leases), { attemptMs, retryForMs: 0 }).catch((error) => {
      denied = error instanceof RpcError && error.code === 'PERMISSION_DENIED';
      return undefined;
    });
    if (denied && leases.length > 1) {
      // Split the batch, so that one unauthorized permit does not fail the other renewals.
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
