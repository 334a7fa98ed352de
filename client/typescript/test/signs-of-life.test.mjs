import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Client } from '@admitd/client';
import { startNode } from './servers.mjs';

const node = await startNode([{ name: 'api', tenants: { unknown: 'REFUSE' } }]);

for (const [tenant, reason] of [['stranger', 'UNKNOWN_TENANT'], ['not valid', 'INVALID_FIELD']]) {
  test(`${reason} proves that admit is up`, async (t) => {
    const client = new Client(node.address);
    t.after(() => client.close());
    await assert.rejects(client.permit('api', { tenant }, () => {}), { reason });
    assert.equal(client.keeper.cluster.signsOfLife, 1);
  });
}
