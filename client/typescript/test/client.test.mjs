import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, Dead, Drained, Throttled } from '@admitd/client';
import { admitctl, dir, startNode, startSidecar, until } from './servers.mjs';

const buckets = [{ name: 'provider', scope: 'POOL', capacity: 10, refill: 1, period: '3600s' }];
const node = await startNode([
  ...['locks', 'dates', 'stop', 'drain', 'cancel', 'bulk', 'ids'].map((name) => ({ name })),
  ...['tokens', 'throttle'].map((name) => ({ name, buckets })),
  { name: 'outcomes', retry: { base: '3600s', max: '3600s' } },
  { name: 'batches', lanes: [{ name: 'bulk', batch: { size: 3, only: true } }] },
  { name: 'single', max_active: 1 },
  { name: 'small', limits: { entries: 1, entries_per_tenant: 1 } },
]);
const tenant = 'acme';
const entries = (...keys) => keys.map((key) => ({ tenant, key: String(key) }));

function connect(t, options, address = node.address) {
  const client = new Client(address, options);
  t.after(() => client.close());
  return client;
}

test('a generated request ID ends with its permit', async (t) => {
  const ids = async () => Number((await node.ctl('health', 'ids')).pools[0].limits.find(({ limit }) => limit === 'request_ids').used ?? 0);
  assert.equal(await connect(t).permit('ids', { tenant }, ids), 1);
  assert.equal(await ids(), 0);
});

test('a lock is held beyond its TTL, then passes to the next waiter', async (t) => {
  const client = connect(t);
  const lock = { tenant, lockKey: 'report', ttlMs: 3000 };
  const { fence, waiter } = await client.permit('locks', lock, async ({ fence }) => {
    const waiter = client.permit('locks', lock, (next) => next.fence);
    await assert.rejects(client.permit('locks', { ...lock, maxWaitMs: 3500 }, assert.fail), { name: 'ShedError', reason: 'LOCK_BUSY' });
    return { fence, waiter };
  });
  assert((await waiter) > fence);
});

test('a cancelled wait holds nothing', async (t) => {
  const client = connect(t);
  const lock = { tenant, lockKey: 'cancelled' };
  await client.permit('locks', lock, () =>
    assert.rejects(client.permit('locks', { ...lock, signal: AbortSignal.timeout(300) }, assert.fail), { name: 'TimeoutError' }));
  assert.equal(await client.permit('locks', { ...lock, maxWaitMs: 0 }, () => 'free'), 'free');
});

test('a waiter that is cancelled as the slot frees holds nothing', async (t) => {
  const [holder, client] = [connect(t), connect(t)];
  const options = { tenant, ttlMs: 600_000, maxWaitMs: 20_000 };
  for (let round = 0; round < 30; round++) {
    const abort = new AbortController();
    let waiter;
    await holder.permit('single', options, async () => {
      waiter = client.permit('single', { ...options, signal: abort.signal }, () => {}).catch((error) => assert.equal(error.name, 'AbortError'));
      await sleep(10);
      [queueMicrotask, setImmediate, setTimeout][round % 3](() => abort.abort()); // while the release is on its way
    });
    await waiter;
  }
  assert.equal(await holder.permit('single', options, () => 'free'), 'free');
});

test('tokens are settled, and a denial has its details', async (t) => {
  const client = connect(t);
  await client.permit('tokens', { tenant, cost: 10, rateOnly: true }, (permit) => permit.setActualCost(0));
  await client.take('tokens', { tenant, cost: 10, maxWaitMs: 0 });
  const shed = await client.take('tokens', { tenant, maxWaitMs: 0 }).catch((error) => error);
  assert.deepEqual([shed.reason, shed.limits[0].name, shed.limits[0].capacity, shed.shedding.lanes.length], ['POOL_RATE', 'provider', 10, 1]);
  assert(shed.retryAfterMs > 3_000_000 && shed.retryAfterMs <= 3_600_000);
  await assert.rejects(client.take('tokens', { tenant, cost: 11 }), { reason: 'NEVER_GRANTABLE', maxGrantable: 10 });
});

test('Throttled pauses the pool, unless it names a wrong bucket', async (t) => {
  const errors = [];
  const client = connect(t, { onError: (error) => errors.push(error) });
  for (const bucket of ['typo', 'not a name', undefined]) {
    const throttled = new Throttled({ retryAfterMs: Infinity, bucket });
    await assert.rejects(client.permit('throttle', { tenant, maxWaitMs: 0 }, () => Promise.reject(throttled)), Throttled);
  }
  await assert.rejects(client.take('throttle', { tenant, maxWaitMs: 0 }), { reason: 'PROVIDER_PAUSED' });
  assert.match(String(errors), /typo/);
});

test('bad input is an error', async (t) => {
  const client = connect(t);
  const schedule = (fields) => client.schedule('dates', { tenant, key: 'k', ...fields });
  await assert.rejects(client.permit('locks', { tenant, lock_key: 'a' }, assert.fail), /unknown option "lock_key".*lockKey/);
  await assert.rejects(client.take('locks', {}), /tenant must be a string/);
  await assert.rejects(client.take('locks', { tenant, cost: 1.5 }), /cost must be .* got 1.5/);
  await assert.rejects(client.permit('locks', { tenant, costIfLost: 0 }, assert.fail), /costIfLost must be an integer, 1 or more, got 0/);
  await assert.rejects(client.take('locks', { tenant, cost: 0 }), { reason: 'INVALID_FIELD' });
  await assert.rejects(schedule({ dueAt: Date.now() }), /dueAt must be a valid Date/);
  await assert.rejects(schedule({ dueAt: new Date('soon') }), /dueAt must be a valid Date/);
  await assert.rejects(schedule({ dueAt: new Date(), dueInMs: 0 }), /not both/);
  await assert.rejects(client.work('locks', assert.fail, 0), /concurrency must be/);
  await assert.rejects(client.work('typo', assert.fail), { code: 'NOT_FOUND', reason: 'POOL_NOT_FOUND', metadata: { pool: 'typo' } });
  assert.throws(() => new Client([]), /invalid address/);
  assert.throws(() => new Client(node.address, { token: 'secret' }), /needs caCert/);
  assert.throws(() => new Client({ token: 'secret' }), (error) => error instanceof TypeError && !error.message.includes('secret'));
  assert.throws(() => new Throttled(30), /must be an object/);
});

test('a Date sets the due time', async (t) => {
  const client = connect(t);
  const past = new Date(Date.now() - 5000);
  await client.schedule('dates', [{ tenant, key: 'tomorrow', dueAt: new Date(Date.now() + 86_400_000) }, { tenant, key: 'past', dueAt: past }]);
  const claims = [];
  void client.work('dates', (claim) => claims.push(claim), 2);
  await until(() => claims.length);
  await client.close();
  assert.deepEqual(claims.map((claim) => claim.key), ['past']);
  assert(Math.abs(claims[0].dueAt - past) < 1000);
});

test('schedule splits large arrays and throws for rejected entries', async (t) => {
  const client = connect(t);
  const results = await client.schedule('bulk', entries(...Array(1001).keys()));
  assert.equal(results.filter(({ status }) => status === 'SCHEDULED').length, 1001);
  await assert.rejects(client.schedule('small', entries('a', 'b')), /ScheduleError: 1 of 2 .* QUEUE_FULL/);
  await assert.rejects(client.schedule('small', { tenant, key: 'c' }), { name: 'ShedError', reason: 'QUEUE_FULL' });
});

test('an exception keeps the entry', async (t) => {
  const errors = [];
  const client = connect(t, { onError: (error) => errors.push(error) });
  const thrown = { error: new Error('boom'), nothing: undefined, dead: new Dead() };
  await client.schedule('outcomes', entries('done', ...Object.keys(thrown)));
  void client.work('outcomes', ({ key }) => key in thrown && Promise.reject(thrown[key]), 4);
  await until(() => errors.length >= 3);
  await client.close();
  assert.deepEqual((await node.entries('outcomes')).map((entry) => entry.key).sort(), ['error', 'nothing']);
  assert.equal((await node.ctl('dead', 'list', 'outcomes')).entries[0].key, 'dead');
});

test('a stopping worker finishes its claims and takes no more', async (t) => {
  const client = connect(t);
  await client.schedule('stop', entries(1, 2, 3, 4, 5));
  const stop = new AbortController();
  let started = 0;
  await client.work('stop', ({ signal }) => {
    if (++started === 2) stop.abort();
    return sleep(100, null, { signal });
  }, { concurrency: 2, signal: stop.signal });
  assert.equal((await node.entries('stop')).length, 3);
});

test('drainTimeoutMs interrupts a handler', async (t) => {
  const errors = [];
  const client = connect(t, { onError: (error) => errors.push(error) });
  await client.schedule('drain', entries(1));
  await client.work('drain', ({ signal }) => {
    void client.close();
    return sleep(20_000, null, { signal });
  }, { drainTimeoutMs: 10 });
  assert(errors[0].cause instanceof Drained);
});

test('unscheduling aborts the claim', async (t) => {
  const client = connect(t);
  await client.schedule('cancel', entries(1));
  let reason;
  await client.work('cancel', async ({ key, signal }) => {
    await Promise.all([once(signal, 'abort'), client.unschedule('cancel', { tenant, key })]);
    reason = signal.reason;
    void client.close();
  }, { ttlMs: 6000 });
  assert.deepEqual([reason.name, reason.cancelled], ['LeaseLost', true]);
});

test('workBatches groups the claims of one permit', async (t) => {
  const client = connect(t);
  await client.schedule('batches', entries(1, 2, 3, 4, 5, 6));
  const sizes = [];
  void client.workBatches('batches', (claims) => sizes.push(claims.length), 6);
  await until(async () => (await node.entries('batches')).length === 0);
  assert.deepEqual(sizes, [3, 3]);
});

test('Unix socket', async (t) => {
  const client = connect(t, {}, await startSidecar(node.address));
  assert.equal(await client.permit('locks', { tenant }, (permit) => permit.tenant), tenant);
  assert.equal((await client.take('locks', { tenant })).pool, 'locks');
});

test('TLS with a bearer token or a client certificate', async (t) => {
  const file = (name) => join(dir, 'tls', name);
  await admitctl('certs', 'init', '--dir', 'tls', 'node=127.0.0.1', '--client', 'app');
  const [caCert, tokenFile] = [file('ca.crt'), file('token')];
  writeFileSync(tokenFile, await admitctl('token', 'new', 'app', '--role', 'admin', '--file', file('tokens')));
  await admitctl('token', 'new', 'app', '--certificate', '--file', file('tokens'));
  const { address } = await startNode([{ name: 'secure' }], {
    flags: ['--tls-cert', file('node.crt'), '--tls-key', file('node.key'), '--tls-client-ca', caCert, '--tokens-file', file('tokens')],
    ctlFlags: ['--ca-cert', caCert, '--token-file', tokenFile],
  });
  const take = (options) => connect(t, { caCert, ...options }, address).take('secure', { tenant });
  await take({ tokenFile });
  await take({ cert: file('app.crt'), certKey: file('app.key') });
  await assert.rejects(take({ token: 'wrong' }), { code: 'UNAUTHENTICATED' });
});

test('generators are rejected', async (t) => {
  const client = connect(t);
  const error = { name: 'TypeError', message: /not a generator/ };
  for (const work of [function* () { yield; }, async function* () { yield; }]) {
    await assert.rejects(client.permit('locks', { tenant }, work), error);
    await assert.rejects(client.work('locks', work), error);
    await assert.rejects(client.workBatches('locks', work, 1), error);
  }
});

test('an outage ends an unlimited wait', async (t) => {
  const client = connect(t, { retryForMs: 100 }, `unix:${join(dir, 'absent.sock')}`);
  const signal = AbortSignal.timeout(30_000); // fires first if retries last as long as the 60 s wait
  await assert.rejects(client.permit('locks', { tenant, signal }, assert.fail), { code: 'UNAVAILABLE' });
});
