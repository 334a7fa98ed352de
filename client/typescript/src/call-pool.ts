import { AdmitError, LeaseLost, RpcError, ShedError } from './errors';
import type { Keeper } from './keeper';
import type { Lease, Outcome } from './lease';
import { outcomeOf } from './outcome';
import { sleep } from './time';
import type { Acquirer } from './wait/acquirer';

/**
 * How long the worker keeps the jobs of a call that got a 429. It prevents a busy loop if the 429 pauses nothing, and is well below
 * a second, the shortest usual pause.
 */
const THROTTLED_HOLD_MS = 250;

const givenBack = (): Outcome => ({ outcome: 'NOT_STARTED', keepAttempt: true });

/**
 * Pairs a batch of jobs with a permit from a second pool, which limits provider calls. The worker never holds one while it waits
 * for the other. If it held a job, the job would miss another worker's next call. If idle workers held permits, they would all
 * use them at once, long after the grants, and exceed the provider's limit.
 *
 * So an idle worker long-polls for one job. If it is refused a permit, it releases the job and waits for the permit. It then
 * fills the batch with a poll that does not wait, and refunds the permit if no job is left.
 */
export class CallPool {
  /** The category of jobs that are probably waiting. While it is set, the worker gets a permit before it claims jobs. */
  backlog?: string;

  constructor(
    private readonly keeper: Keeper,
    private readonly acquirer: Acquirer,
    private readonly request: { pool: string; tenant: string; workerId: string; ttlMs?: number; signal: AbortSignal },
  ) {}

  /** Asks for a permit without waiting. If there is none, it releases the jobs. */
  async tryFor(jobs: Lease[], category: string): Promise<Lease | undefined> {
    try {
      return await this.acquirer.acquire({ ...this.request, category, maxWaitMs: 0 });
    } catch (error) {
      this.backlog = category; // also after an error, so that the retries do not claim jobs
      await this.giveBack(jobs);
      if (!(error instanceof ShedError)) this.check(error);
      return undefined;
    }
  }

  /** Waits for a permit in the `backlog` category. Returns undefined after a transient error, or when the worker stops. */
  async waitForBacklog(): Promise<Lease | undefined> {
    try {
      return await this.acquirer.acquire({ ...this.request, category: this.backlog });
    } catch (error) {
      this.check(error);
      return undefined;
    }
  }

  /** Throws an error that no retry can fix, and reports any other. It does neither once the worker is stopping. */
  private check(error: unknown): void {
    if (this.request.signal.aborted) return;
    const message = `getting a permit of the call pool "${this.request.pool}" failed`;
    const passing = error instanceof RpcError ? error.transient || error.code === 'INTERNAL' : error instanceof ShedError || error instanceof LeaseLost;
    if (!passing) throw new AdmitError(`${message}: ${error instanceof Error ? error.message : error}`, { cause: error });
    this.keeper.report(message, error);
  }

  /**
   * Releases jobs whose handler never started, and refunds their call. This never costs an attempt, whereas a
   * handler's NotStarted is free only three times.
   */
  async giveBack(jobs: Lease[], call?: Lease): Promise<void> {
    await Promise.all(jobs.map((job) => this.keeper.release(job, givenBack())));
    if (call) await this.keeper.release(call, { outcome: 'NOT_STARTED' });
  }

  /**
   * Holds the call's permit while the handler runs, and releases it before the jobs. A 429 pauses the call pool, and the jobs return
   * without a delay of their own. An urgent worker is then already waiting in the call pool when the pause ends or an operator lifts
   * it, and so goes before the lower lanes.
   */
  async hold(call: Lease, jobs: Lease[], handler: () => Promise<unknown>): Promise<void> {
    let failure: { error: unknown } | undefined;
    await this.keeper.hold([call], async () => {
      await handler().catch((error) => (failure = { error }));
      call.ownOutcome = outcomeOfCall(failure ? outcomeOf(failure.error) : { outcome: 'DONE' });
    }).catch((error) => this.keeper.report(`a permit of the call pool "${this.request.pool}" was lost`, error));
    if (!failure) return;
    if (outcomeOf(failure.error).outcome === 'THROTTLED') {
      await sleep(THROTTLED_HOLD_MS, this.request.signal);
      for (const job of jobs) job.ownOutcome ??= givenBack();
    }
    throw failure.error;
  }
}

/** Returns the outcome for the call pool's permit. It is never NOT_STARTED, a refund, because the handler has started. */
function outcomeOfCall(whole: Outcome): Outcome {
  return whole.outcome === 'THROTTLED' ? whole : { outcome: whole.outcome === 'DONE' ? 'DONE' : 'FAILED' };
}
