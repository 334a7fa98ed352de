// Locks, order, max_hold, revocation, catch_up and failure codes.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Client, Dead, NothingFound, RpcError } from '@admitd/client';
import grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { slow, startNode, until } from './servers.mjs';

const retry = { max_attempts: 1, base: '0.1s' };
const node = await startNode([
  ...['recurring', 'codes', 'permits', 'slow', 'hung', 'stuck', 'long', 'outage', 'closed', 'exits'].map((name) => ({ name, retry, events: {} })),
  { name: 'order', retry, buckets: [{ name: 'per-user', scope: 'KEY', key: 'user', capacity: 1, refill: 1, period: '10h' }] },
  { name: 'full', lanes: [{ name: 'high' }, { name: 'low' }], categories: { urgent: 'high' }, limits: { entries_per_tenant: 100 } },
  { name: 'batches', retry, lanes: [{ name: 'bulk', batch: { size: 3 } }] },
]);
const tenant = 'acme';
const drained = (pool) => until(async () => (await node.entries(pool)).length === 0);
const aborted = ({ signal }) => once(signal, 'abort').then(() => signal.throwIfAborted());

function connect(t, onError = () => {}) {
  const client = new Client(node.address, { onError });
  t.after(() => client.close());
  return client;
}

// Loading blocks the event loop, so it must not happen while a permit needs renewing.
const includeDirs = [fileURLToPath(new URL('../../../proto', import.meta.url))];
const { PolicyService } = grpc.loadPackageDefinition(loadSync('admit/v1/policy_service.proto', { includeDirs })).admit.v1;

async function revoke(workerId) {
  const stub = new PolicyService(node.address, grpc.credentials.createInsecure());
  await promisify(stub.RevokePermits.bind(stub))({ pool: 'permits', workerId }).finally(() => stub.close());
}

test('order and keys', async (t) => {
  const client = connect(t);
  const [runs, keys] = [[], { user: 'u7' }];
  await client.take('order', { tenant, keys });
  await client.schedule('order', { tenant, key: 'limited', keys });
  await client.schedule('order', ['first', 'second'].map((key) => ({ tenant, key, lockKey: 'account', ordered: true, maxAttempts: 2 })));
  void client.work('order', ({ key }) => assert(runs.push(key) > 1), 4);
  await until(async () => (await node.entries('order')).length <= 1);
  assert.deepEqual(runs, ['first', 'first', 'second']);
});

test('catchUp: LATEST', async (t) => {
  const client = connect(t);
  const entry = { tenant, key: 'sync', everyMs: 3_600_000, dueAt: new Date(Date.now() - 36_060_000) };
  await assert.rejects(client.schedule('recurring', { ...entry, catchUp: true }), /catchUp must be 'OLDEST' or 'LATEST', got true/);
  await client.schedule('recurring', { ...entry, catchUp: 'LATEST' });
  const { dueAt } = await new Promise((resolve) => void client.work('recurring', resolve));
  assert.equal(dueAt - entry.dueAt, 36_000_000);
});

test('failure codes', async (t) => {
  class Declined extends TypeError {}
  class Base extends Error {
    name = 'Base';
  }
  class Derived extends Base {}
  const cycle = new Dead();
  // The code that the handler sets, what it throws, and the code of the dead letter.
  const cases = {
    plain: ['', new RangeError('secret'), 'RangeError'],
    subclass: ['', new Declined(), 'Declined'],
    derived: ['', new Derived(), 'Derived'],
    named: ['', new DOMException('late', 'TimeoutError'), 'TimeoutError'],
    cause: ['', new Dead('no', { cause: new Declined() }), 'Declined'],
    cycle: ['', Object.assign(cycle, { cause: cycle }), 'Dead'],
    object: ['', { name: 'Ada' }, 'Object'],
    nothing: ['', null, ''],
    getter: ['', Object.defineProperty(new Error(), 'name', { get: assert.fail }), ''],
    given: ['smtp/550', new Error(), 'smtp/550'],
    reserved: ['admit.revoked', new Error(), 'admit_revoked'],
    long: [`a b\n${'é'.repeat(200)}`, new Error(), `a_b${'_'.repeat(125)}`],
    done: ['unused'],
    miss: ['unused', new NothingFound()],
  };
  const client = connect(t);
  await client.schedule('codes', Object.keys(cases).map((key) => ({ tenant, key })));
  void client.work('codes', (claim) => {
    const [code, error] = cases[claim.key];
    claim.setFailureCode(code);
    if (error !== undefined) throw error;
  }, { workerId: 'w1' });
  await drained('codes');
  const expected = Object.fromEntries(Object.entries(cases).filter(([, row]) => row.length === 3).map(([key, row]) => [key, row[2]]));
  assert.deepEqual(await node.failureCodes('codes'), expected);
  const { value: event } = await client.events('codes', { types: ['admit.entry.dead'], fromStart: true }).next();
  assert.deepEqual([event.workerId, event.failureCode], ['w1', expected[event.key]]);
});

for (const [ttlMs, mostRenewals] of [[3000, 4], [30_000, 3]]) {
  test(`maxHoldMs ends a permit without extra renewals, with a TTL of ${ttlMs} ms`, async (t) => {
    const client = connect(t);
    const { mock } = t.mock.method(client.keeper, 'renew');
    await assert.rejects(client.permit('permits', { tenant, ttlMs, maxHoldMs: 4000 }, aborted), { name: 'LeaseLost', reason: 'MAX_HOLD' });
    assert(mock.callCount() >= 1 && mock.callCount() <= mostRenewals, `${mock.callCount()} renewals`);
  });
}

describe('long holds', { concurrency: true, skip: slow('waits for time limits') }, () => {
  /** A permit expires unless it is renewed in the last two thirds of this, which must outlast a stall. */
  const maxHoldMs = 6000;

  test('work gets its whole hold', async (t) => {
    const client = connect(t);
    t.mock.method(client.keeper, 'renew', () => {}); // it must not depend on a late renewal
    await client.schedule('slow', { tenant, key: 'slow', maxHoldMs: 10_000 });
    void client.work('slow', ({ signal }) => sleep(8700, undefined, { signal }), { ttlMs: 30_000 });
    await drained('slow');
    assert.deepEqual(await node.failureCodes('slow'), {});
  });

  test('a hung handler keeps its lock and is reported', async (t) => {
    const errors = [];
    const client = connect(t, (error) => errors.push(error.message));
    await client.schedule('hung', ['hung', 'next'].map((key) => ({ tenant, key, lockKey: 'account', ordered: true })));
    void client.work('hung', ({ key }) => key === 'hung' && until(() => errors.length > 0), { concurrency: 2, maxHoldMs });
    await drained('hung');
    await until(() => errors.length > 0);
    assert.equal(errors[0], 'attempt 1 of "hung" still runs after a request to stop (MAX_HOLD)');
    assert.deepEqual(await node.failureCodes('hung'), {});
  });

  test('an abandoned handler is renewed and released after close', async (t) => {
    const client = connect(t);
    await client.schedule('closed', { tenant, key: 'slow' });
    await client.work('closed', async () => {
      await client.close();
      await sleep(7000);
    }, { ttlMs: 6000, maxHoldMs });
    await drained('closed');
    assert.deepEqual(await node.failureCodes('closed'), {});
    await until(() => client.keeper.cluster.closed);
  });

  test('renewing for an abandoned handler does not keep the process alive', async (t) => {
    await connect(t).schedule('exits', { tenant, key: 'hung' });
    const program = `const client = new (require('@admitd/client').Client)('${node.address}');
      client.work('exits', () => new Promise(() => client.close()), { maxHoldMs: ${maxHoldMs} });`;
    await promisify(execFile)(process.execPath, ['-e', program], { timeout: 180_000 });
  });
});

test('a grant from take has no cost setters', async (t) => {
  const grant = await connect(t).take('permits', { tenant });
  assert.deepEqual(Object.keys(grant), ['pool', 'tenant', 'lane', 'fence', 'shedding', 'limits']);
});

test('hung handlers make room until the worker stops', { timeout: 60_000 }, async (t) => {
  const client = connect(t);
  const real = setTimeout;
  const runs = [];
  await client.schedule('stuck', Array.from({ length: 12 }, (_, i) => ({ tenant, key: `hung-${i}` })));
  await assert.rejects(client.work('stuck', async (claim) => {
    if (runs.push(claim.tenant) === 1) await client.schedule('stuck', { tenant: 'other', key: 'healthy' });
    if (claim.tenant !== tenant) return;
    await client.unschedule('stuck', { tenant, key: claim.key });
    // Lose the claim now, and skip the time that the handler has to return.
    const { mock } = t.mock.method(globalThis, 'setTimeout', (callback) => real(callback, 0));
    for (const lease of [...client.workers][0].held) Object.assign(lease, { holdEnds: 0 }).checkClock();
    mock.restore();
    await client.keeper.cluster.call('Release', { token: claim.token, outcome: 'FAILED' });
    await new Promise(() => {});
  }), /too many handlers are hung \(10\)/);
  assert.deepEqual(runs.toSorted(), [...Array(10).fill(tenant), 'other']);
});

test('a worker at its hung limit leaves a long job', { timeout: 60_000 }, async (t) => {
  const client = connect(t);
  let long;
  await client.schedule('long', { tenant, key: 'long' });
  await assert.rejects(client.work('long', (claim) => {
    long = claim;
    const [worker] = client.workers;
    for (let i = 0; i < 10; i++) worker.abandon([{ claim }], { reason: 'MAX_HOLD' });
    return sleep(50_000, undefined, { ref: false }).then(() => (long = undefined));
  }), /too many handlers are hung/);
  assert.equal(long.signal.reason.name, 'Drained');
});

test('a stopping worker waits for background releases', async (t) => {
  const client = connect(t);
  const { cluster } = client.keeper;
  const call = cluster.call.bind(cluster);
  let releases = 0;
  t.mock.method(cluster, 'call', (method, ...rest) =>
    method === 'Release' && releases++ === 0 ? Promise.reject(new RpcError('UNAVAILABLE', 'down')) : call(method, ...rest));
  await client.schedule('outage', { tenant, key: 'job' });
  await client.work('outage', () => void client.close());
  assert.deepEqual(await node.entries('outage'), []);
});

test('a failed poll is repeated, which recovers its claims', { timeout: 60_000 }, async (t) => {
  const client = connect(t);
  const { cluster } = client.keeper;
  const call = cluster.call.bind(cluster);
  let polls = 0;
  t.mock.method(cluster, 'call', async (method, ...rest) => {
    const reply = await call(method, ...rest);
    if (method === 'NextDue' && polls++ === 0) throw new RpcError('UNAVAILABLE', 'the response was lost');
    return reply;
  });
  await client.schedule('outage', { tenant, key: 'polled' });
  const { attempt } = await new Promise((resolve) => void client.work('outage', resolve));
  assert.equal(attempt, 1);
});

test('a batch that stops at its max_hold expires', async (t) => {
  const client = connect(t);
  await client.schedule('batches', ['a', 'b', 'c'].map((key) => ({ tenant, key })));
  void client.workBatches('batches', ([claim]) => aborted(claim), { concurrency: 3, maxHoldMs: 1000 });
  await drained('batches');
  assert.deepEqual(Object.values(await node.failureCodes('batches')), Array(3).fill('admit.max_hold'));
});

test('a renewal or a release learns of a revocation', async (t) => {
  const client = connect(t);
  for (const [options, work] of [[{ ttlMs: 6000 }, aborted], [{ ttlMs: 30_000, maxHoldMs: 9000 }, aborted], [{ ttlMs: 60_000 }, () => {}]]) {
    const revoked = client.permit('permits', { tenant, workerId: 'w1', ...options }, (permit) => Promise.all([work(permit), revoke('w1')]));
    await assert.rejects(revoked, { name: 'LeaseLost', reason: 'REVOKED' });
  }
});

test('a later call does not overtake a shed ordered entry', async (t) => {
  const entries = Array.from({ length: 1002 }, (_, i) => ({ tenant, key: `k${i}`, lockKey: 'l', ordered: true }));
  Object.assign(entries[1000], { category: 'urgent' }); // its lane still has room
  Object.assign(entries[1001], { category: 'urgent', lockKey: 'other' });
  const { results } = await connect(t).schedule('full', entries).catch((error) => error);
  assert.deepEqual(results.slice(999).map((r) => r.status), ['SHED', 'SHED', 'SCHEDULED']);
});
