import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@admitd/client';
import { makeClaim, TestNode } from '@admitd/client/testing';
import { admitctl, dir, startNode } from './servers.mjs';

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
