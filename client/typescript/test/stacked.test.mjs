// What a request is charged when a second limit refuses it, and when both admit it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, test } from 'node:test';
import { admission as expressAdmission } from '@admitd/client/express';
import { admission, honoAdmission } from '@admitd/client/fetch';
import { TestNode } from '@admitd/client/testing';
import express from 'express';
import { Hono } from 'hono';
import { until } from './servers.mjs';

const buckets = [{ name: 'credit', scope: 'TENANT', capacity: 10, one_shot: true }];
const node = await TestNode.start({ pools: ['api', 'abuse'].map((name) => ({ name, permit_ttl: '600s', buckets })) });
after(() => node.close());
const { client } = node;
const ok = () => new Response('ok');

async function charged(pool, tenant) {
  await until(async () => (await client.quota(pool, tenant)).active === 0);
  return 10 - (await client.quota(pool, tenant)).buckets.credit.remaining;
}

async function viaExpress(limits, t) {
  const server = express().use(...limits, (_req, res) => res.end('ok')).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return await fetch(`http://127.0.0.1:${server.address().port}`);
}

const viaWrappers = (wrap) => (limits) => limits.reduceRight(wrap, ok)(new Request('http://localhost'));

for (const [tenant, adapter, get, want] of [
  ['express', expressAdmission, viaExpress, 0],
  ['hono', honoAdmission, (limits) => new Hono().get('/', ...limits, ok).request('/'), 0],
  ['fetch', admission, viaWrappers((inner, limit) => limit(inner)), 0],
  ['inside-a-handler', admission, viaWrappers((inner, limit) => limit((request) => inner(request))), 1],
]) {
  test(`a refusal refunds only its pool and tenant, and only before the handler: ${tenant}`, async (t) => {
    const earlier = [['api', tenant], ['abuse', tenant], ['api', `${tenant}-address`]];
    const limits = [...earlier, ['api', tenant, 11]].map(([pool, name, cost]) => adapter(client, pool, () => ({ tenant: name, cost })));
    const response = await get(limits, t);
    await response.text();
    assert.deepEqual([response.status, ...(await Promise.all(earlier.map((limit) => charged(...limit))))], [429, want, 1, 1]);
  });

  test(`limits of one pool and tenant charge the largest cost: ${tenant}`, async (t) => {
    const [name, other] = [`${tenant}-once`, `${tenant}-other`];
    const earlier = [['abuse', name, 5], ['api', other, 5], ...Array(9).fill(['api', name, 2])];
    const limits = [...earlier, ['api', name, 3]].map(([pool, tenant, cost]) => adapter(client, pool, () => ({ tenant, cost })));
    const response = await get(limits, t);
    await response.text();
    assert.deepEqual([response.status, await charged('api', name), await charged('api', other), await charged('abuse', name)], [200, 3, 5, 5]);
  });
}

test('a handler that is called again with the same request is charged again', async () => {
  const [handler, request] = [admission(client, 'api', () => ({ tenant: 'again' }))(ok), new Request('http://localhost')];
  for (let i = 0; i < 2; i++) await (await handler(request)).text();
  assert.equal(await charged('api', 'again'), 2);
});

for (const atOnce of [false, true]) {
  test(`an outer limit pays for one call of a limited function, also of calls at once: ${atOnce}`, async () => {
    const tenant = `bulk-${atOnce}`;
    const limit = () => admission(client, 'api', () => ({ tenant }));
    const lookUp = limit()(ok);
    const bulk = limit()(async (request) => {
      const call = async () => (await lookUp(request)).text();
      if (atOnce) await Promise.all([call(), call(), call()]);
      else for (let i = 0; i < 3; i++) await call();
      return ok();
    });
    await (await bulk(new Request('http://localhost'))).text();
    assert.equal(await charged('api', tenant), 3);
  });
}
