// Refunds and corrected costs of rate-only requests, when the cluster forgets them or a sidecar could grant them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Client } from '@admitd/client';
import { honoAdmission } from '@admitd/client/fetch';
import { Hono } from 'hono';
import { startNode, startSidecar, until } from './servers.mjs';

const credit = { name: 'credit', scope: 'TENANT', capacity: 1000 };
const node = await startNode([
  { name: 'api', limits: { ended_permits: 100 }, buckets: [{ ...credit, one_shot: true }] },
  { name: 'leased', buckets: [{ ...credit, refill: 100, period: '3600s', share: { max: 10 } }] },
]);

async function get(client, pool, tenant, settings, handler) {
  const limit = honoAdmission(client, pool, () => ({ tenant, rateOnly: true }), settings);
  const response = await new Hono().get('/', limit, handler).request('/');
  return await response.text();
}

for (const [status, cost, warning] of [[500, 0, 'not refunded'], [200, 7, 'not charged']]) {
  for (const settings of [{}, { settle: true }]) {
    test(`a slow request with status ${status} is ${settings.settle ? 'settled' : 'reported'}`, async (t) => {
      const [tenant, errors] = [`${status}-${settings.settle}`, []];
      const client = new Client(node.address, { onError: (error) => errors.push(error.message) });
      t.after(() => client.close());
      await get(client, 'api', tenant, { ...settings, refundStatus: (code) => code >= 500 }, async (c) => {
        await Promise.all(Array.from({ length: 110 }, () => get(client, 'api', tenant, {}, (other) => other.text('ok'))));
        c.get('permit').setActualCost(7);
        return c.text('slow', status);
      });
      if (settings.settle) return await until(async () => (await client.quota('api', tenant)).buckets.credit.remaining === 890 - cost);
      await until(() => errors.length > 0);
      assert.match(errors[0], new RegExp(`${warning}.*limits.ended_permits.*settle: true; lost 1`));
    });
  }
}

test('a sidecar does not grant from leased tokens, even without headers', async (t) => {
  const client = new Client(await startSidecar(node.address));
  t.after(() => client.close());
  await until(async () => !(await client.take('leased', { tenant: 'acme', maxWaitMs: 0 })).fence);
  assert.equal(await get(client, 'leased', 'acme', { rateLimitHeaders: false }, (c) => c.json(!!c.get('permit').token)), 'true');
});
