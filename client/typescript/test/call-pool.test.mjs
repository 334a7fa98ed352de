// Provider calls that tenants share. e2e/shared_calls_test.go has the faults.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { Client, Dead, failClaim, NotStarted, Throttled } from '@admitd/client';
import { makeClaim, TestNode } from '@admitd/client/testing';
import './servers.mjs';

const policy = readFileSync(new URL('../../testdata/shared-calls.yaml', import.meta.url), 'utf8');

test('each job has its own result, and only a 429 spares a started call', async (t) => {
  const node = await TestNode.start(policy, { onError() {} });
  t.after(() => node.close());
  const { client } = node, stop = new AbortController(), calls = [];
  await client.schedule('jobs', ['a', 'b'].map((tenant) => ({ tenant, key: 'k', maxAttempts: 1 })));
  await client.workBatches('jobs', (batch) => {
    const jobs = Object.fromEntries(batch.map((job) => [job.tenant, job]));
    calls.push(Object.keys(jobs).sort().join(''));
    if (calls.length === 1) throw new NotStarted();
    if (calls.length === 3) return failClaim(jobs.a, new Throttled()); // concerns only the job, so the call is charged
    if (calls.length > 3) return stop.abort();
    failClaim(jobs.b, new Dead());
    throw new Throttled();
  }, { batchSize: 100, lanes: ['default'], callPool: 'calls', signal: stop.signal });
  assert.deepEqual(calls, ['ab', 'ab', 'a', 'a']);
  const states = await Promise.all(['a', 'b'].map((tenant) => client.job('jobs', { tenant, key: 'k' })));
  assert.deepEqual(states.map(({ state }) => state), ['DONE', 'DEAD']);
  const quotas = await Promise.all([client.quota('jobs', 'a'), client.quota('jobs', 'b'), client.quota('calls', 'jobs')]);
  assert.deepEqual(quotas.map(({ buckets }) => buckets.quota.remaining), [99, 99, 97]);
});

test("a handler's own test sees failClaim", () => {
  const failures = [], error = new Dead();
  failClaim(makeClaim({ key: 'k', onFail: (failure) => failures.push(failure) }), error);
  assert.deepEqual(failures, [error]);
  assert.throws(() => failClaim({ key: 'k' }, error), /needs a claim from work/);
});

test('wrong options of a call pool', async (t) => {
  const client = new Client('127.0.0.1:1');
  t.after(() => client.close());
  const work = (options) => client.workBatches('jobs', () => {}, { callPool: 'calls', batchSize: 10, lanes: ['a'], ...options });
  await assert.rejects(work({ batchSize: undefined }), /needs batchSize/);
  await assert.rejects(work({ lanes: ['a', 'b'] }), /exactly one lane/);
  await assert.rejects(work({ callPool: 'jobs' }), /a pool of its own/);
});
