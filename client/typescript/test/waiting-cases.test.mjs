// The waiting cases that all SDKs share. client/testdata/README.md describes them.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import grpc from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { Channel } from '../dist/channel.js';
import { MAX_UNARY_WAITS } from '../dist/connection.js';
import { Client, RpcError, ShedError } from '../dist/index.js';
import { fakeClock } from './clock.mjs';

const { replies, cases } = JSON.parse(readFileSync(new URL('../../testdata/waiting.json', import.meta.url), 'utf8'));
const SLACK_MS = 2;
const LONGER_THAN_ANY_CASE_MS = 600_000;

const toMs = (seconds) => seconds && seconds * 1000;
const sleep = (seconds = 0) => new Promise((resolve) => setTimeout(resolve, toMs(seconds)));

function within(ms, expected = 0) {
  const [least, most = least] = [expected].flat();
  return toMs(least) - SLACK_MS <= ms && ms <= toMs(most) + SLACK_MS;
}

/** A gRPC error with a google.rpc.RetryInfo. */
function failure(code, retryAfter = 0) {
  const field = (number, bytes) => protobuf.Writer.create().uint32((number << 3) | 2).bytes(bytes).finish();
  const retryInfo = field(1, protobuf.Writer.create().uint32(1 << 3).int64(retryAfter).finish());
  const metadata = new grpc.Metadata();
  metadata.set('grpc-status-details-bin', field(3, Buffer.concat([field(1, Buffer.from('/google.rpc.RetryInfo')), field(2, retryInfo)])));
  return { code: grpc.status[code], details: 'as scripted', metadata };
}

/** Returns the arguments of a unary call's callback. */
function outcomeOf({ error, grant, replayed, shed, queued, retry_after: retryAfter, poll_after: pollAfter }, token) {
  if (error) return [failure(error, retryAfter)];
  if (grant) return [null, { decision: { replayed, permit: { token, state: 'LIVE', expiresInMs: 3_600_000 } } }];
  if (shed) return [null, { decision: { shed: { reason: shed, queued, retryAfterMs: toMs(retryAfter), pollAfterMs: toMs(pollAfter) } } }];
  return [null, { result: 'RELEASED' }];
}

/** Takes the place of gRPC's unary calls. A request's worker ID and token are its index in the case. */
class Server {
  mistakes = [];

  constructor(clock, requests) {
    this.clock = clock;
    this.scripts = requests.map(({ calls, start = 0 }) =>
      ({ left: calls.flatMap((call) => Array(call.times ?? 1).fill(call)), idleSince: toMs(start), requestIds: new Set() }));
  }

  call(request, deadline, callback) {
    const name = request.workerId ?? request.token;
    const script = this.scripts[name];
    const { reply, takes = 0 } = request.outcome === 'DONE' ? { reply: 'released' } : this.next(name, request);
    const end = (...outcome) => {
      clearTimeout(timer);
      call.cancel = () => {};
      script.idleSince = this.clock.ms;
      callback(...outcome);
    };
    const timeoutMs = deadline - Date.now();
    const outcome = toMs(takes) > timeoutMs ? [failure('DEADLINE_EXCEEDED')] : outcomeOf(replies[reply], name);
    const timer = setTimeout(() => end(...outcome), Math.min(toMs(takes), timeoutMs));
    const call = Object.assign(new EventEmitter(), { cancel: () => end(failure('CANCELLED')) });
    return call;
  }

  next(name, { outcome, dryRun, requestId, maxWaitMs = 0, totalWaitMs = 0 }) {
    const script = this.scripts[name];
    if (!outcome) script.requestIds.add(requestId);
    const kind = outcome === 'NOT_STARTED' ? 'release' : dryRun ? 'dry run' : outcome;
    const got = { after: this.clock.ms - script.idleSince, max_wait: maxWaitMs, total_wait: totalWaitMs };
    const want = script.left.shift() ?? { kind: 'no call', reply: 'unknown pool' };
    if (kind !== want.kind || !Object.entries(got).every(([key, ms]) => within(ms, want[key]))) {
      this.mistakes.push(`request ${name}: ${JSON.stringify({ kind, ...got })} in ms, want ${JSON.stringify(want)}`);
    }
    return want;
  }
}

function resultOf(error) {
  if (error instanceof ShedError) return error.reason;
  if (error instanceof RpcError) return error.code;
  return error.name === 'AbortError' || error.message === 'the client is closed' ? 'cancelled' : error.stack;
}

async function ask(client, workerId, { start, wait, cancel }) {
  const abort = new AbortController();
  if (cancel) setTimeout(() => abort.abort(), toMs(cancel));
  await sleep(start);
  return await client.permit('pool', { tenant: 'acme', workerId, maxWaitMs: toMs(wait), signal: abort.signal }, () => 'granted').catch(resultOf);
}

function setPlaces({ keeper: { cluster: { places } } }, limit) {
  places.limit = () => limit;
  places.dispatch();
}

const events = {
  'remove places': (client) => setPlaces(client, 0),
  'restore places': (client) => setPlaces(client, MAX_UNARY_WAITS),
  'remove room': (client) => (client.keeper.cluster.current.unaryWaits += MAX_UNARY_WAITS),
  'restore room': (client) => (client.keeper.cluster.current.unaryWaits -= MAX_UNARY_WAITS),
  close: (client) => client.close(),
};

for (const { name, sdks = ['typescript'], client: changes = [], requests } of cases) {
  if (!sdks.includes('typescript')) continue;
  test(name, async (t) => {
    const clock = fakeClock(t);
    const server = new Server(clock, requests);
    t.mock.method(Date, 'now', () => clock.ms);
    t.mock.method(grpc.Client.prototype, 'makeUnaryRequest', (_path, _encode, _decode, request, _metadata, { deadline }, callback) =>
      server.call(request, deadline, callback));
    t.mock.method(Channel.prototype, 'examine', async () => {}); // there is no connection to examine
    const client = new Client(`unix:${fileURLToPath(new URL('unused.sock', import.meta.url))}`, { session: false });
    client.keeper.cluster.health.close(); // it runs on the real clock
    t.after(() => client.keeper.cluster.close());

    for (const change of changes) setTimeout(() => events[change.do](client), toMs(change.at));
    const results = [];
    requests.forEach(async (request, i) => (results[i] = [await ask(client, String(i), request), clock.ms]));
    await clock.runUntil(LONGER_THAN_ANY_CASE_MS);

    assert.deepEqual(server.mistakes, []);
    requests.forEach(({ result, at }, i) => {
      const [[got, ms] = [], { left, requestIds }] = [results[i], server.scripts[i]];
      assert(got === result && within(ms, at), `request ${i}: ${got} at ${ms} ms, want ${result} at ${at} s`);
      assert.deepEqual(left, []);
      assert(requestIds.size <= 1 && !requestIds.has(undefined), `request ${i} has the IDs ${[...requestIds]}`);
    });
  });
}
