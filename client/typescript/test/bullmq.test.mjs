import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Client } from '@admitd/client';
import { FairQueue } from '@admitd/client/bullmq';
import { Redis } from 'ioredis';
import { noRedis as skip, start, startNode, startRedis, until } from './servers.mjs';

// make test runs this file again with BULLMQ=bullmq6.
const { Queue, Worker } = await import(process.env.BULLMQ ?? 'bullmq');
const name = 'jobs';
const script = fileURLToPath(new URL('bullmq-process.mjs', import.meta.url));
const ids = (tenant, count) => Array.from({ length: count }, (_, i) => tenant + i);

async function setUp(t) {
  const [node, url] = await Promise.all([startNode([{ name, permit_ttl: '3s', retry: { base: '0.1s' } }]), startRedis()]);
  const client = new Client(node.address);
  const queue = new Queue(name, { connection: { url } });
  const fair = new FairQueue(client, name, queue);
  const redis = new Redis(url);
  const done = [];
  let worker;
  t.after(async () => {
    await worker?.close();
    await client.close();
    await queue.close();
    redis.disconnect();
  });
  return {
    fair, queue, done,
    async add(tenant, count) {
      const left = ids(tenant, count);
      while (left.length) await Promise.all(left.splice(0, 100).map((id) => fair.add('send', { id }, { tenant })));
    },
    work(before = () => {}) {
      worker = new Worker(name, fair.processor(async (job, claim) => {
        await before(claim);
        done.push(job.data.id);
      }), { connection: { url }, concurrency: 4, stalledInterval: 500 });
    },
    spawn: (role) => start(process.execPath, [script, role, node.address, url, name], { stdio: ['ignore', 'pipe', 'inherit'] }),
    queued: (count) => until(async () => (await queue.getWaitingCount()) === count),
    async finished(expected) {
      await until(async () => !(await redis.exists(`bull:${name}:admit:payloads`)));
      assert.deepEqual(await node.entries(name), []);
      assert.deepEqual(done.sort(), expected);
    },
  };
}

test('10 jobs of B overtake 2,000 of A', { skip }, async (t) => {
  const { fair, add, work, done } = await setUp(t);
  void fair.dispatch(8);
  await add('A', 2000);
  await add('B', 10);
  work();
  await until(() => ids('B', 10).every((id) => done.includes(id)));
  const ahead = done.findLastIndex((id) => id.startsWith('B')) + 1 - 10;
  t.diagnostic(`${ahead} jobs of A finished before the last of B`);
  assert(ahead < 50);
});

test('a killed dispatcher loses no job, and its stale messages do not run', { skip }, async (t) => {
  const { fair, add, work, spawn, queued, finished } = await setUp(t);
  await add('A', 8);
  const dispatcher = spawn('dispatcher');
  await queued(4);
  dispatcher.kill('SIGKILL');
  void fair.dispatch(8);
  await queued(12);
  work();
  await finished(ids('A', 8));
});

test('a killed worker loses no job', { skip }, async (t) => {
  const { fair, add, work, spawn, finished } = await setUp(t);
  await add('A', 8);
  void fair.dispatch(4);
  const worker = spawn('worker');
  await once(worker.stdout, 'data');
  worker.kill('SIGKILL');
  work();
  await finished(ids('A', 8));
});

test('a failure spends an attempt, but queueing and a dispatcher restart do not', { skip }, async (t) => {
  const { fair, queue, add, work, queued, finished } = await setUp(t);
  await assert.rejects(fair.add('send', {}, { tenant: 'A', category: 'typo' }), /category/);
  await add('A', 1);
  const stop = new AbortController();
  const dispatching = fair.dispatch({ signal: stop.signal });
  await queued(1);
  await sleep(3500); // longer than the TTL
  stop.abort();
  await dispatching;
  assert.equal(await queue.getWaitingCount(), 0);
  void fair.dispatch(1);
  const attempts = [];
  work((claim) => assert(attempts.push(claim.attempt) > 1));
  await finished(['A0']);
  assert.deepEqual(attempts, [1, 2]);
});

test('a queue without a Redis client is refused before anything is scheduled', async (t) => {
  const node = await startNode([{ name }]);
  const client = new Client(node.address);
  t.after(() => client.close());
  const fair = new FairQueue(client, name, { name, toKey: String, backend: {} });
  await assert.rejects(fair.add('send', {}, { tenant: 'A' }), /queue jobs is not stored in Redis/);
  assert.deepEqual(await node.entries(name), []);
});
