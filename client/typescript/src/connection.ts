import { Client, connectivityState, type ServiceError } from '@grpc/grpc-js';
import type { Stub } from './codec';
import type { Credentials } from './credentials';
import type { RpcError } from './errors';
import { toRpcError } from './status';

/** How long a node may take to respond, beyond any wait that the request allows. */
export const ATTEMPT_MS = 3000;
const PROBE_MS = 2000;
/** How long a stream may be silent. Nodes respond at least every 10 s. */
const SILENCE_MS = 15_000;

const health: Stub = { path: '/grpc.health.v1.Health/Check', encode: () => Buffer.alloc(0), decode: () => ({}) };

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

/** The connection to one node. */
export class Connection {
  private readonly client: Client;
  private readonly longCalls = new Set<{ cancel(): void }>();
  private readonly prober = setInterval(() => this.probe(), PROBE_MS).unref();

  constructor(
    readonly address: string,
    private readonly credentials: Credentials,
    private readonly onLeader: (address: string) => void,
  ) {
    this.client = new Client(address, credentials.channel, channelOptions);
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
        this.longCalls.delete(call);
        signal?.removeEventListener('abort', cancel);
        if (error) reject(toRpcError(error));
        else resolve(response);
      });
      call.on('status', ({ code, metadata }) => {
        const [leader] = metadata.get('admit-leader');
        if (leader && code === 0) this.onLeader(String(leader));
      });
      signal?.addEventListener('abort', cancel);
      if (timeoutMs > ATTEMPT_MS) this.longCalls.add(call);
    });
  }

  /** Yields the responses of a server stream. It fails with CANCELLED if the node goes silent. */
  async *stream({ path, encode, decode }: Stub, request: object, signal: AbortSignal): AsyncGenerator<unknown, void, undefined> {
    const call = this.client.makeServerStreamRequest(path, encode, decode, request, this.credentials.metadata);
    call.on('error', () => {}); // cancelling emits one after the loop has ended
    const cancel = () => call.cancel();
    let silence = setTimeout(cancel, ATTEMPT_MS);
    signal.addEventListener('abort', cancel);
    this.longCalls.add(call);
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
      this.longCalls.delete(call);
      cancel();
    }
  }

  // A frozen node looks like a long poll. Keepalive takes 15 s to notice, and does not cover the handshake.
  private probe(): void {
    if (this.longCalls.size === 0) return;
    const calls = [...this.longCalls];
    this.send(health, {}, PROBE_MS).catch((error: RpcError) => {
      if (error.code === 'DEADLINE_EXCEEDED') calls.forEach((call) => call.cancel());
    });
  }

  close(): void {
    clearInterval(this.prober);
    this.longCalls.forEach((call) => call.cancel());
    this.client.close();
  }
}
