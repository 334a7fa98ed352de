import { offAbort, onAbort } from '../abort';
import type { TakeOptions } from '../acquire';
import { closedError, type Cluster, type Patience } from '../cluster';
import { NO_ROOM } from '../connection';
import { LeaseLost, RpcError, ShedError } from '../errors';
import type { AcquireRequest, AcquireResponse } from '../generated';
import type { Keeper } from '../keeper';
import { Lease } from '../lease';
import { now } from '../time';
import type { Key, Limiter, Ticket } from './limiter';
import { LongWait } from './long-wait';
import type { Orphans } from './orphans';

/** The longest backoff. For this long, an attempt that fails after waiting in the queue also restarts the retry period. */
const ROUND_MS = 60_000;
// Limits the retries after a permit arrives already expired. Each costs bucket tokens, and a TTL below the latency would never
// succeed.
const MAX_EXPIRED_IN_TRANSIT = 3;
/** Delay per polling request, which limits the total poll rate of the requests that are queued in the client. */
const [MIN_POLL_SPACING_MS, MAX_POLL_SPACING_MS] = [10, 100];
/** After NO_ROOM, a request pauses this long before it retries. After this many pauses, it queues again in Cluster.places. */
const [NO_ROOM_PAUSE_MS, MAX_NO_ROOM_PAUSES] = [500, 20];
/**
 * After this many NO_ROOM pauses, a request checks whether it was granted. By the first check, a broken session has been replaced
 * if possible. There is a second because the first can come before the grant.
 */
const LOOK_AFTER_PAUSES = [4, 8];

export type Options = Partial<AcquireRequest> & TakeOptions;

/** State shared by all of a client's permit requests. */
export interface Shared {
  readonly keeper: Keeper;
  readonly orphans: Orphans;
  readonly closing: AbortSignal;
  /** Limits the concurrent calls of requests that are still queued in the client. */
  readonly polls: Limiter;
  /** The cluster's warnings that were shown. Each is shown once. */
  readonly warnings: Set<string>;
  /** The requests that are between two polls. */
  polling: number;
  /** The requests that have not ended. */
  running: number;
}

const keyOf = ({ pool, category = '', tenant, lockKey = '', rateOnly, keys }: Options): Key =>
  ({ group: `${pool} ${category}`, tenant, limits: `${rateOnly ? 'rate' : 'slot'} ${lockKey} ${keys ? JSON.stringify(keys) : ''}` });

/** Copies the options without the wait and the signal, because each call sets its own part of the wait. */
// eslint-disable-next-line @typescript-eslint/no-unused-vars
const withoutWait = ({ maxWaitMs, signal, ...request }: Options): Options => request;

/** Runs one permit request, which can take several Acquire calls. client/DESIGN.md describes its states. */
export class Acquisition {
  private readonly cluster: Cluster;
  private readonly request: Options;
  private readonly signal?: AbortSignal;
  private readonly wait: LongWait;
  private readonly tokensOnly: boolean;
  /** Unset if the request does not wait. */
  private ticket?: Ticket;
  private turnToPoll?: Ticket;
  /** When the request began to queue in the client. */
  private heldSince?: number;
  /** Whether the cluster may have queued or granted the request. */
  private undecided = false;
  private noRoomPauses = 0;
  /** Whether the cluster has a grant for the request, which the next call fetches without waiting. */
  private granted = false;
  private resume?: () => void;
  private readonly wake = () => this.resume?.();

  constructor(private readonly shared: Shared, options: Options, private readonly patience: Patience) {
    const { maxWaitMs = Infinity, signal } = options;
    const request = signal || 'maxWaitMs' in options ? withoutWait(options) : options; // a copy is slow
    this.cluster = shared.keeper.cluster;
    this.request = request;
    this.signal = signal;
    this.wait = new LongWait(now() + maxWaitMs);
    this.tokensOnly = !!request.rateOnly && !request.settle;
  }

  async run(): Promise<Lease> {
    if (this.wait.leftMs > 0) this.ticket = this.cluster.places.enter(keyOf(this.request), this.wake);
    this.shared.running++;
    let search: Promise<void> | undefined;
    try {
      return await this.decide();
    } catch (error) {
      if (!this.undecided || this.tokensOnly) throw error;
      if (this.cancelled) search = this.shared.orphans.search(this.request);
      else if (error instanceof RpcError && error.transient && error.reason !== 'OVERLOADED') this.shared.orphans.searchLater(this.request);
      throw error;
    } finally {
      this.endPoll();
      if (this.ticket) this.cluster.places.leave(this.ticket);
      if (search) await search;
      this.shared.running--;
    }
  }

  private get cancelled(): boolean {
    return this.signal?.aborted || this.shared.closing.aborted;
  }

  private async decide(): Promise<Lease> {
    const { wait, request } = this;
    // A sidecar grants a request with an ID locally only if it does not wait, so try that first.
    for (let local = this.tokensOnly && this.cluster.viaSidecar, expired = 0; ; local = false) {
      while (!this.cancelled && !this.mayAsk()) await this.pause(wait.leftMs || Infinity);
      this.signal?.throwIfAborted();
      if (this.cancelled) throw closedError();
      const waits = !local && !this.granted && !!this.ticket?.placed && wait.leftMs > 0;
      request.requestId ??= this.cluster.retryId(Math.min(wait.leftMs, ROUND_MS));
      const reply = await this.ask(waits);
      if (!reply) continue;
      const [{ decision, shedding, limits, warning }, sent] = reply;
      if (warning && !this.shared.warnings.has(warning)) {
        this.shared.warnings.add(warning);
        process.emitWarning(warning, 'AdmitWarning');
      }
      if (decision?.permit) {
        const lease = new Lease(decision.permit, sent, shedding, limits);
        lease.spent = this.tokensOnly || decision.permit.state === 'SPENT';
        if (lease.spent) return lease;
        await this.shared.keeper.confirm([lease], this.patience.withinMs);
        if (decision.permit.state === 'LIVE' && lease.usable) return lease;
        if (++expired > MAX_EXPIRED_IN_TRANSIT) throw new LeaseLost();
        [request.requestId, this.undecided] = [undefined, false];
        continue;
      }
      const shed = decision?.shed;
      const meaning = waits ? wait.classify(shed ?? {}, now() - sent) : 'refused';
      if (meaning === 'continues') continue;
      this.undecided = false;
      const delayMs = shed?.retryAfterMs ?? shed?.pollAfterMs;
      // A denial without retryAfterMs is waiting for a release, which can come at any time. After a sidecar's local denial, the
      // request may still queue in the cluster.
      const tooLate = wait.leftMs <= (local ? 0 : (shed?.retryAfterMs ?? 0));
      if (delayMs === undefined || meaning === 'ended' || tooLate) throw new ShedError(shed ?? {}, shedding);
      // Back off. In client/DESIGN.md this is the state Refused if the request may wait in the cluster, and Polling if it may not.
      if (waits && shed?.reason === 'QUEUE_FULL') await this.cluster.places.whileRefused(this.ticket!, this.backOff(delayMs));
      else if (waits) await this.backOff(delayMs);
      else if (!this.ticket!.placed) await this.betweenPolls(delayMs, now() - sent);
    }
  }

  /**
   * Whether the request may call the cluster now. Of the requests that are queued in the client (see Cluster.places), only the
   * oldest of each key polls, because the limit that blocks other keys may not block it. Every request asks once more at its
   * deadline.
   */
  private mayAsk(): boolean {
    const { ticket } = this;
    if (!ticket || ticket.placed) return true;
    this.heldSince ??= now();
    const timeUp = this.wait.leftMs === 0;
    // Without a session or a time limit, even the call at the deadline waits for a turn in `polls`: thousands of unary calls at
    // once would delay releases.
    if (timeUp && (this.cluster.hasSessions || this.patience.withinMs !== undefined)) return true;
    return (timeUp || ticket.first) && (this.turnToPoll ??= this.shared.polls.enter(ticket.key, this.wake)).placed;
  }

  private endPoll(): void {
    if (this.turnToPoll) this.shared.polls.leave(this.turnToPoll);
    this.turnToPoll = undefined;
  }

  /** Makes one call, with retries. If NO_ROOM prevents it, pauses and returns undefined. */
  private async ask(waits: boolean): Promise<[AcquireResponse, sent: number] | undefined> {
    const { patience: { withinMs, backOff }, signal, heldSince } = this;
    const [wait, waitMs] = waits ? [this.wait, Math.min(this.wait.leftMs, ROUND_MS)] : [];
    if (waits) this.endPoll();
    this.undecided = true;
    try {
      const reply = await this.cluster.call('Acquire', this.request, { wait, waitMs, heldSince, withinMs, backOff, signal });
      [this.noRoomPauses, this.granted] = [0, false];
      this.endPoll();
      return reply;
    } catch (error) {
      if (error !== NO_ROOM) throw error;
    }
    this.heldSince ??= now();
    await this.pause(Math.min(NO_ROOM_PAUSE_MS, this.wait.leftMs));
    const givesUpPlace = ++this.noRoomPauses >= MAX_NO_ROOM_PAUSES;
    // The response with this request's grant may be lost, and the calls that fill the limit may be waiting for that slot.
    if (!this.cancelled && (LOOK_AFTER_PAUSES.includes(this.noRoomPauses) || givesUpPlace)) this.granted = await this.shared.orphans.wasGranted(this.request);
    if (givesUpPlace && !this.granted) { // sessions do not work, so queue again under the lower limit for unary calls
      this.cluster.places.leave(this.ticket!);
      this.ticket = this.cluster.places.enter(this.ticket!.key, this.wake);
    }
  }

  /** Sleeps between two polls. Slow polls are spaced further apart, or they would use all of a CPU-starved client's time. */
  private async betweenPolls(delayMs: number, tookMs: number): Promise<void> {
    const spacingMs = Math.min(Math.max(tookMs, MIN_POLL_SPACING_MS), MAX_POLL_SPACING_MS);
    await this.backOff(Math.max(delayMs, ++this.shared.polling * spacingMs));
    this.shared.polling--;
  }

  private backOff(delayMs: number): Promise<void> {
    return this.pause(Math.min(delayMs * (1 + Math.random() / 10), this.wait.leftMs + 1, ROUND_MS));
  }

  /** Sleeps, and ends early if one of the request's tickets changes or the request is cancelled. */
  private async pause(ms: number): Promise<void> {
    if (this.cancelled) return;
    const signals = [this.signal, this.shared.closing];
    const timer = ms === Infinity ? undefined : setTimeout(this.wake, Math.min(ms, ROUND_MS));
    for (const signal of signals) onAbort(signal, this.wake);
    await new Promise<void>((resolve) => (this.resume = resolve));
    for (const signal of signals) offAbort(signal, this.wake);
    clearTimeout(timer);
  }
}
