import { offAbort, onAbort } from './abort';
import { type Batch, type Claim, leasesOf, processName, receiveClaims, reportFailure } from './claim';
import { MAX_BATCH } from './claim-releases';
import { ATTEMPT_MS } from './connection';
import { AdmitError, Drained, type LeaseLost, RpcError } from './errors';
import type { Keeper } from './keeper';
import { GRACE_MS, type Lease } from './lease';
import { Hung } from './outcome';
import { now, sleep } from './time';
import { CALL_MS } from './wait/long-wait';
import type { WorkSettings } from './work-options';

const POLL_PAUSE_MS = 200;
/** Longer, because a node writes each rejected credential to its audit log. */
const REJECTED_PAUSE_MS = 1000;
/** When a worker stops because too many handlers are hung, how long the others run before their signals abort. */
const HUNG_DRAIN_MS = 10_000;
/** How long background releases may delay the end of a worker. */
const AWAIT_RELEASES_MS = 30_000;
/** The worker stops once this many times its concurrency in handlers are hung. */
const HUNG_PER_SLOT = 10;

export class Worker {
  readonly done: Promise<void>;
  private readonly stopping = new AbortController();
  private readonly workerId: string;
  private readonly held = new Set<Lease>();
  /** Abandoned handlers that still run. */
  private readonly hung = new Set<Batch>();
  /** The batches that are not released yet, hung or not. */
  private readonly handling = new Map<Batch, Promise<void>>();
  private failure?: AdmitError;
  /** Whether a poll has succeeded. */
  private authenticated = false;
  /** The poll that has had no response. Repeating it recovers the claims that it may have made. */
  private unanswered?: { maxItems: number; requestId: string };
  private onRelease = () => {};
  readonly stop = () => {
    this.stopping.abort();
    this.onRelease();
  };

  constructor(
    private readonly keeper: Keeper,
    private readonly options: WorkSettings & { pool: string },
    private readonly handler: (claims: Claim[], stopping: AbortSignal) => unknown,
  ) {
    this.workerId = options.workerId || processName();
    if (options.signal?.aborted) this.stop();
    onAbort(options.signal, this.stop);
    this.done = this.poll().finally(() => this.drain());
  }

  private released(): Promise<void> {
    return new Promise((resolve) => (this.onRelease = resolve));
  }

  private async poll(): Promise<void> {
    const { signal } = this.stopping;
    const { concurrency, batchSize } = this.options;
    while (!signal.aborted) {
      const free = concurrency - this.held.size;
      if (free < (batchSize ?? 1)) {
        await this.released();
        continue;
      }
      const started = now();
      const batches = await this.claim(batchSize ?? Math.min(free, MAX_BATCH)).catch(async (error) => {
        // A node may not have the new token yet.
        const rejected = this.authenticated && error instanceof RpcError && error.code === 'UNAUTHENTICATED';
        if (!rejected && !(error instanceof RpcError && (error.transient || error.code === 'INTERNAL'))) throw error;
        this.keeper.report(`claiming work from pool "${this.options.pool}" failed`, error);
        if (rejected) await sleep(REJECTED_PAUSE_MS, signal);
        return [];
      });
      for (const batch of batches) this.start(batch);
      if (batches.length === 0 && now() - started < CALL_MS / 2) await sleep(POLL_PAUSE_MS, signal);
    }
    if (this.failure) throw this.failure;
  }

  private async claim(maxItems: number): Promise<Batch[]> {
    const { cluster } = this.keeper;
    const { signal } = this.stopping;
    this.unanswered ??= { maxItems, requestId: cluster.retryId(Infinity) };
    const request = { ...this.options, workerId: this.workerId, ...this.unanswered };
    const [{ claims, shedding }, sent] = await cluster.call('NextDue', request, { waitMs: CALL_MS, signal }).catch((error) => {
      if (!signal.aborted) throw error;
      // The cancelled poll may have claimed jobs. Repeating it with the same request ID returns them.
      return cluster.call('NextDue', request, { retryForMs: ATTEMPT_MS });
    });
    this.unanswered = undefined;
    this.authenticated = true;
    return await receiveClaims(this.keeper, claims, shedding, sent);
  }

  /** Starts the handler with the claims that are still usable, and releases the others. */
  private start(claims: Batch): void {
    const usable = new Set(this.stopping.signal.aborted ? [] : claims.filter(({ lease }) => lease.usable));
    const unusable = claims.filter((member) => !usable.has(member));
    const batch = [...usable];
    if (unusable.length > 0) this.handling.set(unusable, this.handle(unusable, false));
    if (batch.length > 0) this.handling.set(batch, this.handle(batch, true));
  }

  /** Runs the handler for a batch if it is usable, and releases it. */
  private async handle(batch: Batch, usable: boolean): Promise<void> {
    const leases = leasesOf(batch);
    leases.forEach((lease) => this.held.add(lease));
    try {
      if (!usable) {
        await Promise.all(leases.map((lease) => this.keeper.release(lease, { outcome: 'NOT_STARTED' })));
      } else {
        await this.keeper.hold(leases, () => new Promise((resolve, reject) => void this.invoke(batch, reject).then(resolve, reject)));
      }
    } catch (error) {
      reportFailure(this.keeper, batch[0].claim, error, batch.length);
    } finally {
      this.handling.delete(batch);
      this.vacate(batch);
    }
  }

  private vacate(batch: Batch): void {
    batch.forEach(({ lease }) => this.held.delete(lease));
    this.onRelease();
  }

  /** Calls the handler, and abandons it if it is hung. Its claims are renewed until it returns, or until `giveUp`. */
  private async invoke(batch: Batch, giveUp: (error: Hung) => void): Promise<unknown> {
    let timer: NodeJS.Timeout | undefined;
    const onGrace = (cause: LeaseLost) => {
      if (this.hung.has(batch)) return;
      clearTimeout(timer);
      // A handler is not hung while any of its jobs may run on, since those can be other tenants'.
      timer = setTimeout(() => (batch.every(({ lease }) => lease.stopped) ? this.abandon(batch, cause, giveUp) : onGrace(cause)), GRACE_MS);
    };
    batch.forEach(({ lease }) => (lease.onGrace = onGrace));
    try {
      return await this.handler(batch.map(({ claim }) => claim), this.stopping.signal);
    } finally {
      batch.forEach(({ lease }) => (lease.onGrace = undefined));
      clearTimeout(timer);
      this.hung.delete(batch);
    }
  }

  private abandon(batch: Batch, cause: LeaseLost, giveUp: (error: Hung) => void): void {
    const { key, attempt } = batch[0].claim;
    this.keeper.report(`attempt ${attempt} of "${key}" still runs after a request to stop (${cause.reason})`, cause);
    const { pool, concurrency, retryHung } = this.options;
    if (this.hung.add(batch).size >= HUNG_PER_SLOT * concurrency) {
      this.failure ??= new AdmitError(`the worker of pool "${pool}" stopped: too many handlers are hung (${this.hung.size}); ` +
        "restart the process, and pass the claim's signal to the handler's calls");
      this.stop();
    }
    if (retryHung) giveUp(new Hung()); // the batch stays held until its release, so a drain waits for it
    else this.vacate(batch);
  }

  private async drain(): Promise<void> {
    const { signal, drainTimeoutMs } = this.options;
    offAbort(signal, this.stop);
    this.stop();
    const interrupt = () => this.held.forEach((lease) => lease.stop(new Drained('the worker is stopping')));
    const leave = () => {
      this.held.clear();
      this.onRelease();
    };
    const timers = drainTimeoutMs === undefined ? [] : [setTimeout(interrupt, drainTimeoutMs)];
    if (this.failure) timers.push(setTimeout(interrupt, HUNG_DRAIN_MS), setTimeout(leave, HUNG_DRAIN_MS + GRACE_MS));
    while (this.held.size > 0) await this.released();
    timers.forEach(clearTimeout);
    this.handling.forEach((released, batch) => this.keeper.abandon(leasesOf(batch), released));
    await this.awaitReleases();
  }

  /** Waits for the client's background releases. If the process exits first, their jobs run again. */
  private async awaitReleases(): Promise<void> {
    const deadline = now() + AWAIT_RELEASES_MS;
    while (this.keeper.retries.pending) {
      if (now() >= deadline) return this.keeper.report(`the worker of pool "${this.options.pool}" stops with releases unsent; jobs may run again`);
      await sleep(POLL_PAUSE_MS);
    }
  }
}
