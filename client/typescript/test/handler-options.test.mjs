// resultDecides, retryHung, batchSize and BatchError.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { BatchError, Client, Dead } from '@admitd/client';
import { leaseOf } from '../dist/lease.js';
import { slow, startNode, until } from './servers.mjs';

const pools = ['decided', 'inferred', 'unseen', 'own', 'returned', 'misnamed', 'cancel', 'hung', 'sizes'];
const lanes = [{ name: 'bulk', batch: { size: 3 } }];
const node = await startNode([{ name: 'permits' }, ...pools.map((name) => ({ name, retry: { max_attempts: 1 }, lanes }))]);
const tenant = 'acme';
const skip = slow('waits for time limits');
/** A permit expires unless it is renewed in the last two thirds of this, which must outlast a stall. */
const maxHoldMs = 6000;
const jobs = (keys) => [...keys].map((key) => ({ tenant, key }));
const aborted = ({ signal }) => once(signal, 'abort');

function connect(t, errors = []) {
  const client = new Client(node.address, { onError: (error) => errors.push(error.message) });
  t.after(() => client.close());
  return client;
}

/** Handles the batch a, b, c in a worker that is stopping, and returns what became of it. */
async function runBatch(t, pool, options, handler) {
  const [errors, stop] = [[], new AbortController()];
  const client = connect(t, errors);
  await client.schedule(pool, jobs('abc'));
  await client.workBatches(pool, (claims) => {
    stop.abort();
    return handler(claims, client);
  }, { batchSize: 3, signal: stop.signal, ...options });
  const due = (await node.entries(pool)).map(({ key }) => key).sort().join('');
  return { due, dead: await node.failureCodes(pool), warnings: errors.filter((error) => error.includes('resultDecides')).length };
}

describe('handler options', { concurrency: true }, () => {
  // It asks the lease, because reading the signal would count as seeing the request to stop.
  const failsUnaware = ([a]) => until(() => leaseOf(a).stopped).then(() => assert.fail());
  const failsTwo = ([a]) => aborted(a).then(() => Promise.reject(new BatchError(new Map([['b', a.signal.reason], ['c', new Dead()]]))));
  for (const [pool, resultDecides, handler, expected] of [
    ['decided', true, ([a]) => aborted(a), { due: '', dead: {}, warnings: 0 }],
    ['inferred', false, ([a]) => aborted(a), { due: 'abc', dead: {}, warnings: 1 }],
    ['unseen', true, failsUnaware, { due: 'abc', dead: {}, warnings: 0 }],
    ['own', true, failsTwo, { due: 'b', dead: { c: 'Dead' }, warnings: 0 }],
    ['returned', true, (batch) => failsTwo(batch).catch((error) => error), { due: 'b', dead: { c: 'Dead' }, warnings: 0 }],
    ['misnamed', true, ([a]) => aborted(a).then(() => new BatchError({ x: new Dead(), c: new Dead() })), { due: 'ab', dead: { c: 'Dead' }, warnings: 0 }],
  ]) {
    test(`a drained batch: ${pool}`, async (t) => {
      assert.deepEqual(await runBatch(t, pool, { resultDecides, drainTimeoutMs: 0 }, handler), expected);
    });
  }

  test('a cancel concerns only its job', { skip }, async (t) => {
    const end = await runBatch(t, 'cancel', { resultDecides: true, ttlMs: 9000 }, async ([, b], client) => {
      await Promise.all([aborted(b), client.unschedule('cancel', { tenant, key: 'b' })]);
      throw new BatchError({ a: null, c: new RangeError() });
    });
    assert.deepEqual(end, { due: '', dead: { c: 'RangeError' }, warnings: 0 });
  });

  test('a permit has a plain signal, and returns its result after max_hold', { skip }, async (t) => {
    const work = (permit) => aborted(permit).then(() => Object.hasOwn(permit.signal, 'aborted'));
    assert.equal(await connect(t).permit('permits', { tenant, maxHoldMs, resultDecides: true }, work), false);
  });

  test('retryHung fails the jobs without a result', { skip }, async (t) => {
    const end = await runBatch(t, 'hung', { retryHung: true, maxHoldMs }, ([a]) => new Promise(() => a.setDone()));
    assert.deepEqual(end, { due: '', dead: { b: 'admit.max_hold', c: 'admit.max_hold' }, warnings: 0 });
  });

  test('a small batch does not split the later ones', async (t) => {
    const [client, sizes] = [connect(t), []];
    await client.schedule('sizes', jobs('a'));
    void client.workBatches('sizes', async (claims) => {
      sizes.push(claims.length);
      if (sizes.length === 1) await client.schedule('sizes', jobs('bcdefg'));
    }, { batchSize: 3 });
    await until(() => sizes.length >= 3);
    assert.deepEqual(sizes, [1, 3, 3]);
  });

  test('invalid options', async (t) => {
    const client = connect(t);
    await assert.rejects(client.workBatches('sizes', assert.fail, { batchSize: 1001 }), /batchSize must be an integer from 1 to 1000, got 1001/);
    await assert.rejects(client.workBatches('sizes', assert.fail, { batchSize: 3, concurrency: 2 }), /at least batchSize \(3\), got 2/);
    await assert.rejects(client.work('sizes', assert.fail, { batchSize: 3 }), /unknown option "batchSize"/);
    assert.throws(() => new BatchError(new Map([[7, new Error()]])), /errors must be an object or a Map with string keys/);
  });
});
