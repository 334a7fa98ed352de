import { AddressCheck } from './address-check';
import { AddressProbe } from './address-probe';
import { PROBE_TIMEOUT_MS } from './channel';
import { stubs } from './codec';
import { ATTEMPT_MS, Connection, MAX_UNARY_WAITS } from './connection';
import type { Credentials } from './credentials';
import { AdmitError, RpcError } from './errors';
import type { Methods } from './generated';
import { HealthChecker } from './health';
import { isSessionMethod } from './session/message';
import { now, sleep, timeOrderedId } from './time';
import { Limiter } from './wait/limiter';
import type { CallWait, LongWait } from './wait/long-wait';

const MAX_DISCOVERED = 8;
/** The most waiting calls that a client has open at once, depending on whether sessions work. */
const PLACES = { yes: 4096, no: MAX_UNARY_WAITS, unknown: 32 };
/** Failures further apart than this belong to different outages. */
const OUTAGE_GAP_MS = 2 * ATTEMPT_MS;

/** Sent even if the addresses span two clusters, so that running work may finish. */
const ALWAYS_SENT = new Set<keyof Methods>(['Renew', 'Release', 'BatchRelease']);

export type Input<T> = { [K in keyof T]?: T[K] extends (infer E)[] ? Partial<E>[] : T[K] };

/** Extra time for the cluster to remember a request ID, since an attempt can still be in transit when the client gives up. */
const RETRY_MARGIN_MS = 15_000;
/** The longest that the cluster remembers a request ID. */
const LONGEST_RETRY_MS = 600_000;

/** A timeout that fires this late means that the event loop was blocked, and says nothing about the node. */
const STALL_MS = 20;

export const closedError = () => new AdmitError('the client is closed');

/**
 * Whether a sidecar decided the request locally. It can do that while the cluster is down, so the response does not show that the
 * cluster is up.
 */
const decidedLocally = (response: unknown) => ['SHARE', 'FALLBACK'].includes((response as { source: string }).source);

/** How long a caller is willing to go without a response. */
export interface Patience {
  /** How much longer than its wait a whole call may take. Retries also end this long after the first failure. */
  withinMs?: number;
  /** Sleeps before a retry. With it, retries go on until it throws or the signal aborts. */
  backOff?(error: RpcError, delayMs: number): Promise<void>;
}

interface CallOptions extends Patience {
  /** The request's max_wait. A retry sends what is left of it. */
  waitMs?: number;
  /**
   * Sets each attempt's wait, instead of waitMs. waitMs then only limits for how long an attempt that fails after waiting in the
   * queue restarts the retry period.
   */
  wait?: LongWait;
  /** When the request began to queue in the client. An outage since then counts against its retry period. */
  heldSince?: number;
  attemptMs?: number;
  retryForMs?: number;
  /** With false, an attempt is retried only if it is known to have had no effect. */
  repeatable?: boolean;
  signal?: AbortSignal;
}

/** Sends calls to the leader if it is known, and retries them on other nodes. */
export class Cluster {
  private readonly nodes: Connection[];
  private current: Connection;
  private readonly health: HealthChecker;
  private readonly addressCheck?: AddressCheck;
  /** The current run of failures, across all calls. A successful `call` clears it. */
  private outage?: { since: number; until: number; error: RpcError };
  private waitsEnded = false;
  closed = false;
  /** Counts the responses that prove that admit is up: the cluster's decisions, renewals, releases and the errors in provesLife. */
  signsOfLife = 0;
  /** Limits how many requests wait in the cluster at once. The others queue in the client. */
  readonly places = new Limiter(() => PLACES[this.useSessions ? this.current.sessions.support : 'no']);

  constructor(
    private readonly addresses: string[],
    private readonly credentials: Credentials,
    readonly retryForMs: number,
    private readonly useSessions: boolean,
  ) {
    this.nodes = addresses.map((address) => this.connect(address));
    this.current = this.nodes[0];
    const move = (from: Connection, to: Connection) => {
      if (this.current === from) this.use(to);
    };
    this.health = new HealthChecker(this.nodes, retryForMs > 0 ? move : undefined);
    if (addresses.length > 1) this.addressCheck = new AddressCheck(addresses.map((address) => new AddressProbe(address, credentials)));
  }

  /**
   * Returns a request ID whose prefix tells the cluster for how long this client may retry. The cluster may forget the ID once
   * its permits or those retries have ended.
   */
  retryId(waitMs = 0): string {
    const ms = Math.min(waitMs + this.retryForMs + RETRY_MARGIN_MS, LONGEST_RETRY_MS);
    return `admit-retry-${Math.ceil(ms / 1000)}s-${timeOrderedId()}`;
  }

  /** Returns the response and when its attempt was sent. */
  async call<M extends keyof Methods>(
    method: M,
    request: Input<Methods[M]['request']>,
    { waitMs = 0, wait, heldSince, attemptMs = ATTEMPT_MS, retryForMs = this.retryForMs, withinMs = Infinity, repeatable = true, backOff, signal }: CallOptions = {},
  ): Promise<[response: Methods[M]['response'], sent: number]> {
    const stub = stubs[method];
    const shareable = this.useSessions && isSessionMethod(stub);
    const waitUntil = now() + waitMs;
    let deadline = (wait?.until ?? waitUntil) + withinMs;
    let giveUp: number | undefined;
    const addressCheck = ALWAYS_SENT.has(method) ? undefined : this.addressCheck;
    for (let attempt = 0, reloaded = false; ; attempt++) {
      const checking = addressCheck?.prepare(deadline, signal);
      if (checking) {
        this.current.ready(); // connects in the meantime
        await checking;
      }
      signal?.throwIfAborted();
      if (this.closed || (wait && this.waitsEnded)) throw closedError();
      addressCheck?.throwIfConflict();
      if (heldSince !== undefined && !backOff) this.throwIfDownFor(Math.min(retryForMs, withinMs), heldSince);
      const node = this.current;
      const sent = now();
      const { maxWaitMs, totalWaitMs }: CallWait = wait?.nextCall() ?? { maxWaitMs: Math.max(Math.floor(waitUntil - sent), 0) };
      const timeoutMs = Math.min(maxWaitMs + attemptMs, deadline - sent);
      // Object.assign is faster than a spread. V8 also gives `{ ...a, b }` a new shape each time, which slows down its readers.
      const next = { stub, request: maxWaitMs ? Object.assign({ maxWaitMs, totalWaitMs }, request) : request, sent, timeoutMs, signal };
      try {
        const response = await (shareable ? node.sendShared(next) : node.send(next));
        this.outage = undefined;
        if (method === 'BatchRelease' || (isSessionMethod(stub) && !decidedLocally(response))) this.signsOfLife++;
        return [response as Methods[M]['response'], sent];
      } catch (error) {
        if (error instanceof RpcError && provesLife(error, stub)) this.signsOfLife++;
        signal?.throwIfAborted();
        if (wait && this.waitsEnded) throw closedError();
        if (!reloaded && (reloaded = this.credentials.mayFix(error))) continue;
        if (!(error instanceof RpcError && error.transient)) throw error;
        if (attempt === 0 && now() > deadline + STALL_MS) { // the event loop was blocked, and the node may have answered
          deadline = now() + withinMs;
          continue;
        }
        const delay = this.failed(node, error, attempt);
        if (!repeatable && !hadNoEffect(error)) throw error;
        if (backOff) {
          await backOff(error, delay);
          continue;
        }
        // An attempt that waited in the queue restarts the retry period.
        if (giveUp === undefined || now() - sent > attemptMs) giveUp = Math.min(now(), waitUntil) + Math.min(retryForMs, withinMs);
        if (now() + delay > giveUp) throw error;
        await sleep(delay, signal);
      }
    }
  }

  /**
   * Yields a stream's responses until the signal aborts. `request` says where each attempt starts.
   * After the first response, transient failures are retried without a limit.
   */
  async *stream<M extends keyof Methods>(
    method: M,
    request: () => Input<Methods[M]['request']>,
    signal: AbortSignal,
  ): AsyncGenerator<Methods[M]['response'], void, undefined> {
    let giveUp = now() + this.retryForMs;
    for (let attempt = 0, reloaded = false; !signal.aborted; attempt++) {
      await this.addressCheck?.prepare(Infinity, signal);
      if (signal.aborted) return;
      if (this.closed) throw closedError();
      this.addressCheck?.throwIfConflict();
      const node = this.current;
      try {
        for await (const response of node.stream(stubs[method], request(), signal)) {
          [attempt, giveUp, reloaded] = [0, Infinity, false];
          yield response as Methods[M]['response'];
        }
        throw new RpcError('UNAVAILABLE', 'the stream was closed');
      } catch (error) {
        if (signal.aborted) return;
        if (!reloaded && (reloaded = this.credentials.mayFix(error))) continue;
        if (!(error instanceof RpcError && error.transient)) throw error;
        const delay = this.failed(node, error, attempt);
        if (now() + delay > giveUp) throw error;
        await sleep(delay, signal);
      }
    }
  }

  get viaSidecar(): boolean {
    return this.current.address.startsWith('unix:');
  }

  get hasSessions(): boolean {
    return this.current.sessions.support === 'yes';
  }

  /** Ends the calls that have a `wait`. Others still work. */
  endWaits(): void {
    this.waitsEnded = true;
    this.nodes.forEach((node) => node.endWaits());
  }

  close(): void {
    this.closed = true;
    this.health.close();
    this.addressCheck?.close();
    this.nodes.forEach((node) => node.close());
  }

  private connect(address: string): Connection {
    return new Connection(address, this.credentials, (leader) => this.prefer(leader), () => this.places.dispatch());
  }

  /**
   * Throws if calls have been failing for more than `ms` since `since`. Without this, a backlog would fail a few requests at a
   * time, each after its own retries.
   */
  private throwIfDownFor(ms: number, since: number): void {
    const { outage } = this;
    if (outage && outage.until - Math.max(outage.since, since) > ms) throw outage.error;
  }

  /** Chooses the node for the next attempt, and returns the delay before it. */
  private failed(node: Connection, error: RpcError, attempt: number): number {
    const [{ outage }, at] = [this, now()];
    this.outage = { since: outage && at - outage.until < OUTAGE_GAP_MS ? outage.since : at, until: at, error };
    // The call's timeout may be too short for the health checker to notice it.
    if (error.code === 'DEADLINE_EXCEEDED') void node.channels[0].examine(PROBE_TIMEOUT_MS);
    if (error.reason !== 'OVERLOADED') this.avoid(node);
    if (error.metadata.leader_addr) this.prefer(error.metadata.leader_addr);
    return (error.retryAfterMs ?? 0) + Math.random() * Math.min(50 * 2 ** attempt, 1000);
  }

  private avoid(node: Connection): void {
    if (node === this.current) this.use(this.nodes[(this.nodes.indexOf(node) + 1) % this.nodes.length]);
  }

  private prefer(address: string): void {
    if (this.closed || this.viaSidecar) return;
    let node = this.nodes.find((known) => known.address === address);
    if (!node && this.nodes.length < this.addresses.length + MAX_DISCOVERED) {
      node = this.connect(address);
      this.nodes.push(node);
    }
    // The advertised address may be unreachable from here.
    if (node?.ready()) this.use(node);
  }

  private use(node: Connection): void {
    this.current = node;
    this.places.dispatch();
  }
}

/** Whether a call with this transient error changed nothing. grpc-js shows only in its message that a call was never sent. */
function hadNoEffect({ reason, message }: RpcError): boolean {
  return ['NOT_LEADER', 'NO_QUORUM', 'SHUTTING_DOWN', 'OVERLOADED'].includes(reason) || message.startsWith('UNAVAILABLE: No connection established');
}

/**
 * Whether an error shows that admit is up. Errors for invalid requests count, because anyone can flood an application with bad
 * tenants, and then those errors may be all that arrives for a while.
 */
function provesLife({ reason }: RpcError, stub: Parameters<typeof isSessionMethod>[0]): boolean {
  return reason === 'OVERLOADED' || (isSessionMethod(stub) && ['UNKNOWN_TENANT', 'INVALID_FIELD', 'POOL_MOVED'].includes(reason));
}
