import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startNode } from './servers.mjs';
import { connect, tenant, times } from './session-site.mjs';

const node = await startNode([{ name: 'slots', max_active: 1 }]);

test('take without a rate warns once', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const client = connect(t, node.address);
  await times(50, () => client.take('slots', { tenant }));
  assert.equal(mock.callCount(), 1);
  assert.match(mock.calls[0].arguments[0], /^pool slots has no bucket with a rate.*refill: 100/);
});

test('the HTTP port as an address', async (t) => {
  const client = connect(t, node.http, { retryForMs: 0 });
  await assert.rejects(client.take('slots', { tenant }), new RegExp(`gRPC port, ${node.address.split(':')[1]}`));
});
