import { offAbort, onAbort } from './abort';
import { CallPool } from './call-pool';
import { type Batch, type Claim, leasesOf, processName, receiveClaims, reportFailure } from './claim';
import { MAX_BATCH } from './claim-releases';
import { ATTEMPT_MS } from './connection';
import { AdmitError, Drained, type LeaseLost, RpcError } from './errors';
import type { Keeper } from './keeper';
import { GRACE_MS, type Lease } from './lease';
import { Hung } from './outcome';
import { now, sleep } from './time';
import type { Acquirer } from './wait/acquirer';
import { CALL_MS } from './wait/long-wait';
import type { WorkSettings } from './work-options';

const POLL_PAUSE_MS = 200;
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
  private readonly callPool?: CallPool;
  private readonly held = new Set<Lease>();
  /** Abandoned handlers that still run. */
  private readonly hung = new Set<Batch>();
  /** The batches that are not released yet, hung or not. */
  private readonly handling = new Map<Batch, Promise<void>>();
  private failure?: AdmitError;
  /** The poll that has had no response. Repeating it recovers the claims that it may have made. */
  private unanswered?: { maxItems: number; requestId: string };
  private onRelease = () => {};
  readonly stop = () => {
    this.stopping.abort();
    this.onRelease();
  };

  constructor(
    private readonly keeper: Keeper,
    acquirer: Acquirer,
    private readonly options: WorkSettings & { pool: string },
    private readonly handler: (claims: Claim[], stopping: AbortSignal) => unknown,
  ) {
    this.workerId = options.workerId || processName();
    if (options.callPool !== undefined) {
      const { callPool: pool, tenant = options.pool, ttlMs } = options; // by default, a pool's workers are one tenant of the call pool
      this.callPool = new CallPool(keeper, acquirer, { pool, tenant, ttlMs, workerId: this.workerId, signal: this.stopping.signal });
    }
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
      if (this.callPool) {
        await this.fillCall(this.callPool, batchSize!);
        continue;
      }
      for (const batch of await this.longPoll(batchSize ?? Math.min(free, MAX_BATCH))) this.handling.set(batch, this.handle(batch));
    }
    if (this.failure) throw this.failure;
  }

  /** Gets both a call pool permit and a batch of jobs and starts the handler, or keeps neither. */
  private async fillCall(pool: CallPool, size: number): Promise<void> {
    const waits = pool.backlog !== undefined;
    const batch = waits ? [] : (await this.longPoll(1)).flat();
    if (!waits && batch.length === 0) return;
    const call = await (waits ? pool.waitForBacklog() : pool.tryFor(leasesOf(batch), batch[0].claim.category));
    if (!call) return waits ? sleep(POLL_PAUSE_MS, this.stopping.signal) : undefined;
    try {
      if (batch.length < size) batch.push(...(await this.tryClaim(size - batch.length, 0)).flat());
    } catch (error) {
      await pool.giveBack(leasesOf(batch), call);
      throw error;
    }
    // After a full batch, more jobs are probably waiting, so the next round acquires the permit first.
    pool.backlog = batch.length === size ? batch[0].claim.category : undefined;
    const usable = call.usable && batch.every(({ lease }) => lease.usable);
    if (batch.length === 0 || this.stopping.signal.aborted || !usable) return pool.giveBack(leasesOf(batch), call);
    this.handling.set(batch, this.handle(batch, call));
  }

  private async longPoll(maxItems: number): Promise<Batch[]> {
    const started = now();
    const batches = await this.tryClaim(maxItems, CALL_MS);
    if (batches.length === 0 && now() - started < CALL_MS / 2) await sleep(POLL_PAUSE_MS, this.stopping.signal);
    return batches;
  }

  /** Claims jobs. After a transient error, it reports the error and returns no claims. */
  private tryClaim(maxItems: number, waitMs: number): Promise<Batch[]> {
    return this.claim(maxItems, waitMs).catch((error) => {
      if (!(error instanceof RpcError && (error.transient || error.code === 'INTERNAL'))) throw error;
      this.keeper.report(`claiming work from pool "${this.options.pool}" failed`, error);
      return [];
    });
  }

  private async claim(maxItems: number, waitMs: number): Promise<Batch[]> {
    const { cluster } = this.keeper;
    const { signal } = this.stopping;
    this.unanswered ??= { maxItems, requestId: cluster.retryId(Infinity) };
    const request = { ...this.options, batch: this.options.batch && !this.callPool, workerId: this.workerId, ...this.unanswered };
    const [{ claims, shedding }, sent] = await cluster.call('NextDue', request, { waitMs, signal }).catch((error) => {
      if (!signal.aborted) throw error;
      // The cancelled poll may have claimed jobs. Repeating it with the same request ID returns them.
      return cluster.call('NextDue', request, { retryForMs: ATTEMPT_MS });
    });
    this.unanswered = undefined;
    return await receiveClaims(this.keeper, claims, shedding, sent);
  }

  /** Runs the handler for a batch and releases it. `call` is the batch's permit from the call pool, if any. */
  private async handle(batch: Batch, call?: Lease): Promise<void> {
    const { signal } = this.stopping;
    const leases = leasesOf(batch);
    leases.forEach((lease) => this.held.add(lease));
    try {
      if (call) {
        const work = (giveUp: (error: Hung) => void) => this.callPool!.hold(call, leases, () => this.invoke(batch, giveUp));
        await this.keeper.hold(leases, () => new Promise((resolve, reject) => void work(reject).then(resolve, reject)));
      } else if (signal.aborted || !leases.every((lease) => lease.usable)) {
        await Promise.all(leases.map((lease) => this.keeper.release(lease, { outcome: 'NOT_STARTED' })));
      } else {
        await this.keeper.hold(leases, () => new Promise((resolve, reject) => void this.invoke(batch, reject).then(resolve, reject)));
      }
    } catch (error) {
      reportFailure(this.keeper, batch[0].claim, error);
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
      timer ??= setTimeout(() => this.abandon(batch, cause, giveUp), GRACE_MS);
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
