import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Client, LeaseLost, money } from '@admitd/client';
import { admission } from '@admitd/client/express';
import express from 'express';
import { startNode, until } from './servers.mjs';

const hourly = { scope: 'POOL', refill: 1, period: '3600s' };
const buckets = [
  { ...hourly, name: 'input', meter: 'input', capacity: 1000 },
  { ...hourly, name: 'output', meter: 'output', capacity: 100 },
  { ...hourly, name: 'per-user', scope: 'KEY', key: 'user', capacity: 2, charge: 'PERMIT' },
];
const node = await startNode([
  ...['meters', 'lowered', 'keys', 'entries', 'deadlines', 'http'].map((name) => ({ name, buckets })),
  { name: 'protected', fairness: { protect: true }, buckets: [{ ...hourly, name: 'provider', capacity: 10 }] },
  { name: 'single', max_active: 1 },
  { name: 'billed', usage: { by: ['model'] } },
  { name: 'trial', buckets: [{ name: 'calls', scope: 'TENANT', capacity: 5, one_shot: true }] },
  { name: 'adaptive', buckets: [{ name: 'calls', scope: 'POOL', capacity: 2, concurrent: true, adaptive: { min: 1 } }] },
]);
const tenant = 'acme';
const hours = (seconds) => Math.round(seconds / 3600);

function connect(t, options) {
  const client = new Client(node.address, options);
  t.after(() => client.close());
  return client;
}

async function left(client, pool) {
  const { limits } = await client.take(pool, { tenant, costs: { input: 0, output: 0 }, reportLimits: true });
  return Object.fromEntries(limits.map(({ bucket, remaining }) => [bucket, remaining]));
}

test('meters are charged, settled and lowered', async (t) => {
  const client = connect(t);
  await client.permit('meters', { tenant, costs: { input: 300, output: 50 }, reportLimits: true }, (permit) => {
    const { fullInMs, ...input } = permit.limits.find(({ bucket }) => bucket === 'input');
    assert.deepEqual([input, hours(fullInMs / 1000)], [{ bucket: 'input', scope: 'POOL', kind: 'RATE', windowMs: 3_600_000_000, capacity: 1000, remaining: 700, money: false, refundable: 0 }, 300]);
    permit.setActualCosts({ output: 10 });
    permit.setObserved({ input: 200 });
  });
  assert.deepEqual(await left(client, 'meters'), { input: 200, output: 90 });
  assert.deepEqual((await client.take('meters', { tenant })).limits, []);
});

test('lowerCosts gives back what a live permit no longer needs', async (t) => {
  const client = connect(t);
  const ended = await client.permit('lowered', { tenant, costs: { input: 300, output: 50 } }, async (permit) => {
    await client.lowerCosts(permit, { costs: { output: 10 } });
    assert.deepEqual(await left(client, 'lowered'), { input: 700, output: 90 });
    return permit;
  });
  await assert.rejects(client.lowerCosts(ended, { cost: 1 }), LeaseLost);
});

test('money is in millionths', () => {
  assert.deepEqual([50, 2.01, 0.000001].map((units) => money(units)), [50_000_000, 2_010_000, 1]);
  assert.throws(() => money('5'), /must be an amount/);
});

test('an unbilled call costs no allowance', async (t) => {
  const client = connect(t);
  await client.permit('trial', { tenant, cost: 3 }, (permit) => permit.setUnbilled());
  assert.equal((await client.take('trial', { tenant, reportLimits: true })).limits[0].remaining, 4);
});

test('overloaded lowers an adaptive limit', async (t) => {
  const client = connect(t);
  const limits = [];
  for (let call = 0; call < 8; call++) {
    await client.permit('adaptive', { tenant, reportLimits: true }, (permit) => {
      limits.push(permit.limits[0].capacity);
      if (call > 0) permit.setOverloaded();
    });
  }
  assert.deepEqual(limits, [1, 2, 2, 2, 2, 2, 2, 1]);
});

test('a wrong name is reported, and the permit is released', async (t) => {
  const errors = [];
  const client = connect(t, { onError: (error) => errors.push(error) });
  await client.permit('single', { tenant }, (permit) => permit.setObserved({ typo: 1 }));
  await client.permit('single', { tenant, maxWaitMs: 0 }, () => assert.match(String(errors), /typo/));
});

test('KEY_RATE and FAIR_SHARE', async (t) => {
  const client = connect(t);
  const take = (user) => client.take('keys', { tenant, keys: { user }, maxWaitMs: 0 });
  for (const user of ['zoë', 'zoë', 'ada']) await take(user);
  await assert.rejects(take('zoë'), ({ reason, limits }) => reason === 'KEY_RATE' && limits[0].scope === 'KEY');
  await assert.rejects(async () => {
    for (let i = 0; i < 10; i++) await client.take('protected', { tenant, maxWaitMs: 0 });
  }, { reason: 'FAIR_SHARE' });
});

test('a claim has the costs of its entry', async (t) => {
  const client = connect(t);
  const seen = {};
  const stop = new AbortController();
  await client.schedule('entries', [{ tenant, key: 'costly', cost: 7, costs: { input: 300 } }, { tenant, key: 'plain' }]);
  await client.work('entries', (claim) => {
    seen[claim.key] = [claim.cost, claim.costs];
    if (claim.costs.input) claim.setActualCosts({ input: 100 });
    if (seen.costly && seen.plain) stop.abort();
  }, { signal: stop.signal });
  assert.deepEqual(seen, { costly: [7, { input: 300 }], plain: [1, {}] });
  assert.deepEqual(await left(client, 'entries'), { input: 899, output: 92 });
});

test('an entry past its deadline is a dead letter', async (t) => {
  const deadlineAt = new Date(Date.now() + 86_400_000);
  await connect(t).schedule('deadlines', [{ tenant, key: 'fresh', deadlineAt }, { tenant, key: 'stale', deadlineInMs: 50 }]);
  await until(async () => (await node.ctl('dead', 'list', 'deadlines')).entries[0].key === 'stale');
  const [fresh] = await node.entries('deadlines');
  assert(Math.abs(new Date(fresh.deadline_at) - deadlineAt) < 60_000);
});

test('bad costs, keys and deadlines are errors', async (t) => {
  const client = connect(t);
  const take = (options) => client.take('keys', { tenant, ...options });
  const schedule = (fields) => client.schedule('keys', { tenant, key: 'k', ...fields });
  await assert.rejects(take({ costs: { input: 1.5 } }), /costs must be .* got { input: 1.5 }/);
  await assert.rejects(take({ costs: new Map([['input', 1]]) }), /costs must be an object/);
  await assert.rejects(take({ costs: { typo: 1 } }), { reason: 'INVALID_FIELD' });
  await assert.rejects(take({ keys: { user: undefined } }), /keys must be .* strings/);
  await assert.rejects(schedule({ deadlineAt: Date.now() }), /deadlineAt must be a valid Date/);
  await assert.rejects(schedule({ deadlineAt: new Date(), deadlineInMs: 1 }), /not both/);
  await client.permit('keys', { tenant }, (permit) => {
    assert.throws(() => permit.setActualCosts({ input: -1 }), TypeError);
    assert.throws(() => permit.setObserved({ 'in put': 1 }), TypeError);
  });
  assert.throws(() => admission(client, 'http', () => null, { headers: false }), /unknown option "headers".*rateLimitHeaders/);
});

test('Express writes RateLimit headers', async (t) => {
  const client = connect(t, { onError() {} });
  const describe = ({ query }) => ({ tenant, keys: { user: query.user }, costs: { input: Number(query.input ?? 1) } });
  const server = express()
    .set('env', 'test')
    .use('/on', admission(client, 'http', describe))
    .use('/off', admission(client, 'http', describe, { rateLimitHeaders: false }))
    .use('/single', admission(client, 'single', () => ({ tenant })))
    .use((_, res) => res.end())
    .listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  async function get(path) {
    const { status, headers } = await fetch(`http://127.0.0.1:${server.address().port}${path}`);
    const [limit, remaining, reset] = ['Limit', 'Remaining', 'Reset'].map((name) => headers.get(`RateLimit-${name}`));
    return limit === null ? `${status}` : `${status} ${remaining}/${limit} ${hours(/^\d+$/.exec(reset)[0])}h`;
  }

  assert.equal(await get('/on?user=ada'), '200 1/2 1h');
  assert.equal(await get('/on?user=ada'), '200 0/2 2h');
  assert.equal(await get('/on?user=ada'), '429 0/2 1h');
  assert.equal(await get('/on?user=bob&input=898'), '200 1/2 1h'); // less is left of input, but that is shared
  assert.equal(await get('/on?user=ada&input=105'), '429 0/2 1h'); // input blocks for longer
  assert.deepEqual([await get('/off?user=ada'), await get('/off?user=eve')], ['429', '200']);
  assert.equal(await get(`/on?user=${'x'.repeat(257)}`), '400');
  await client.permit('single', { tenant }, async () => assert.equal(await get('/single'), '429'));
});

test('usage follows the pages of a report', async (t) => {
  const client = connect(t);
  for (const model of ['small', 'large', 'large']) await client.take('billed', { tenant, keys: { model }, costs: { input: 7, money: 100_000 } });
  const rows = await client.usage('billed', { by: ['model'], fromDate: '2020-01', pageSize: 1 });
  assert.deepEqual(rows.map((r) => [r.group.model, r.grants, r.meters.input, r.money]), [['large', 2, 14, '0.20'], ['small', 1, 7, '0.10']]);
  await assert.rejects(client.usage('single'), { reason: 'USAGE_DISABLED' });
});
