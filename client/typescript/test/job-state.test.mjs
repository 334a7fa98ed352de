import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, Dead, failClaim, NothingFound, RpcError, ScheduleError, Throttled } from '@admitd/client';
import { freePort, slow, startNode } from './servers.mjs';

const node = await startNode([{ name: 'jobs', tenants: { defaults: { max_active: 3 } } }, { name: 'unrecorded', finished_jobs: { max_count: 0 } }]);
const client = new Client(node.address, { onError() {} });
after(() => client.close());

function runOne(pool, tenant, handler = () => {}, workerId = undefined) {
  const stop = new AbortController();
  return client.work(pool, () => (stop.abort(), handler()), { tenant, workerId, signal: stop.signal });
}

const die = () => Promise.reject(new Dead());

test('the states of a key that runs twice', async () => {
  const id = { tenant: 'twice', key: 'a' };
  const name = `${hostname().slice(0, 64)}:${process.pid}`;
  assert.equal((await client.job('jobs', id)).state, 'UNKNOWN');
  await client.schedule('jobs', { ...id, dueInMs: 100 });
  const ended = client.waitForJob('jobs', id);
  let running;
  await runOne('jobs', id.tenant, async () => (running = await client.job('jobs', id)));
  assert.deepEqual(running, { state: 'RUNNING', attempts: 1, workerId: name, failureCode: '', stoppedBy: '', dueAt: null, finishedAt: null });
  const done = await ended;
  assert.deepEqual([done.state, done.attempts, done.workerId], ['DONE', 1, name]);
  assert.deepEqual((await client.job('jobs', { ...id, key: 'forgotten' })).recordsSince, { default: done.finishedAt });

  await client.schedule('jobs', { ...id, dueInMs: 3_600_000 });
  assert((await client.job('jobs', id)).dueAt > done.finishedAt);
  await assert.rejects(client.waitForJob('jobs', id, { signal: AbortSignal.timeout(100) }), { name: 'TimeoutError' });
  await client.unschedule('jobs', id);
  assert.equal((await client.waitForJob('jobs', id)).state, 'CANCELLED');
});

test('a finished job reports its delays', async () => {
  const id = { tenant: 'late', key: 'a' };
  await client.schedule('jobs', { ...id, dueAt: new Date(Date.now() - 3_600_000) });
  await runOne('jobs', id.tenant, () => Promise.reject(new Throttled({ retryAfterMs: 10 })));
  await runOne('jobs', id.tenant, die);
  const dead = await client.job('jobs', id);
  assert.deepEqual([dead.state, dead.throttles, dead.lastFailureCode, dead.waitedMs > 3_600_000], ['DEAD', 1, 'Dead', true]);
  await client.redrive('jobs', id);
  await runOne('jobs', id.tenant);
  const done = await client.job('jobs', id);
  assert.deepEqual([done.state, done.throttles, done.failureCode, done.lastFailureCode], ['DONE', 1, '', 'Dead']);
  assert(done.waitedMs > dead.waitedMs);
});

test('a cancel reports what it found', async () => {
  const id = { tenant: 'cancels', key: 'a' };
  const found = [];
  const cancel = async () => found.push(await client.unschedule('jobs', id));
  await cancel();
  await client.schedule('jobs', id);
  await cancel();
  await client.schedule('jobs', id);
  await runOne('jobs', id.tenant, cancel);
  await client.schedule('jobs', id);
  await runOne('jobs', id.tenant);
  await cancel();
  assert.deepEqual(found, ['UNKNOWN', 'CANCELLED', 'RUNNING', 'DONE']);
});

test('a pool without records does not guess', async () => {
  const id = { tenant: 'acme', key: 'a' };
  await client.schedule('unrecorded', id);
  await runOne('unrecorded', id.tenant);
  assert.equal((await client.waitForJob('unrecorded', id)).state, 'UNKNOWN');
});

test('redrive takes only its key', async () => {
  const tenant = 'shop';
  const [id, longer, ship] = ['order-1', 'order-10', 'ship'].map((key) => ({ tenant, key }));
  await client.schedule('jobs', longer);
  await runOne('jobs', tenant, die);
  await client.schedule('jobs', [id, ship].map((job) => ({ ...job, lockKey: 'order', ordered: true })));
  await runOne('jobs', tenant, die, 'mine');
  const dead = await client.waitForJob('jobs', id);
  assert.deepEqual([dead.state, dead.workerId, dead.failureCode, dead.finishedAt instanceof Date], ['DEAD', 'mine', 'Dead', true]);
  assert.equal((await client.job('jobs', ship)).stoppedBy, 'order-1');
  for (const empty of [{ tenant: '' }, { key: '' }]) await assert.rejects(client.redrive('jobs', { ...id, ...empty }), /not empty/);
  assert.deepEqual([await client.redrive('jobs', id), await client.redrive('jobs', id)], [true, false]);
  assert.deepEqual([(await client.job('jobs', id)).state, (await client.job('jobs', longer)).state], ['QUEUED', 'DEAD']);
});

test('a tenant can be an integer', async () => {
  const id = { tenant: 42, key: 'a' };
  await client.schedule('jobs', id);
  for (const tenant of [42n, '42']) assert.equal((await client.job('jobs', { ...id, tenant })).state, 'QUEUED');
  assert.equal(await client.redrive('jobs', id), false);
  await client.unschedule('jobs', id);
  assert.equal((await client.waitForJob('jobs', id)).state, 'CANCELLED');
  await assert.rejects(client.job('jobs', { ...id, tenant: 4.2 }), TypeError);
});

test('a later call does not pass a rejected ordered job', async () => {
  const step = (key, category) => ({ tenant: 'rejected', key, category, lockKey: 'order', ordered: true });
  await assert.rejects(client.schedule('jobs', [step('charge', 'typo'), ...Array.from({ length: 1000 }, (_, i) => step(`ship-${i}`))]));
  assert.equal((await client.job('jobs', { tenant: 'rejected', key: 'ship-999' })).state, 'UNKNOWN');
});

test('a call that fails after others keeps every result', async (t) => {
  const { cluster } = client.keeper;
  const [call, lost] = [cluster.call.bind(cluster), new RpcError('UNAVAILABLE', 'down')];
  let calls = 0;
  t.mock.method(cluster, 'call', (...args) => (calls++ === 1 ? Promise.reject(lost) : call(...args)));
  const error = await client.schedule('jobs', Array.from({ length: 2001 }, (_, i) => ({ tenant: 'parts', key: `k${i}` }))).catch((error) => error);
  assert(error instanceof ScheduleError);
  assert.match(error.message, /^1001 of 2001 jobs were refused; the first is "k1000": .*UNAVAILABLE: down/);
  assert.deepEqual([error.results[999].status, error.results[2000].error.reason, error.cause, calls], ['SCHEDULED', 'UNAVAILABLE', lost, 2]);
});

test('runNow passes a node that is down', async (t) => {
  const other = new Client([`127.0.0.1:${await freePort()}`, node.address]);
  t.after(() => other.close());
  const id = { tenant: 'now', key: 'a' };
  await client.schedule('jobs', { ...id, dueInMs: 3_600_000 });
  assert.equal(await other.runNow('jobs', id), 'QUEUED');
});

test('claim renews its jobs, and gives each its outcome', { skip: slow('outlasts a lease') }, async () => {
  const tenant = 'timer';
  await client.schedule('jobs', ['done', 'dead', 'failed'].map((key) => ({ tenant, key })));
  await assert.rejects(client.claim('jobs', { tenant, ttlMs: 3000 }, async ({ claims: [done, dead] }) => {
    await sleep(4000);
    done.setDone();
    failClaim(dead, new Dead());
    throw new RangeError();
  }), RangeError);
  const jobs = await Promise.all(['done', 'dead', 'failed'].map((key) => client.job('jobs', { tenant, key })));
  assert.deepEqual(jobs.map(({ state, failureCode }) => `${state} ${failureCode}`), ['DONE ', 'DEAD Dead', 'QUEUED RangeError']);
  await client.claim('jobs', { tenant: 'idle' }, ({ claims, shedding }) => assert.deepEqual([claims, shedding.lanes.length], [[], 1]));
  await assert.rejects(client.claim('jobs', { size: 0 }, () => {}), /size must be an integer from 1 to 1000, got 0/);
});

test('NothingFound completes no job of a claim callback', async () => {
  const id = { tenant: 'unreached', key: 'a' };
  await client.schedule('jobs', id);
  await assert.rejects(client.claim('jobs', { tenant: id.tenant }, () => Promise.reject(new NothingFound())), /pass it to failClaim/);
  assert.equal((await client.job('jobs', id)).state, 'QUEUED');
});
