// Tells an admit that is down from one that is busy, or that a busy process cannot hear.
import type { Cluster } from '../cluster';
import { ATTEMPT_MS } from '../connection';
import { RpcError } from '../errors';
import { now, sleep } from '../time';

const TICKS = 5;
const MAX_TICK_MS = 50;
/** Timers are this late in an idle process too. */
const JITTER_MS = 5;
/**
 * A late tick means that the event loop was blocked, so it counts as this part of a tick. Connecting takes several
 * turns of the loop, and each may be late. It is not zero, so that a process that is always busy notices an outage.
 */
const LATE_WEIGHT = 0.2;

/** admit has been silent for the timeout. */
export class Silence extends RpcError {
  constructor(ms: number, lastError?: RpcError) {
    super(lastError?.code ?? 'DEADLINE_EXCEEDED', `no response for ${ms} ms`);
    if (lastError) this.message = lastError.message;
  }
}

/** A request without a decision. Its durations count only time in which the process could listen. */
interface Pending {
  readonly began: number;
  readonly waitEnds: number;
  readonly giveUp: (error: RpcError) => void;
  silentMs: number;
  /** The time since its wait ended. */
  overdueMs: number;
  /** The failure that it backs off from at the moment. */
  backingOff?: RpcError;
  lastError?: RpcError;
}

type Ask<T> = (backOff: (error: RpcError, delayMs: number) => Promise<void>) => Promise<T>;

const overloaded = (error?: RpcError) => error?.reason === 'OVERLOADED';

/** Watches requests with one timer, which runs only while there are any. */
export class SilenceWatch {
  private readonly pending = new Set<Pending>();
  private readonly tickMs: number;
  /** How long a request waits for a busy admit. */
  private readonly busyMs: number;
  private timer?: NodeJS.Timeout;
  private last = { at: 0, signsOfLife: 0 };

  constructor(private readonly cluster: Pick<Cluster, 'signsOfLife' | 'retryForMs'>, private readonly timeoutMs: number) {
    this.tickMs = Math.min(Math.ceil(timeoutMs / TICKS), MAX_TICK_MS);
    this.busyMs = Math.max(cluster.retryForMs, ATTEMPT_MS, timeoutMs);
  }

  /**
   * Settles as `ask` does, unless it rejects first: with Silence, or with another transient error if admit stays busy.
   * The caller must then abort `signal`.
   */
  async run<T>(waitMs: number, signal: AbortSignal, ask: Ask<T>): Promise<T> {
    let giveUp!: Pending['giveUp'];
    const givenUp = new Promise<never>((_, reject) => (giveUp = reject));
    const began = now();
    const request: Pending = { began, waitEnds: began + waitMs, giveUp, silentMs: 0, overdueMs: 0 };
    this.pending.add(request);
    if (!this.timer) this.schedule();
    try {
      return await Promise.race([givenUp, ask((error, delayMs) => this.backOff(request, error, delayMs, signal))]);
    } finally {
      this.pending.delete(request);
    }
  }

  private async backOff(request: Pending, error: RpcError, delayMs: number, signal: AbortSignal): Promise<void> {
    if (overloaded(error) && request.overdueMs + delayMs > this.cluster.retryForMs) throw error;
    request.backingOff = request.lastError = error;
    await sleep(delayMs, signal);
    request.backingOff = undefined;
  }

  private schedule(): void {
    this.last = { at: now(), signsOfLife: this.cluster.signsOfLife };
    this.timer = setTimeout(() => this.tick(), this.tickMs).unref();
  }

  private tick(): void {
    const [at, { tickMs }] = [now(), this];
    const elapsed = at - this.last.at;
    const listenedMs = elapsed > tickMs + Math.max(tickMs / 2, JITTER_MS) ? tickMs * LATE_WEIGHT : elapsed;
    const alive = this.last.signsOfLife !== this.cluster.signsOfLife;
    // A request may be queued in a quiet admit until its wait ends, but not while calls fail.
    const failing = [...this.pending].some(({ backingOff }) => backingOff && !overloaded(backingOff));
    for (const request of this.pending) {
      const since = (start: number) => Math.min(Math.max(at - start, 0), listenedMs);
      request.overdueMs += since(request.waitEnds);
      if (alive || overloaded(request.backingOff)) request.silentMs = 0;
      else request.silentMs += since(failing ? request.began : request.waitEnds);
      if (request.silentMs >= this.timeoutMs) request.giveUp(new Silence(this.timeoutMs, request.lastError));
      else if (request.overdueMs >= this.busyMs) request.giveUp(request.lastError ?? new RpcError('DEADLINE_EXCEEDED', `no decision in ${this.busyMs} ms`));
    }
    this.timer = undefined;
    if (this.pending.size > 0) this.schedule();
  }
}
