import { type ChannelCredentials, Client, connectivityState, type ServiceError } from '@grpc/grpc-js';
import type { Stub } from './codec';
import type { Credentials } from './credentials';
import type { RpcError } from './errors';
import { cancelled, NOT_SENT } from './session/call';
import { Sessions } from './session/sessions';
import { toRpcError } from './status';
import { now } from './time';

/** How long a node may take to respond, beyond any wait that the request allows. */
export const ATTEMPT_MS = 3000;
/** How long a stream may be silent. Nodes respond at least every 10 s. */
const SILENCE_MS = 15_000;

/** An encoded HealthCheckResponse. */
const SERVING = Buffer.from([8, 1]);
const health: Stub = { path: '/grpc.health.v1.Health/Check', encode: () => Buffer.alloc(0), decode: (bytes) => ({ serving: SERVING.equals(bytes) }) };

/** 'unknown' is a response with an error, for example from overload. */
export type Health = 'serving' | 'down' | 'silent' | 'unknown';

const LOCAL = /^(unix:|(127(\.\d+){3}|\[::1\]|(.+\.)?localhost):\d+$)/i;

const channelOptions = {
  'grpc.keepalive_time_ms': 12_000, // nodes allow one ping in 10 s
  'grpc.keepalive_timeout_ms': 3000,
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.max_receive_message_length': 64 << 20, // level 1 servers do not trim responses
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  // A sidecar releases a connection's permits when it closes, so it is neither shared nor closed when idle.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.client_idle_timeout_ms': 2 ** 31 - 1,
};

interface Call {
  cancel(): void;
}

/** The connection to one node. */
export class Connection {
  private channel?: { client: Client; credentials: ChannelCredentials };
  /** The calls in flight, oldest first. A long one may be queued, or is a stream. */
  private readonly calls = new Map<Call, { sent: number; long: boolean }>();
  private readonly sessions = new Sessions({ onLeader: (address) => this.onLeader(address), hasCalls: () => this.calls.size > 0 });
  private closed = false;

  constructor(
    readonly address: string,
    private readonly credentials: Credentials,
    private readonly onLeader: (address: string) => void,
  ) {}

  /** A channel keeps its certificates, so new ones need another. Closing the old one lets its calls finish. */
  private get client(): Client {
    this.credentials.refresh();
    const credentials = this.credentials.channel;
    if (this.channel?.credentials !== credentials) {
      this.channel?.client.close();
      const options = { ...channelOptions, 'grpc.enable_http_proxy': LOCAL.test(this.address) ? 0 : 1 };
      this.channel = { client: new Client(this.address, credentials, options), credentials };
    }
    return this.channel.client;
  }

  /** Reports whether the node is connected, and starts connecting if not. */
  ready(): boolean {
    return this.client.getChannel().getConnectivityState(true) === connectivityState.READY;
  }

  send({ path, encode, decode }: Stub, request: object, timeoutMs: number, signal?: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + Math.ceil(timeoutMs) };
      const cancel = () => call.cancel();
      const call = this.client.makeUnaryRequest(path, encode, decode, request, this.credentials.metadata, options, (error, response) => {
        this.calls.delete(call);
        signal?.removeEventListener('abort', cancel);
        if (error) reject(toRpcError(error));
        else resolve(response);
      });
      call.on('status', ({ code, metadata }) => {
        const [leader] = metadata.get('admit-leader');
        if (leader && code === 0) this.onLeader(String(leader));
      });
      signal?.addEventListener('abort', cancel);
      this.calls.set(call, { sent: now(), long: timeoutMs > ATTEMPT_MS });
    });
  }

  /** Like `send`, but on a session if one can take the call. */
  async sendShared(stub: Stub, request: object, timeoutMs: number, signal?: AbortSignal): Promise<unknown> {
    const call = this.sessions.start(this.client, this.credentials.metadata, stub, request, timeoutMs, signal);
    if (!call) return await this.send(stub, request, timeoutMs, signal);
    this.calls.set(call, { sent: call.started, long: timeoutMs > ATTEMPT_MS });
    try {
      return await call.response;
    } catch (error) {
      if (error !== NOT_SENT) throw error;
    } finally {
      this.calls.delete(call);
    }
    if (this.closed || signal?.aborted) throw cancelled();
    return await this.send(stub, request, call.deadline - now(), signal);
  }

  /** Yields the responses of a server stream. It fails with CANCELLED if the node goes silent. */
  async *stream({ path, encode, decode }: Stub, request: object, signal: AbortSignal): AsyncGenerator<unknown, void, undefined> {
    const call = this.client.makeServerStreamRequest(path, encode, decode, request, this.credentials.metadata);
    call.on('error', () => {}); // cancelling emits one after the loop has ended
    const cancel = () => call.cancel();
    let silence = setTimeout(cancel, ATTEMPT_MS);
    signal.addEventListener('abort', cancel);
    this.calls.set(call, { sent: now(), long: true });
    try {
      for await (const response of call) {
        clearTimeout(silence); // the caller may take any time
        yield response;
        silence = setTimeout(cancel, SILENCE_MS);
      }
    } catch (error) {
      throw toRpcError(error as ServiceError);
    } finally {
      clearTimeout(silence);
      signal.removeEventListener('abort', cancel);
      this.calls.delete(call);
      cancel();
    }
  }

  /** Whether a call has been in flight for this long. */
  hasCallOlderThan(ms: number): boolean {
    const [oldest] = this.calls.values();
    return oldest !== undefined && now() - oldest.sent >= ms;
  }

  async checkHealth(timeoutMs: number): Promise<Health> {
    try {
      return ((await this.send(health, {}, timeoutMs)) as { serving: boolean }).serving ? 'serving' : 'down';
    } catch (error) {
      const { code } = error as RpcError;
      return code === 'DEADLINE_EXCEEDED' ? 'silent' : code === 'UNAVAILABLE' ? 'down' : 'unknown';
    }
  }

  /** Fails calls with CANCELLED. */
  cancelCalls(which: 'all' | 'long'): void {
    for (const [call, { long }] of this.calls) if (long || which === 'all') call.cancel();
  }

  close(): void {
    this.closed = true;
    this.cancelCalls('long');
    this.sessions.close();
    this.channel?.client.close();
  }
}
