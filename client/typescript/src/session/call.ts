import { offAbort, onAbort } from '../abort';
import type { Stub } from '../codec';
import { RpcError } from '../errors';
import { now } from '../time';
import type { EncodedCall } from './message';

/** How long an aborted call waits for the server to confirm that it has ended. */
const ABORT_MS = 250;

/** The rejection of a call that had no effect, and can be sent as a unary call. */
export const NOT_SENT = Symbol('not sent');

export const cancelled = () => new RpcError('CANCELLED', 'Cancelled on client');

export interface CallRequest {
  stub: Stub;
  body: Uint8Array;
  timeoutMs: number;
  signal?: AbortSignal;
}

/** The stream, as its calls see it. */
export interface CallOwner {
  /** Asks the server to end the call. */
  abandon(call: SessionCall): void;
  /** Forgets a call that ended without a response. */
  drop(call: SessionCall): void;
}

/** One call on a stream, with its deadline and its signal. */
export class SessionCall implements EncodedCall {
  readonly response: Promise<unknown>;
  readonly stub: Stub;
  readonly body: Uint8Array;
  readonly started = now();
  readonly deadline: number;
  state: 'unsent' | 'sent' | 'abandoned' | 'ended' = 'unsent';
  private readonly signal?: AbortSignal;
  private timer: NodeJS.Timeout;
  private onResponse!: (response: unknown) => void;
  private onError!: (error: unknown) => void;

  constructor(private readonly owner: CallOwner, readonly id: number, { stub, body, timeoutMs, signal }: CallRequest) {
    this.stub = stub;
    this.body = body;
    this.deadline = this.started + timeoutMs;
    this.signal = signal;
    this.response = new Promise((resolve, reject) => {
      this.onResponse = resolve;
      this.onError = reject;
    });
    this.timer = setTimeout(() => this.expire(), Math.ceil(timeoutMs));
    onAbort(signal, this.abort);
  }

  /**
   * Handles an abort. The caller goes on to repeat the request, to find a grant that raced with the abort.
   * That may be a unary call, which must not overtake this one, so the server gets a moment to respond.
   */
  readonly abort = (): void => {
    if (this.state === 'unsent' || this.state === 'ended') return this.cancel();
    this.owner.abandon(this);
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.cancel(), ABORT_MS);
  };

  cancel(): void {
    this.giveUp(cancelled());
  }

  resolve(response: unknown): void {
    if (this.state === 'abandoned') return this.reject(cancelled());
    this.end();
    this.onResponse(response);
  }

  reject(error: RpcError | typeof NOT_SENT): void {
    this.end();
    this.onError(error);
  }

  private expire(): void {
    this.giveUp(new RpcError('DEADLINE_EXCEEDED', `Deadline exceeded after ${((now() - this.started) / 1000).toFixed(3)}s`));
  }

  private giveUp(error: RpcError): void {
    if (this.state === 'ended') return;
    this.owner.drop(this);
    this.reject(error);
  }

  private end(): void {
    this.state = 'ended';
    clearTimeout(this.timer);
    offAbort(this.signal, this.abort);
  }
}
