import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, failClaim } from '@admitd/client';
import { makeClaim, reported, TestNode } from '@admitd/client/testing';
import { admitctl, dir, startNode } from './servers.mjs';

test('advance reaches a waiting worker after a restart, and its errors name the cause', async (t) => {
  const node = await TestNode.start('pools: [{name: email, buckets: [{name: users, scope: KEY, key: user, capacity: 1, refill: 1, period: 1h}]}]');
  t.after(() => node.close());
  await node.client.schedule('email', { tenant: 'acme', key: 'welcome', dueInMs: 7_200_000, keys: { user: 'ann' } });
  assert.deepEqual(await Array.fromAsync(node.client.listJobs('email'), (job) => job.keys), [{ user: 'ann' }]);
  await node.advance(3_600_000);
  await node.stop();
  await assert.rejects(node.advance(1), /call restart first/);
  await node.restart();
  await assert.rejects(node.advance(-1), /durationMs must be/);
  await assert.rejects(node.advance(4e12), /at most 100 years/);

  const stop = new AbortController();
  const worker = node.client.work('email', () => stop.abort(), { signal: stop.signal });
  await sleep(200); // the job runs whether or not the worker is polling by then
  await node.advance(3_600_000);
  await worker;
});

test('reported has all that a handler sets', () => {
  const claim = makeClaim({ key: 'job' }), error = new Error('down'), nextRun = new Date();
  assert.deepEqual(reported(claim), {});
  claim.setDone();
  failClaim(claim, error);
  claim.setNextRun(nextRun);
  claim.setActualCost(0);
  claim.setActualCosts({ input: 2 });
  claim.setObserved({ provider: 3 });
  claim.setUnbilled();
  claim.setOverloaded();
  claim.setFailureCode('smtp');
  assert.deepEqual(reported(claim), {
    done: true, error, nextRun, actualCost: 0, actualCosts: { input: 2 }, observed: { provider: 3 }, unbilled: true, overloaded: true, failureCode: 'smtp',
  });
  assert.throws(() => reported({ ...claim }), /that makeClaim returned/);
});

test('start errors name the cause', async () => {
  await assert.rejects(TestNode.start('pools: [{name: email, max_activ: 1}]'), /max_activ/);
  process.env.ADMITD = 'no-such-program';
  await assert.rejects(TestNode.start({ pools: [{ name: 'email' }] }), /set ADMITD/);
});

test('a claim from plain values', () => {
  const { key, tenant, attempt, cost, signal, setActualCost } = makeClaim({ key: 'welcome', tenant: 'acme', attempt: 2 });
  assert.deepEqual([key, tenant, attempt, cost, signal.aborted], ['welcome', 'acme', 2, 1, false]);
  assert.throws(() => setActualCost(-1), TypeError);
});

test('a half-written CA bundle does not replace the CA in use', async (t) => {
  await admitctl('certs', 'init', '--dir', 'old', 'node=localhost');
  await admitctl('certs', 'init', '--dir', 'new', 'node=localhost');
  const [caCert, pem] = [join(dir, 'ca.crt'), (name) => readFileSync(join(dir, name, 'ca.crt'), 'utf8')];
  writeFileSync(caCert, pem('old'));
  const node = await startNode(undefined, { flags: ['--tls-cert', 'old/node.crt', '--tls-key', 'old/node.key'], ctlFlags: ['--ca-cert', caCert] });
  const errors = [];
  const client = new Client(node.address, { caCert, retryForMs: 0, onError: ({ message }) => errors.push(message) });
  t.after(() => client.close());
  writeFileSync(caCert, pem('new') + pem('old').slice(0, 300));
  await sleep(1100); // the interval between reads
  await client.take('email', { tenant: 'acme' });
  assert.deepEqual(errors, ['keeping the last valid credentials']);
});
