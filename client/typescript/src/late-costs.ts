import type { Cluster } from './cluster';
import { AdmitError, RpcError } from './errors';
import type { ReleaseRequest, ReleaseResponse } from './generated';
import type { Lease } from './lease';
import { type Reporter, RequestLog } from './request-log';
import type { Retries } from './retries';
import { now, sleep } from './time';

/** How long costs that were set after their release may delay closing the client. */
const FLUSH_WITHIN_MS = 3000;
const FORGOTTEN = 'the cluster has forgotten the permit';
const ADVICE = "raise the pool's limits.ended_permits, or give rateOnly middleware settle: true";

function wrongName(lease: Lease, { bucket, actualCosts, observed }: Partial<ReleaseRequest>): AdmitError {
  const names = Object.keys({ ...actualCosts, ...observed });
  const suspects = JSON.stringify(bucket ? [bucket, ...names] : names);
  return new AdmitError(`a release in pool "${lease.permit.pool}" cannot affect one of ${suspects}; correct or omit that name`);
}

/**
 * Resends a release when a cost is set after it. Each permit has one call at a time, so an old cost never overwrites a new one.
 */
export class LateCosts {
  /** Counts each lease's cost changes, to detect a change made during a call. */
  private readonly unsent = new Map<Lease, number>();
  /** Rate-limited logs, keyed by message. Each pool has at most two messages. */
  private readonly lossLogs = new Map<string, RequestLog>();

  constructor(
    private readonly cluster: Cluster,
    private readonly retries: Retries,
    private readonly reporter: Reporter,
    private readonly onError: (error: Error) => void,
  ) {}

  add(lease: Lease): void {
    const changes = this.unsent.get(lease) ?? 0;
    this.unsent.set(lease, changes + 1);
    if (changes > 0) return;
    this.send(lease).catch((error) => {
      const retried = this.retries.add(() => this.send(lease, 0));
      if (!retried) this.giveUp(lease, error);
    });
  }

  /** Reports the parts of a release that had no effect: a wrong name, or a refund or costs that came too late. */
  check(lease: Lease, request: Partial<ReleaseRequest>, { result, settledLate, bucketIgnored }: ReleaseResponse): void {
    if (bucketIgnored) this.onError(wrongName(lease, request));
    const late = result === 'LEASE_LOST' || (request.amend && result === 'ALREADY_RELEASED');
    if (!late || settledLate) return;
    const { pool } = lease.permit;
    if (lease.spent && request.outcome === 'NOT_STARTED' && !request.amend) {
      this.logLoss(`a request in pool "${pool}" was not refunded: ${FORGOTTEN}; ${ADVICE}`);
    } else if (request.actualCost !== undefined || request.actualCosts || request.unbilled) {
      this.logLoss(`an actual cost in pool "${pool}" was not charged: ${FORGOTTEN}; set the cost before the permit ends, ${ADVICE}`);
    }
  }

  private logLoss(message: string): void {
    const log = this.lossLogs.get(message) ?? new RequestLog(this.reporter, (n) => `${message}; lost ${n}`);
    this.lossLogs.set(message, log);
    log.add();
  }

  async flush(): Promise<void> {
    const deadline = now() + FLUSH_WITHIN_MS;
    while (this.unsent.size > 0 && now() < deadline) await sleep(10);
    for (const lease of this.unsent.keys()) this.giveUp(lease, 'admit was unavailable until the client closed');
  }

  /** Sends the lease's latest costs. Throws if they should be retried. */
  private async send(lease: Lease, retryForMs?: number): Promise<void> {
    try {
      while (this.unsent.has(lease)) {
        const changes = this.unsent.get(lease);
        const request = { token: lease.permit.token, amend: true, ...lease.usage, ...lease.released!.outcome };
        const [response] = await this.cluster.call('Release', request, { retryForMs });
        this.check(lease, request, response);
        if (this.unsent.get(lease) === changes) this.unsent.delete(lease);
      }
    } catch (error) {
      if (error instanceof RpcError && error.transient && !this.cluster.closed) throw error;
      this.giveUp(lease, error);
    }
  }

  private giveUp(lease: Lease, cause: unknown): void {
    if (this.unsent.has(lease)) this.onError(new AdmitError(`an actual cost in pool "${lease.permit.pool}" was not charged: ${cause}`));
    this.unsent.delete(lease);
  }
}
