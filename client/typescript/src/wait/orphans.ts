import type { Cluster } from '../cluster';
import { ATTEMPT_MS } from '../connection';
import type { AcquireRequest, Decision } from '../generated';
import { now, sleep } from '../time';

/** Beyond this, an orphaned permit is left to expire. */
const MAX_SEARCHES = 8192;
const MAX_LOOKS = 64;
/** A look that has waited this long for its turn is skipped, so that an outage does not keep the process alive. */
const STALE_MS = 10_000;
const [SECOND_LOOK_MS, LAST_LOOK_MS] = [200, 2000];

type Request = Partial<AcquireRequest>;

/** Releases permits that were granted to cancelled requests. The request ID finds them. */
export class Orphans {
  searches = 0;
  /** When a look last got a response. */
  heardAt = 0;
  private looks = 0;
  private readonly turns: (() => void)[] = [];

  /** @param closing Skips the last looks, or brings them forward. */
  constructor(private readonly cluster: Cluster, private readonly closing: AbortSignal) {}

  /** Resolves after the first look, or when that takes too long. */
  async search(request: Request): Promise<void> {
    if (this.searches >= MAX_SEARCHES) return;
    // Only the request itself is ordered after a grant that is still in the log. Thousands would take others' slots.
    const first = this.look(request, ++this.searches > MAX_LOOKS);
    void first.then((found) => found || this.lookAgain(request)).then(() => this.searches--);
    await Promise.race([first, sleep(2 * ATTEMPT_MS, undefined, { ref: false })]);
  }

  /** Returns whether the request has a permit, and leaves that with it. */
  wasGranted(request: Request): Promise<boolean> {
    return this.inTurn(async () => !!(await this.repeat(request, true))?.replayed);
  }

  /** A waiter can be granted until the cluster has applied its cancellation. */
  private async lookAgain(request: Request): Promise<boolean> {
    await sleep(SECOND_LOOK_MS);
    if (await this.look(request, true)) return true;
    if (this.closing.aborted) return false;
    await sleep(LAST_LOOK_MS, this.closing, { ref: false });
    return await this.look(request, true);
  }

  private async repeat(request: Request, dryRun: boolean): Promise<Decision | undefined> {
    const [{ decision }] = await this.cluster.call('Acquire', { ...request, dryRun }, { retryForMs: 0 });
    this.heardAt = now();
    return decision;
  }

  /** Returns whether the request had a permit, which is now released. */
  private look(request: Request, dryRunFirst: boolean): Promise<boolean> {
    return this.inTurn(async () => {
      if (dryRunFirst && !(await this.repeat(request, true))?.replayed) return false;
      const permit = (await this.repeat(request, false))?.permit;
      const actualCosts = Object.fromEntries(Object.keys(request.costs ?? {}).map((meter) => [meter, 0]));
      if (permit?.token) await this.cluster.call('Release', { token: permit.token, outcome: 'NOT_STARTED', actualCost: 0, actualCosts }, { retryForMs: 0 });
      return permit !== undefined;
    });
  }

  private async inTurn(look: () => Promise<boolean>): Promise<boolean> {
    const stale = now() + STALE_MS;
    if (++this.looks > MAX_LOOKS) await new Promise<void>((resolve) => this.turns.push(resolve));
    try {
      return now() <= stale && (await look());
    } catch {
      return false; // any permit expires by itself
    } finally {
      this.looks--;
      this.turns.shift()?.();
    }
  }
}
