import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import grpc from '@grpc/grpc-js';
import { LongWait } from '../dist/wait/long-wait.js';
import { dir, nightly, noNginx, startBalancer, startNginx, startNode, until } from './servers.mjs';
import { connect, tenant, times, useSession } from './session-site.mjs';

const node = await startNode([{ name: 'open' }, { name: 'one', max_active: 1 }, { name: 'few', max_active: 20, permit_ttl: '600s' }]);
const waiting = (count) => until(async () => (await node.metric('admit_acquires_open')) === count);

/** Runs `start` while the slot of pool "one" is taken, then awaits the promises that it returns. */
const whileFull = async (t, start) => Promise.all(await connect(t, node.address).permit('one', { tenant }, start));

test('a wait keeps its place over several calls', async (t) => {
  const [client, order] = [connect(t, node.address), []];
  const { nextCall } = LongWait.prototype;
  const calls = t.mock.method(LongWait.prototype, 'nextCall', function () {
    const wait = nextCall.call(this);
    if (wait.totalWaitMs) wait.maxWaitMs = 100; // instead of 10 s
    return wait;
  });
  const severalCalls = (from = calls.mock.callCount()) => until(() => calls.mock.callCount() > from + 2);
  await whileFull(t, async () => {
    const first = client.permit('one', { tenant }, () => order.push('first'));
    await severalCalls();
    const second = client.permit('one', { tenant, maxWaitMs: 60_000 }, () => order.push('second'));
    await severalCalls();
    return [first, second];
  });
  assert.deepEqual(order, ['first', 'second']);
});

test('a request without a place can be granted, time out, be aborted and be closed', async (t) => {
  const balancer = await startBalancer(t, () => node.address);
  const client = connect(t, balancer.address, { session: false });
  const lock = { tenant, lockKey: 'busy' };
  await connect(t, node.address).permit('open', lock, async () => {
    const waiters = times(200, () => client.permit('open', lock, assert.fail).catch((error) => error.message));
    await waiting(86);
    assert.deepEqual(client.keeper.cluster.current.channels.map(({ longCalls }) => longCalls), [64, 22]);
    await until(() => balancer.sockets.filter(({ destroyed }) => !destroyed).length === 2);
    assert.equal(await client.permit('open', { tenant, lockKey: 'free' }, () => 'granted'), 'granted');
    await assert.rejects(client.permit('open', { ...lock, maxWaitMs: 50 }, assert.fail), { reason: 'LOCK_BUSY' });
    await assert.rejects(client.permit('open', { ...lock, signal: AbortSignal.timeout(50) }, assert.fail), { name: 'TimeoutError' });
    await client.close();
    assert.deepEqual(new Set(await waiters), new Set(['the client is closed']));
  });
});

test('when sessions stop working, 256 waits become unary and all finish', { skip: nightly('a burst of calls needs an idle machine') || noNginx }, async (t) => {
  const deny = join(dir, 'deny');
  const nginx = await startNginx(node.address, `if (-f ${deny}) { return 404; } grpc_pass ${node.address};`);
  const balancer = await startBalancer(t, () => nginx.address);
  const client = await useSession(connect(t, balancer.address), node);
  await whileFull(t, async () => {
    const waiters = times(300, () => client.permit('one', { tenant }, () => {}));
    await waiting(300);
    writeFileSync(deny, '');
    balancer.sockets.forEach((socket) => socket.destroy());
    await waiting(256);
    return [waiters];
  });
});

test('a request that finds no room collects the grant that a broken session lost', { skip: nightly('a burst of calls needs an idle machine') || noNginx }, async (t) => {
  const deny = join(dir, 'deny-after-grant');
  const nginx = await startNginx(node.address, `if (-f ${deny}) { return 404; } grpc_pass ${node.address};`);
  const balancer = await startBalancer(t, () => nginx.address);
  const client = await useSession(connect(t, balancer.address), node);
  const [waiters] = await whileFull(t, async () => {
    const all = times(300, () => client.permit('one', { tenant, ttlMs: 600_000 }, () => {}));
    await waiting(300);
    balancer.sockets.forEach((socket) => socket.cork());
    return [[all]];
  });
  await waiting(299);
  // The first request has the slot. It retries last, when the others have taken all the room.
  let failures = 0;
  t.mock.method(client.keeper.cluster, 'failed', () => (failures++ === 0 ? 1000 : 0));
  writeFileSync(deny, '');
  balancer.sockets.forEach((socket) => socket.destroy());
  let finished = false;
  void waiters[0].then(() => (finished = true), () => {});
  await until(() => finished);
});

test('an outage ends the waits in the client together', async (t) => {
  const client = connect(t, `unix:${join(dir, 'absent.sock')}`, { retryForMs: 100, session: false });
  const sent = t.mock.method(grpc.Client.prototype, 'makeUnaryRequest');
  await times(2000, () => assert.rejects(client.permit('open', { tenant }, assert.fail), { code: 'UNAVAILABLE' }));
  assert(sent.mock.callCount() < 2000);
});

for (const aborted of [true, false]) {
  test(`close() releases the grants of thousands of ${aborted ? 'aborted' : 'waiting'} calls`, { skip: nightly('a burst of calls needs an idle machine') }, async (t) => {
    const client = await useSession(connect(t, node.address), node);
    const abort = new AbortController();
    const calls = times(2000, (i) => client.permit('few', { tenant: `t${i % 10}`, signal: abort.signal }, () => {}).catch(() => {}));
    await new Promise(setImmediate); // the first message is written
    if (aborted) abort.abort();
    await client.close();
    await calls;
    await waiting(0);
    await until(async () => !Number((await node.ctl('health', 'few')).pools[0].active));
  });
}

for (const stop of ['client.close()', 'abort.abort()']) {
  test(`${stop} on Ctrl-C prints nothing, with permits held and awaited`, async () => {
    const code = `
      const [client, abort] = [new (require('@admitd/client').Client)(process.argv[1]), new AbortController()];
      process.on('SIGINT', () => ${stop});
      const work = ({ signal }) => new Promise((resolve) => {
        for (const either of [signal, abort.signal]) either.addEventListener('abort', resolve);
        process.kill(process.pid, 'SIGINT');
      });
      for (let i = 0; i < 40; i++) client.permit('open', { tenant: 'acme', lockKey: 'exit' + process.pid, signal: abort.signal }, work).catch(() => {});`;
    const options = { cwd: fileURLToPath(new URL('..', import.meta.url)), timeout: 60_000 };
    assert.equal((await promisify(execFile)(process.execPath, ['-e', code, node.address], options)).stderr, '');
  });
}
