import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeClaim, TestNode } from '@admitd/client/testing';
import './servers.mjs';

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
