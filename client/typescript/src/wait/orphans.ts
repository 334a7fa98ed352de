import type { Cluster } from '../cluster';
import { ATTEMPT_MS } from '../connection';
import { RpcError } from '../errors';
import type { AcquireRequest, Decision } from '../generated';
import type { Retries } from '../retries';
import { now, sleep } from '../time';

/** Limits concurrent searches. Beyond it, an orphaned permit is left to expire. */
const MAX_SEARCHES = 8192;
/** No search joins the Retries queue while it has this many tasks, to leave room there for releases. */
const MAX_LATE_SEARCHES = 5000;
const MAX_LOOKS = 64;
/** A lookup that has queued this long is skipped, so that an outage does not keep the process alive. */
const STALE_MS = 10_000;
const [SECOND_LOOK_MS, LAST_LOOK_MS] = [200, 2000];

type Request = Partial<AcquireRequest>;

/** Releases permits that were granted to cancelled or failed requests. The request ID finds them. */
export class Orphans {
  searches = 0;
  /** When a lookup last got a response. */
  heardAt = 0;
  private looks = 0;
  private readonly turns: (() => void)[] = [];

  /** @param closing Aborts when the client closes. Each search then skips its last lookup, or makes it at once. */
  constructor(private readonly cluster: Cluster, private readonly retries: Retries, private readonly closing: AbortSignal) {}

  /**
   * Searches for a grant of a cancelled request, and releases it. Resolves after the first lookup, or when that takes too long.
   */
  async search(request: Request): Promise<void> {
    if (this.searches >= MAX_SEARCHES) return;
    // Repeat the real request, because unlike a dry run it is ordered after a grant that is still in the Raft log. With many
    // searches, start with a dry run instead: thousands of real requests would take other callers' slots.
    const first = this.look(request, ++this.searches > MAX_LOOKS);
    void first.then((found) => (found ? undefined : this.lookAgain(request))).then(() => this.searches--);
    await Promise.race([first, sleep(2 * ATTEMPT_MS, undefined, { ref: false })]);
  }

  /** Searches once admit responds again, and once more in case the grant was still in the Raft log. */
  searchLater(request: Request, looks = 2): void {
    this.retries.add(async () => {
      try {
        if (!(await this.release(request, true)) && looks > 1) this.searchLater(request, looks - 1);
      } catch (error) {
        if (error instanceof RpcError && error.transient) throw error; // an invalid request has no permit
      }
    }, { limit: MAX_LATE_SEARCHES });
  }

  /** Returns whether the request has a permit, without releasing the permit. */
  async wasGranted(request: Request): Promise<boolean> {
    return !!(await this.inTurn(async () => !!(await this.repeat(request, true))?.replayed));
  }

  /** Repeats the lookup, because a waiter can be granted until the cluster has applied its cancellation. */
  private async lookAgain(request: Request): Promise<void> {
    await sleep(SECOND_LOOK_MS);
    if ((await this.look(request, true)) || this.closing.aborted) return;
    await sleep(LAST_LOOK_MS, this.closing, { ref: false });
    if ((await this.look(request, true)) === undefined) this.searchLater(request);
  }

  private async repeat(request: Request, dryRun: boolean): Promise<Decision | undefined> {
    const [{ decision }] = await this.cluster.call('Acquire', { ...request, dryRun }, { retryForMs: 0 });
    this.heardAt = now();
    return decision;
  }

  private look(request: Request, dryRunFirst: boolean): Promise<boolean | undefined> {
    return this.inTurn(() => this.release(request, dryRunFirst));
  }

  /** Returns whether the request had a permit, which is now released. */
  private async release(request: Request, dryRunFirst: boolean): Promise<boolean> {
    if (dryRunFirst && !(await this.repeat(request, true))?.replayed) return false;
    const permit = (await this.repeat(request, false))?.permit;
    if (permit?.token) await this.cluster.call('Release', { token: permit.token, outcome: 'NOT_STARTED' }, { retryForMs: 0 });
    return permit !== undefined;
  }

  /** Runs a lookup under the MAX_LOOKS concurrency limit. Returns undefined if it failed or was skipped. */
  private async inTurn(look: () => Promise<boolean>): Promise<boolean | undefined> {
    const stale = now() + STALE_MS;
    if (++this.looks > MAX_LOOKS) await new Promise<void>((resolve) => this.turns.push(resolve));
    try {
      return now() <= stale ? await look() : undefined;
    } catch {
      return undefined;
    } finally {
      this.looks--;
      this.turns.shift()?.();
    }
  }
}
