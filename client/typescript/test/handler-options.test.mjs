// A handler's result after a request to stop, retryHung and batchSize.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';
import { Client, Dead, failClaim } from '@admitd/client';
import { slow, startNode, until } from './servers.mjs';

const pools = ['returns', 'throws', 'own', 'cancel', 'hung', 'sizes'];
const lanes = [{ name: 'bulk', batch: { size: 3 } }];
const node = await startNode([{ name: 'permits' }, ...pools.map((name) => ({ name, retry: { max_attempts: 1 }, lanes }))]);
const tenant = 'acme';
const skip = slow('waits for time limits');
/** A permit expires unless it is renewed in the last two thirds of this, which must outlast a stall. */
const maxHoldMs = 6000;
const jobs = (keys) => [...keys].map((key) => ({ tenant, key }));
const aborted = ({ signal }) => once(signal, 'abort');

function connect(t) {
  const client = new Client(node.address, { onError() {} });
  t.after(() => client.close());
  return client;
}

/** Handles the batch a, b, c in a worker that is stopping, and returns what became of it. */
async function runBatch(t, pool, options, handler) {
  const [client, stop] = [connect(t), new AbortController()];
  await client.schedule(pool, jobs('abc'));
  await client.workBatches(pool, (claims) => {
    stop.abort();
    return handler(claims, client);
  }, { batchSize: 3, signal: stop.signal, ...options });
  const due = (await node.entries(pool)).map(({ key }) => key).sort().join('');
  return { due, dead: await node.failureCodes(pool) };
}

describe('handler options', { concurrency: true }, () => {
  async function failsTwo([a, b, c]) {
    await aborted(a);
    failClaim(b, b.signal.reason);
    failClaim(c, new Dead());
  }
  for (const [pool, handler, expected] of [
    ['returns', ([a]) => aborted(a), { due: '', dead: {} }],
    ['throws', ([a]) => aborted(a).then(() => assert.fail()), { due: 'abc', dead: {} }],
    ['own', failsTwo, { due: 'b', dead: { c: 'Dead' } }],
  ]) {
    test(`a drained batch: ${pool}`, async (t) => {
      assert.deepEqual(await runBatch(t, pool, { drainTimeoutMs: 0 }, handler), expected);
    });
  }

  test('a cancel concerns only its job', { skip }, async (t) => {
    const end = await runBatch(t, 'cancel', { ttlMs: 9000 }, async ([, b, c], client) => {
      await Promise.all([aborted(b), client.unschedule('cancel', { tenant, key: 'b' })]);
      failClaim(c, new RangeError());
    });
    assert.deepEqual(end, { due: '', dead: { c: 'RangeError' } });
  });

  test('a permit returns its result after max_hold', { skip }, async (t) => {
    const work = (permit) => aborted(permit).then(() => 'finished');
    assert.equal(await connect(t).permit('permits', { tenant, maxHoldMs }, work), 'finished');
  });

  test('retryHung fails the jobs without a result', { skip }, async (t) => {
    const end = await runBatch(t, 'hung', { retryHung: true, maxHoldMs }, ([a]) => new Promise(() => a.setDone()));
    assert.deepEqual(end, { due: '', dead: { b: 'admit.max_hold', c: 'admit.max_hold' } });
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
  });
});
