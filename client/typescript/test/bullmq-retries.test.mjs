// BullMQ's retry settings behind a FairQueue.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, Dead, Snooze } from '@admitd/client';
import { bullmq, name, setUp } from './bullmq-site.mjs';
import { noRedis, slow, until } from './servers.mjs';

const skip = slow('starts Redis and BullMQ workers') || noRedis;
const tenant = 'acme';
/** A policy that states no max_attempts. */
const retry = { base: '0.1s' };

test('a job that throws runs as it does with BullMQ alone', { skip }, async (t) => {
  const { fair, queue, serve, told, dead, node } = await setUp(t, { retry });
  // Each job's options, and the least delay before each of its retries.
  const cases = {
    plain: [{}, []],
    thrice: [{ attempts: 3 }, [0, 0]],
    'more-than-admit-allows': [{ attempts: 27 }, Array(26).fill(0)],
    fixed: [{ attempts: 3, backoff: 400 }, [400, 400]],
    exponential: [{ attempts: 4, backoff: { type: 'exponential', delay: 300 } }, [300, 600, 1200]],
    jittered: [{ attempts: 2, backoff: { type: 'fixed', delay: 800, jitter: 0.5 } }, [400]],
    custom: [{ attempts: 9, backoff: { type: 'custom' } }, [500]],
    unrecoverable: [{ attempts: 9 }, []],
  };
  const settings = { backoffStrategy: (made, type, error, job) => (`${made} ${type} ${error.message} ${job.id}` === '1 custom down custom' ? 500 : -1) };
  const [alone, behind] = [{}, {}];
  const processor = (runs) => async (job) => {
    (runs[job.id] ??= []).push({ made: job.attemptsMade, of: job.opts.attempts || 1, at: Date.now() });
    throw job.id === 'unrecoverable' ? new bullmq.UnrecoverableError('down') : new Error('down');
  };
  const jobs = (own) => Object.entries(cases).map(([jobId, [opts]]) => ({ name, data: {}, opts: { ...opts, ...own, jobId } }));
  const { connection } = queue.opts;
  const [control, worker] = [new bullmq.Queue('alone', { connection }), new bullmq.Worker('alone', processor(alone), { connection, settings })];
  t.after(() => Promise.all([worker.close(), control.close()]));
  serve(processor(behind), {}, settings);
  void fair.dispatch(8);
  await Promise.all([control.addBulk(jobs()), fair.addBulk(jobs({ tenant }))]);

  const ids = Object.keys(cases).sort();
  await until(async () => (await control.getFailedCount()) === ids.length && ids.every((id) => told.callers[id]));
  for (const [id, [, delays]] of Object.entries(cases)) {
    const counts = (runs) => runs[id].map(({ made, of }) => `${id}: ${made} of ${of}`);
    assert.deepEqual(counts(behind), counts(alone));
    const early = delays.filter((delay, i) => behind[id][i + 1].at - behind[id][i].at < delay - 5);
    assert.deepEqual([id, behind[id].length, early, told.callers[id], told.callbacks[id]], [id, delays.length + 1, [], ['failed: down'], ['failed: down']]);
  }
  assert.deepEqual(await dead(), ids);

  await node.ctl('dead', 'redrive', name, '--key-prefix', 'thrice');
  await until(() => told.callers.thrice.length === 2);
  assert.deepEqual(behind.thrice.map(({ made }) => made), [0, 1, 2, 0, 1, 2]);
});

test('admit retries a job after its own outage or a refusal that passes, and a returned outcome counts', { skip }, async (t) => {
  const { fair, serve, told, client } = await setUp(t, { retry });
  const unreachable = new Client('127.0.0.1:1', { retryForMs: 0, onError() {} });
  t.after(() => unreachable.close());
  const fanOut = (dedupe) => fair.addBulk(['', 'typo'].map((category) => ({ name, data: {}, opts: { tenant, category, dedupe, jobId: `child-${dedupe}-${category}`, delay: 3_600_000 } })));
  const firstRun = {
    outage: () => unreachable.take(name, { tenant }),
    refused: () => fair.add(name, {}, { tenant, category: 'typo' }),
    'refused-with-attempts': () => fair.add(name, {}, { tenant, category: 'typo' }),
    // The deletion waits for the permit.
    'deleted-tenant': () => client.permit(name, { tenant: 'leaver' }, async () => {
      await client.deleteTenant(name, 'leaver');
      await fair.add(name, {}, { tenant: 'leaver' });
    }),
    'fan-out-with-dedupe': () => fanOut(true),
    'fan-out': () => fanOut(false),
    snoozes: () => new Snooze({ delayMs: 100, refund: true }),
  };
  const runs = {};
  serve(({ id }) => ((runs[id] = (runs[id] ?? 0) + 1) === 1 ? firstRun[id]() : 'sent'));
  void fair.dispatch(8);
  const settings = { 'refused-with-attempts': { attempts: 2 } };
  await fair.addBulk(Object.keys(firstRun).map((jobId) => ({ name, data: {}, opts: { tenant, jobId, ...settings[jobId] } })));
  await until(() => Object.keys(firstRun).every((id) => told.callers[id]));
  assert.deepEqual(runs, { outage: 2, refused: 1, 'refused-with-attempts': 2, 'deleted-tenant': 2, 'fan-out-with-dedupe': 1, 'fan-out': 1, snoozes: 2 });
  assert.deepEqual(told.callers.snoozes, ['sent']);
});

test("the queue's defaults apply, a stated maxAttempts holds, and BullMQ retries nothing itself", { skip }, async (t) => {
  const { fair, queue, serve, told, errors, client } = await setUp(t, { retry, defaultJobOptions: { attempts: 2, backoff: 3_600_000 } });
  const cases = { stated: { maxAttempts: 3 }, quick: { backoff: 0 }, dead: { attempts: 5 }, 'unknown-backoff': { backoff: { type: 'typo' } } };
  const runs = {};
  serve((job) => {
    runs[job.id] = (runs[job.id] ?? 0) + 1;
    throw job.id === 'dead' ? new Dead('no') : new Error('down');
  });
  void fair.dispatch(8);
  for (const [jobId, opts] of Object.entries({ waits: {}, ...cases })) await fair.add(name, {}, { tenant, jobId, ...opts });
  await until(async () => Object.keys(cases).every((id) => told.callers[id]) && (await client.job(name, { tenant, key: 'waits' })).dueAt > Date.now() + 3_000_000);
  assert.deepEqual(runs, { waits: 1, stated: 3, quick: 2, dead: 1, 'unknown-backoff': 1 });
  await until(async () => (await queue.getJobCountByTypes('active', 'wait', 'delayed')) === 0);
  for (const message of ['attempt 1 of "waits" failed', 'the backoff of "unknown-backoff" failed']) assert(errors.includes(message), String(errors));
});

test('a retry keeps its place in an order', { skip }, async (t) => {
  const { fair, serve, told } = await setUp(t, { retry });
  const runs = [];
  serve((job) => assert(runs.push(job.id) > 1));
  await fair.addBulk(['first', 'second'].map((jobId) => ({ name, data: {}, opts: { tenant, jobId, lockKey: 'account', ordered: true, attempts: 2, backoff: 300 } })));
  void fair.dispatch(4);
  await until(() => told.callers.second);
  assert.deepEqual(runs, ['first', 'first', 'second']);
});

test('a job with a next run keeps its payload, and its attempts start afresh', { skip }, async (t) => {
  const { fair, serve, told, payloads } = await setUp(t, { retry });
  const made = [];
  serve((job, claim) => {
    const run = made.push(job.attemptsMade);
    if (run === 2) claim.setNextRun(new Date());
    if (run === 4) claim.setDone();
    assert.equal(run, 2);
    return job.data;
  });
  void fair.dispatch(2);
  await fair.add(name, 'report', { tenant, jobId: 'daily', attempts: 2 });
  await until(() => told.callbacks.daily?.length === 2);
  assert.deepEqual([made, told.callbacks.daily, await payloads()], [[0, 1, 0, 1], ['report', undefined], []]);
});

test('an outage stops only a processor with a lock key, and admit retries it', { skip }, async (t) => {
  const { client, fair, serve, told } = await setUp(t, { retry, ttl: '3s' });
  const [signals, back] = [{}, Promise.withResolvers()];
  t.after(back.resolve);
  serve(async (job, { signal }) => {
    if (signals[job.id]) return 'again';
    signals[job.id] = signal;
    await back.promise;
    signal.throwIfAborted();
    return 'first';
  });
  void fair.dispatch(2);
  const { keeper } = client;
  const renew = keeper.renew.bind(keeper);
  // The cluster renews the claims, but no response arrives.
  t.mock.method(keeper, 'renew', async (leases) => {
    if (Object.keys(signals).length < 2) return await renew(leases);
    await keeper.cluster.call('Renew', { tokens: leases.map(({ permit }) => permit.token), untilReleased: true });
    leases.forEach((lease) => lease.tracked && keeper.track(lease, 500));
  });
  for (const [jobId, lockKey] of [['free'], ['locked', 'lock']]) await fair.add(name, {}, { tenant, jobId, lockKey });
  await until(() => signals.locked?.aborted && signals.free);
  await sleep(3000);
  keeper.renew.mock.restore();
  back.resolve();
  await until(() => told.callers.free && told.callers.locked);
  assert.deepEqual(told.callers, { free: ['first'], locked: ['again'] });
});
