import type { Cluster } from './cluster';
import { RpcError } from './errors';
import type { BatchReleaseResult, ReleaseRequest, ReleaseResponse } from './generated';

/** The most items in one call. */
export const MAX_BATCH = 1000;

interface Waiting {
  request: Partial<ReleaseRequest>;
  resolve(response: ReleaseResponse | Promise<ReleaseResponse>): void;
  reject(error: unknown): void;
}

/**
 * Sends the releases of one event-loop turn in one BatchRelease, and retries them as one.
 *
 * A worker can finish a thousand jobs at once. With little CPU and one call for each, the calls all time out and are retried, the
 * claims expire, and finished jobs run again. A session would avoid that, but a worker has none before its first renewal or
 * release, and none behind some proxies.
 */
export class ClaimReleases {
  private readonly waiting: Waiting[] = [];

  /** @param retryForMs Replaces the client's retry period. */
  constructor(private readonly cluster: Cluster, private readonly retryForMs?: number) {}

  send(request: Partial<ReleaseRequest>): Promise<ReleaseResponse> {
    if (this.waiting.length === 0) setImmediate(() => this.flush());
    return new Promise((resolve, reject) => this.waiting.push({ request, resolve, reject }));
  }

  private flush(): void {
    while (this.waiting.length > 0) {
      const batch = this.waiting.splice(0, MAX_BATCH);
      this.sendTogether(batch.map(({ request }) => request)).then(
        (results) => batch.forEach(({ request, resolve }, i) => resolve(results[i]?.response ?? this.sendAlone(request))),
        (error) => batch.forEach(({ reject }) => reject(error)),
      );
    }
  }

  /**
   * Sends a batch, and returns no results if it has one request or is rejected. One invalid request can get the whole batch
   * rejected, so each is then sent alone and gets its own error.
   */
  private async sendTogether(requests: Partial<ReleaseRequest>[]): Promise<BatchReleaseResult[]> {
    if (requests.length === 1) return [];
    try {
      const [{ results }] = await this.cluster.call('BatchRelease', { requests }, { retryForMs: this.retryForMs });
      return results;
    } catch (error) {
      if (error instanceof RpcError && error.mayPass) throw error;
      return [];
    }
  }

  private async sendAlone(request: Partial<ReleaseRequest>): Promise<ReleaseResponse> {
    const [response] = await this.cluster.call('Release', request, { retryForMs: this.retryForMs });
    return response;
  }
}
