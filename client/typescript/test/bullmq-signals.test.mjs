// The table of BullMQ's features in the guide, as a caller sees it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Dead, NothingFound, ShedError, Snooze, Throttled } from '@admitd/client';
import { AddBulkError } from '@admitd/client/bullmq';
import { bullmq, ids, name, setUp, shortTtl } from './bullmq-site.mjs';
import { noRedis, slow, start, until } from './servers.mjs';

const skip = slow('starts Redis and BullMQ workers') || noRedis;

const { DelayedError, UnrecoverableError, WaitingError, Worker } = bullmq;
const tenant = 'acme';

test('callers hear of a job once, when it is over', { skip }, async (t) => {
  const { node, fair, queue, serve, told, dead, payloads } = await setUp(t);
  const fail = (error) => Promise.reject(error);
  const failAll = (error) => fail(new AggregateError([new Error('down'), error]));
  // What each job does on its nth run, how often it runs, and what callers are told.
  const cases = {
    flaky: [(job, n) => (n < 3 ? fail(new Error('down')) : job.attemptsMade), 3, 2],
    broken: [() => fail(new Error('down')), 3, 'failed: down'],
    unrecoverable: [() => fail(new UnrecoverableError('card declined')), 1, 'failed: card declined'],
    permanent: [() => fail(new Dead('no such user')), 1, 'failed: no such user'],
    refused: [() => fail(new ShedError({ status: 'SHED', reason: 'NEVER_GRANTABLE' })), 3, 'failed: not admitted: NEVER_GRANTABLE'],
    nothing: [(job, n) => (n > 1 ? 'again' : fail(new NothingFound())), 1, undefined],
    throttled: [(job, n) => (n < 2 ? fail(new Throttled()) : job.attemptsMade), 2, 0],
    rateLimited: [(job, n) => (n < 5 ? queue.rateLimit(200).then(() => fail(Worker.RateLimitError())) : job.attemptsMade), 5, 0],
    snoozed: [(job, n) => (n < 5 ? fail(new Snooze({ delayMs: 50 })) : job.attemptsMade), 5, 0],
    groupedThrottled: [(job, n) => (n < 5 ? failAll(new Throttled({ retryAfterMs: 100 })) : job.attemptsMade), 5, 0],
    groupedRateLimited: [(job, n) => (n < 5 ? queue.rateLimit(200).then(() => failAll(Worker.RateLimitError())) : job.attemptsMade), 5, 0],
    groupedPermanent: [() => failAll(new Dead('no such user')), 1, 'failed: no such user'],
    groupedUnrecoverable: [() => failAll(new UnrecoverableError('card declined')), 1, 'failed: card declined'],
    steps: [async (job, n) => {
      if (job.data.step === 4) return 'all steps';
      await job.updateData({ step: n });
      await (n % 2 ? job.moveToDelayed(Date.now() + 300, job.token) : job.moveToWait(job.token));
      throw n % 2 ? new DelayedError() : new WaitingError();
    }, 5, 'all steps'],
    failsBetweenSteps: [(job, n) => (n % 2 ? fail(new Error('down')) : job.moveToWait().then(() => fail(new WaitingError()))), 5, 'failed: down'],
    flow: [(job) => job.moveToWaitingChildren(job.token), 1, 'failed: flows are not supported; add the next job from the processor'],
  };
  if (bullmq.Job.prototype.discard) cases.discarded = [(job) => fail(job.discard() ?? new Error('no')), 1, 'failed: no'];
  const runs = {};
  serve((job) => cases[job.name][0](job, (runs[job.id] = (runs[job.id] ?? 0) + 1)));
  void fair.dispatch(8);
  await fair.addBulk(Object.keys(cases).map((id) => ({ name: id, data: {}, opts: { tenant, jobId: id } })));
  await fair.add('late', {}, { tenant, jobId: 'late', delay: 500, deadlineAt: new Date(Date.now() + 100) });
  cases.late = [null, undefined, 'failed: its deadline passed'];

  await until(() => Object.keys(cases).every((id) => told.callers[id]));
  await sleep(2500); // the dispatcher looks at the dead letters
  for (const [id, [, count, result]] of Object.entries(cases)) {
    assert.deepEqual([id, runs[id], told.callbacks[id], told.callers[id].map((v) => v ?? undefined)], [id, count, [result], [result]]);
  }
  const failed = Object.keys(cases).filter((id) => /^failed/.test(cases[id][2])).sort();
  assert.deepEqual([await dead(), await payloads()], [failed, failed]);

  const codes = await node.failureCodes(name);
  assert.deepEqual([codes.broken, codes.unrecoverable, codes.permanent], ['Error', 'UnrecoverableError', 'Dead']);

  await node.ctl('dead', 'redrive', name, '--key-prefix', 'failsBetweenSteps');
  await until(() => told.callers.failsBetweenSteps.length === 2);
  assert.equal(runs.failsBetweenSteps, 11); // three more failures, each after a step
});

test('an ordered job keeps its place, and a moved job its lock', { skip }, async (t) => {
  const { node, fair, serve, told } = await setUp(t);
  const runs = [];
  serve(async (job) => {
    runs.push(job.id);
    if (job.id === 'second' || runs.length === 2) return;
    await job.moveToDelayed(Date.now() + (job.id === 'later' ? 600_000 : 0));
    throw new DelayedError();
  });
  await fair.addBulk(['first', 'second'].map((jobId) => ({ name, data: {}, opts: { tenant, jobId, lockKey: 'account', ordered: true } })));
  void fair.dispatch(4);
  await until(() => told.callers.first && told.callers.second);
  assert.deepEqual(runs, ['first', 'first', 'second']);

  await fair.add(name, {}, { tenant, jobId: 'later', lockKey: 'account', maxHoldMs: 60_000 });
  await until(async () => runs.includes('later') && (await node.entries(name))[0].state === 'ENTRY_STATE_QUEUED');
  const [later] = await node.entries(name);
  assert.deepEqual([later.lock_key, later.max_hold], ['account', '60s']);
});

test('a processor that stops after it was abandoned spends its attempt', { skip }, async (t) => {
  const { node, fair, serve, told } = await setUp(t, shortTtl);
  const signals = [];
  serve((job, claim) => {
    signals.push(claim.signal);
    return new Promise((_, reject) => (claim.signal.onabort = () => setTimeout(reject, 6000, claim.signal.reason)));
  });
  void fair.dispatch(4);
  await fair.add(name, {}, { tenant, jobId: 'hung', maxHoldMs: 3000, maxAttempts: 2 });
  await until(() => told.callers.hung);
  assert.deepEqual(told.callers.hung, ['failed: its last claim reached its max_hold']);
  assert.deepEqual(signals.map(({ reason }) => reason.reason), ['MAX_HOLD', 'MAX_HOLD']);
  assert.deepEqual(await node.failureCodes(name), { hung: 'admit.max_hold' });
});

test('two dispatchers report each job that died unseen once', { skip }, async (t) => {
  const { fair, serve, told } = await setUp(t);
  const opts = { tenant, delay: 500, deadlineAt: new Date(Date.now() + 100) };
  const keys = await fair.addBulk(Array(60).fill({ name: 'late', data: {}, opts }));
  void fair.dispatch(2);
  void fair.dispatch(2);
  serve(() => {});
  await until(() => keys.every((key) => told.callers[key]));
  assert.deepEqual(Object.values(told.callers).flat(), Array(60).fill('failed: its deadline passed'));
});

test('a job that succeeds during an outage is over', { skip }, async (t) => {
  const { node, fair, serve, told, payloads, dead } = await setUp(t, { ...shortTtl, clientOptions: { retryForMs: 0 } });
  let [runs, finish] = [0];
  const outage = new Promise((resolve) => (finish = resolve));
  serve(() => (runs++, outage));
  void fair.dispatch(2);
  for (const maxAttempts of [1, 2]) await fair.add('send', {}, { tenant, maxAttempts, jobId: `of-${maxAttempts}` });
  await until(() => runs === 2);
  node.child.kill('SIGKILL');
  await once(node.child, 'exit');
  finish('sent');
  await until(() => Object.keys(told.callers).length === 2);
  start(node.child.spawnfile, node.child.spawnargs.slice(1));
  await until(async () => (await payloads()).length === 0);
  assert.deepEqual([runs, told.callers, await dead(), await node.entries(name)], [2, { 'of-1': ['sent'], 'of-2': ['sent'] }, [], []]);
});

test('a delayed job waits in admit with its options, and holds no place', { skip }, async (t) => {
  const { node, fair, serve, told } = await setUp(t);
  serve(async (job) => {
    if (job.name === 'now') return 'sent';
    await job.moveToDelayed(Date.now() + 3_600_000, job.token);
    throw new DelayedError();
  });
  void fair.dispatch(1);
  await fair.add('later', {}, { tenant, route: 'eu', cost: 3, maxAttempts: 7 });
  await fair.add('now', {}, { tenant, delay: 1_800_000, maxAttempts: 7 });
  const key = await fair.add('now', {}, { tenant: 'other', delay: 500 });
  await until(() => told.callers[key]);
  assert.deepEqual(told.callers, { [key]: ['sent'] });
  const entries = (await node.entries(name)).map((e) => [Math.round((Date.parse(e.due_at) - Date.now()) / 600_000), e.route, e.cost, e.max_attempts]);
  assert.deepEqual(entries, [[3, undefined, undefined, 7], [6, 'eu', '3', 7]]);
});

test('job IDs and dedupe', { skip }, async (t) => {
  const { fair, serve, told, payloads } = await setUp(t);
  const add = (data, options) => fair.add('send', data, { tenant, jobId: 'order-7', ...options });
  assert.deepEqual([await add('first', { dedupe: true }), await add('second')], Array(2).fill('order-7'));
  serve((job) => job.data);
  void fair.dispatch(2);
  await until(() => told.callers['order-7']);
  await add('recently done', { dedupe: true });
  assert.deepEqual(await payloads(), []);
  await add('again');
  await until(() => told.callers['order-7'].length === 2);
  assert.deepEqual(told.callers, { 'order-7': ['first', 'again'] });
});

test("another tenant's job ID is refused", { skip }, async (t) => {
  const { node, fair, payloads } = await setUp(t);
  await fair.add('send', {}, { tenant, jobId: 'order-7' });
  await assert.rejects(fair.add('send', {}, { tenant: 'other', jobId: 'order-7', dedupe: true }), /jobId "order-7" belongs to another tenant's job/);
  const jobs = [[tenant, 'new'], [tenant, 'new'], ['other', 'new'], ['other', 'order-7'], ['other', 'own']];
  const { results } = await fair.addBulk(jobs.map(([tenant, jobId]) => ({ name, data: {}, opts: { tenant, jobId } }))).catch((error) => error);
  assert.deepEqual(results.map(({ status }) => status), ['SCHEDULED', 'DUPLICATE', 'ERROR', 'ERROR', 'SCHEDULED']);
  assert.deepEqual([await payloads(), (await node.entries(name)).length], [['new', 'order-7', 'own'], 3]);
});

test('a job cannot bypass admit', { skip }, async (t) => {
  const { queue, serve, told } = await setUp(t);
  for (const method of ['add', 'addBulk', 'upsertJobScheduler']) await assert.rejects(queue[method]('send', {}), /would bypass admit; call FairQueue/);
  const unwrapped = new bullmq.Queue(name, { connection: queue.opts.connection });
  await unwrapped.add('send', null, { jobId: 'direct' }).finally(() => unwrapped.close());
  serve(() => 'sent');
  await until(() => told.callers.direct);
  assert.deepEqual(told.callers, { direct: ['failed: job direct has no claim; add it with FairQueue.add'] });
});

test('remove ends a queued or running job, and cancelJob fails an attempt', { skip }, async (t) => {
  const { node, fair, queue, serve, told, payloads } = await setUp(t, shortTtl);
  const started = new Set();
  const worker = serve(async (job, claim, signal) => {
    if (claim.attempt > 1) return 'retried';
    started.add(job.id);
    await Promise.race([once(claim.signal, 'abort'), once(signal, 'abort')]);
    throw new Error('stopped');
  });
  void fair.dispatch(2);
  for (const jobId of ['removed', 'cancelled', 'queued']) await fair.add('send', {}, { tenant, jobId });
  await until(() => started.size === 2);
  await fair.remove({ tenant: 'other', key: 'queued' });
  assert.equal((await payloads()).length, 3);
  assert.deepEqual([await fair.remove({ tenant, key: 'queued' }), await fair.remove({ tenant, key: 'removed' })], ['CANCELLED', 'RUNNING']);
  worker.cancelJob('cancelled');
  await until(async () => told.callers.cancelled && (await queue.getJobCountByTypes('active', 'wait', 'delayed')) === 0);
  assert.deepEqual([told.callers, await payloads(), await node.entries(name)], [{ cancelled: ['retried'] }, [], []]);
});

test('addBulk reports each job, and sweep removes what was unscheduled', { skip }, async (t) => {
  const { client, fair, redis, payloads } = await setUp(t);
  const jobs = ids('k', 1500).map((jobId) => ({ name: 'send', data: {}, opts: { tenant, jobId } }));
  jobs[7].opts.category = 'typo';
  const error = await fair.addBulk([...jobs, jobs[1499]]).catch((error) => error);
  assert(error instanceof AddBulkError);
  assert.deepEqual([error.keys[7], error.results[7].error.reason, error.results[1500].status], ['k7', 'UNKNOWN_CATEGORY', 'DUPLICATE']);

  for (const key of ['k0', 'k1']) await client.unschedule(name, { tenant, key });
  await fair.addBulk([jobs[1]]); // its ID is free again
  assert.equal(await fair.sweep({ olderThanMs: 1000 }), 0);
  await sleep(1000);
  assert.equal(await fair.sweep({ olderThanMs: 1000 }), 1);
  assert.deepEqual(await payloads(), ids('k', 1500).filter((key) => key !== 'k0' && key !== 'k7').sort());
  assert.equal(await redis.exists(`bull:${name}:admit:missing`), 0);
});

test('racing producers run a job once', { skip }, async (t) => {
  const { node, client, fair } = await setUp(t);
  await fair.add('send', {}, { tenant, jobId: 'job' });
  fair.jobs.isScheduled = async () => false; // it looked a moment earlier
  await client.claim(name, {}, () => fair.add('send', {}, { tenant, jobId: 'job' }));
  assert.deepEqual(await node.entries(name), []);
});

test('a dead letter that succeeded does not stop its order', { skip }, async (t) => {
  const { client, fair, work, finished } = await setUp(t);
  for (const id of ['first', 'second']) await fair.add('send', { id }, { tenant, jobId: id, lockKey: 'order', ordered: true });
  await assert.rejects(client.claim(name, {}, () => Promise.reject(new Dead())), Dead); // as if its last release was lost
  const payload = await fair.jobs.store.get('first');
  await fair.jobs.store.swap(payload, payload.with({ done: true }));
  work();
  void fair.dispatch(1);
  await finished(['second']);
});

test('a payload of the previous release runs, and is not swept', { skip }, async (t) => {
  const { client, fair, redis, work, finished } = await setUp(t);
  await redis.hset(`bull:${name}:admit:payloads`, 'old', JSON.stringify({ name: 'send', data: { id: 'old' } }));
  await client.schedule(name, { tenant, key: 'old' });
  assert.equal(await fair.sweep({ olderThanMs: 0 }), 0);
  work();
  void fair.dispatch(1);
  await finished(['old']);
});

test('an option that cannot be honoured is refused, with the alternative', { skip }, async (t) => {
  const { fair, errors, payloads } = await setUp(t, { defaultJobOptions: { lifo: true, removeOnComplete: true } });
  assert.deepEqual(errors, [`ignoring a default of queue "jobs": option "lifo" is not supported: a tenant's jobs run in order; use a route, or an earlier dueAt`]);
  for (const [options, message] of [
    [{ priority: 1 }, /use a category/], [{ lifo: true }, /use a route/], [{ repeat: { every: 1 } }, /job scheduler/],
    [{ deduplication: { id: 'a' } }, /use jobId/], [{ parent: {} }, /flows/], [{ removeOnFail: 100 }, /dead letters/],
    [{ jobId: '12' }, /add a prefix/], [{ jobId: 'a:b' }, /add a prefix/], [{ jobId: 'meta' }, /add a prefix/], [{ jobId: 'a\nb' }, /key/],
    [{ dedupe: true }, /needs a jobId/], [{ delay: 1, dueInMs: 1 }, /only one of/],
    [{ sizeLimit: 5 }, /has 11 bytes/], [{ backoff: -1 }, /backoff must be/], [{ backoff: { type: 'fixed', jitter: 2 } }, /jitter must be a number from 0 to 1/],
  ]) {
    await assert.rejects(fair.add('send', { to: 'a@' }, { tenant, ...options }), message);
  }
  assert.deepEqual(await payloads(), []);
});

describe('a processor that reaches max_hold', { skip, concurrency: true }, () => {
  const returns = ({ signal }) => signal.aborted || once(signal, 'abort');
  for (const [ending, options, firstRun, lastAttempt] of [
    ['returns', {}, returns, 1],
    ['throws', {}, async (claim) => {
      await returns(claim);
      claim.signal.throwIfAborted();
    }, 2],
    ['hangs', { retryHung: true }, () => new Promise(() => {}), 2],
  ]) {
    test(ending, async (t) => {
      const { fair, serve, told } = await setUp(t);
      await assert.rejects(fair.dispatch({ retryHung: true }), /unknown option "retryHung"/);
      serve(async (job, claim) => {
        if (claim.attempt === 1) await firstRun(claim);
        return claim.attempt;
      }, options);
      void fair.dispatch(2);
      await fair.add('send', {}, { tenant, jobId: 'job', maxHoldMs: 6000 });
      await until(() => told.callers.job);
      assert.deepEqual(told.callers.job, [lastAttempt]);
    });
  }
});
