import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Client, money } from '@admitd/client';
import { startBalancer, startNode, startSidecar } from './servers.mjs';

const node = await startNode([{
  name: 'api',
  buckets: [
    { name: 'requests', scope: 'TENANT', capacity: 5, refill: 1, period: '3600s' },
    { name: 'monthly', scope: 'TENANT', capacity: 100, window: 'MONTH' },
    { name: 'spend', scope: 'TENANT', meter: 'money', money: '2.00', refill_money: '0.25', period: '86400s' },
    { name: 'shared', scope: 'POOL', capacity: 1000, refill: 1000, period: '1s' },
  ],
  tenants: { default_plan: 'free', plans: { free: { max_active: 2 }, pro: { buckets: { monthly: { capacity: 5000 } } } } },
}, {
  name: 'prepaid',
  buckets: [{ name: 'credit', scope: 'TENANT', one_shot: true, meter: 'money', money: '2.00' }],
}]);

function connect(t, address = node.address) {
  const client = new Client(address);
  t.after(() => client.close());
  return client;
}

test('a quota is plain values', async (t) => {
  const client = connect(t);
  const { buckets, ...tenant } = await client.permit('api', { tenant: 'shown', cost: 2, costs: { money: money(0.5) } }, (permit) => {
    permit.setActualCost(9);
    return client.quota('api', 'shown');
  });
  assert.deepEqual(tenant, { plan: 'free', maxActive: 2, active: 1, paused: false });
  assert.deepEqual(Object.keys(buckets), ['requests', 'monthly', 'spend']);
  const { requests: { resetsAt: fullAt, ...requests }, monthly: { resetsAt, ...monthly }, spend } = buckets;
  assert.deepEqual(requests, { capacity: 5, remaining: 3, window: null, refill: 1, periodMs: 3_600_000, blocked: false, money: false });
  assert.equal(Math.round((fullAt - Date.now()) / 3_600_000), 2);
  assert.deepEqual(monthly, { capacity: 100, remaining: 98, window: 'MONTH', refill: null, periodMs: null, blocked: false, money: false });
  assert.match(resetsAt.toISOString(), /-01T00:00:00/);
  assert.deepEqual([spend.money, spend.capacity, spend.refill], [true, 2_000_000, 250_000]);
  assert.equal((await client.quota('api', 'shown')).buckets.requests.remaining, 0, 'it is overdrawn');
});

test('a billing period renews once, and its top-up ends with it', async (t) => {
  const client = connect(t);
  for (const [month, topUp, left] of [[3, undefined, 1], [3, money(5), 5], [3, 0, 4], [4, 0, 1], [3, money(5), 0]]) {
    await client.setBillingPeriod('prepaid', 42, { bucket: 'credit', start: new Date(2025, month, 17), topUp });
    await client.take('prepaid', { tenant: '42', costs: { money: money(1) } });
    const { credit } = (await client.quota('prepaid', 42)).buckets;
    assert.deepEqual([credit.money, credit.remaining], [true, money(left)]);
  }
  await assert.rejects(client.setBillingPeriod('prepaid', 42, { bucket: 'credit', start: 1742203800 }), /start must be a valid Date/);
});

test('a refund lowers a top-up, also if the purchase is stated later', async (t) => {
  const client = connect(t);
  const capacityAfter = async (totals) => {
    await client.setBillingPeriod('prepaid', 43, { bucket: 'credit', start: new Date(2025, 3, 17), ...totals });
    return (await client.quota('prepaid', 43)).buckets.credit.capacity;
  };
  const base = await capacityAfter({});
  assert.deepEqual([await capacityAfter({ topUp: 50, refunded: 20 }), await capacityAfter({ topUp: 50 })], [base + 30, base + 30]);
});

test('a plan and own limits are set and cleared', async (t) => {
  const client = connect(t);
  const set = async (options) => {
    await client.setQuota('api', 'acme', options);
    const { plan, maxActive, buckets: { monthly } } = await client.quota('api', 'acme');
    return [plan, maxActive, monthly.capacity, monthly.remaining];
  };
  await client.take('api', { tenant: 'acme' });
  assert.deepEqual(await set({ plan: 'pro' }), ['pro', null, 5000, 4999]);
  assert.deepEqual(await set({ maxActive: 7, buckets: { monthly: { capacity: 300 } } }), ['pro', 7, 300, 299]);
  assert.deepEqual(await set({ plan: 'free' }), ['free', 7, 300, 299]);
  assert.deepEqual(await set({ plan: 'pro', clear: ['maxActive', 'buckets.monthly'] }), ['pro', null, 5000, 4999]);
  assert.deepEqual(await set({ clear: ['plan'] }), ['free', 2, 100, 99]);

  await set({ buckets: { requests: { blocked: true }, spend: { capacity: money(50), refill: 7, periodMs: 1500 } } });
  const { requests, spend } = (await client.quota('api', 'acme')).buckets;
  assert.deepEqual([requests.blocked, requests.remaining, requests.resetsAt], [true, 0, null]);
  assert.deepEqual([spend.capacity, spend.refill, spend.periodMs], [50_000_000, 7, 1500]);
});

test('integers are tenants, also after a failover', async (t) => {
  const broken = await startBalancer(t, (n) => (broken.sockets[n].destroy(), node.address));
  const client = connect(t, [broken.address, node.address]);
  await client.setQuota('api', 42, { plan: 'pro' });
  for (const tenant of [42, 42n, '42']) assert.equal((await client.quota('api', tenant)).plan, 'pro');
  assert(broken.sockets.length > 0);
  await assert.rejects(client.quota('api', 1.5), /tenant must be a string or an integer/);
});

test('bad input changes nothing', async (t) => {
  const client = connect(t);
  for (const [options, message] of [
    [{ plan: 'gold', maxActive: 9 }, /gold/],
    [{ plan: '' }, /for the default plan/],
    [{ plan: undefined }, /set or clear at least one/],
    [{ maxActive: 0 }, /max_active/],
    [{ buckets: { shared: { capacity: 1 } } }, /shared/],
    [{ buckets: { monthly: 5 } }, /buckets.monthly must be an object/],
    [{ buckets: { monthly: { limit: 5 } } }, /unknown option "limit"/],
    [{ buckets: { monthly: { blocked: false } } }, /to unblock/],
    [{ clear: ['monthly'] }, /clear must be/],
  ]) await assert.rejects(client.setQuota('api', 'careless', options), message);
  assert.equal((await client.quota('api', 'careless')).maxActive, 2);
});

test('a sidecar only reads', async (t) => {
  const client = connect(t, await startSidecar(node.address));
  assert.equal((await client.quota('api', 'new')).plan, 'free');
  await assert.rejects(client.setQuota('api', 'new', { plan: 'pro' }), /a sidecar.*connect to the cluster's nodes/);
});

test('deleting a tenant stops its work, and waits for that', async (t) => {
  const client = connect(t);
  await client.setQuota('api', 'leaver', { plan: 'pro' });
  assert.deepEqual(await client.deleteTenant('*', 'leaver', { dryRun: true }), [{ pool: 'api', rows: { overrides: 1 }, running: 0, inPolicy: false }]);
  let deletion;
  await client.permit('api', { tenant: 'leaver', ttlMs: 1000 }, async (permit) => {
    deletion = client.deleteTenant('api', 'leaver', { wait: true });
    await once(permit.signal, 'abort');
    await assert.rejects(client.take('api', { tenant: 'leaver' }), { reason: 'UNKNOWN_TENANT' });
  });
  assert.equal((await deletion)[0].running, 1);
  assert.deepEqual(await client.deleteTenant('*', 'leaver', { dryRun: true }), []);
  await assert.rejects(connect(t, await startSidecar(node.address)).deleteTenant('api', 'leaver'), /a sidecar.*connect to the cluster's nodes/);
});
