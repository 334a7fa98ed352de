import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Client, EXEMPT } from '@admitd/client';
import { admission } from '@admitd/client/express';
import { TestNode } from '@admitd/client/testing';
import express from 'express';
import { startNode, until } from './servers.mjs';

test('Express middleware', async (t) => {
  const node = await startNode([{ name: 'api', max_active: 1, permit_ttl: '600s' }]);
  const errors = [];
  const client = new Client(node.address, { retryForMs: 0, onError: (error) => errors.push(error) });
  const server = express()
    .set('env', 'test')
    .use(admission(client, 'api', (req) => (req.path === '/health' ? EXEMPT : { tenant: req.get('X-Tenant'), lockKey: req.query.lock })))
    .get('/health', (_, res) => res.end())
    .get('/', (_, res) => res.send(res.locals.permit.tenant))
    .get('/stream', (_, res) => res.write('started'))
    .get('/fail', () => assert.fail())
    .listen(0, '127.0.0.1');
  t.after(() => {
    server.close().closeAllConnections();
    return client.close();
  });
  await once(server, 'listening');
  const get = (path, tenant = 'acme') => fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: { 'X-Tenant': tenant } });
  const admitted = async () => (await (await get('/')).text()) === 'acme';

  await t.test('responds with 429 until the holder disconnects', async () => {
    const stream = await get('/stream');
    const denied = await get('/', 'other');
    assert.deepEqual([denied.status, denied.headers.get('Retry-After'), await denied.json()], [429, '1', { reason: 'POOL_CAP' }]);
    assert.equal((await get('/health')).status, 200);
    await stream.body.cancel();
    await until(admitted);
  });
  await t.test('releases after an exception', async () => {
    await until(async () => (await get('/fail')).status === 500);
    await until(admitted);
  });
  await t.test('responds with 400 to an invalid tenant', async () => assert.equal((await get('/', 'Acme Inc')).status, 400));
  await t.test('responds with 500 without a tenant', async () => {
    const response = await get('/', '');
    assert.deepEqual([response.status, (await response.text()).includes('EXEMPT')], [500, true]);
  });
  await t.test('says what a tenant name must be, and reports it at a limited rate', async () => {
    for (const tenant of ['Acme Inc', 'a'.repeat(2000)]) assert.match(await (await get('/', tenant)).text(), /: the tenant must be 1 to 254 bytes of letters/);
    for (const length of [1000, 2000]) {
      const response = await get(`/?lock=${'a'.repeat(length)}`);
      assert.deepEqual([response.status, (await response.text()).includes('the tenant must')], [400, false]);
    }
    assert.deepEqual(errors.map(({ cause }) => cause.reason), ['INVALID_FIELD']);
  });
  await t.test('responds with 503 when admit is down', async () => {
    await until(async () => (await get('/stream')).ok);
    node.child.kill('SIGKILL');
    await once(node.child, 'exit');
    assert.equal((await get('/')).status, 503);
  });
});

test('fail-open has a default timeout, and reports an outage once', async (t) => {
  const errors = [];
  const node = await TestNode.start({ pools: [{ name: 'api' }] }, { retryForMs: 600_000, onError: (error) => errors.push(error.message) });
  const limit = admission(node.client, 'api', (req) => ({ tenant: req.get('X-Tenant') ?? 'acme' }), { failOpen: true });
  const server = express().set('env', 'test').use(limit).use((_, res) => res.send(res.locals.permit?.tenant ?? 'none')).listen(0, '127.0.0.1');
  t.after(() => {
    server.close().closeAllConnections();
    return node.close();
  });
  await once(server, 'listening');
  const get = async () => (await fetch(`http://127.0.0.1:${server.address().port}`)).text();

  await node.stop();
  for (let i = 0; i < 5; i++) assert.equal(await get(), 'none');
  assert.deepEqual({ ...limit.stats }, { failedOpen: 5, failedClosed: 0, breakerOpen: true });
  assert.deepEqual(errors, ['admit is unavailable; served 1 without a decision']);
  const huge = await fetch(`http://127.0.0.1:${server.address().port}`, { headers: { 'X-Tenant': 'a'.repeat(2000) } });
  assert.equal(huge.status, 400);
  await node.restart();
  await until(async () => (await get()) === 'acme');
});

test('a blocked event loop is not taken for an outage', async (t) => {
  const node = await TestNode.start({ pools: [{ name: 'api' }] });
  t.after(() => node.close());
  await node.client.take('api', { tenant: 'acme' });
  const granted = node.client.gate('api', { timeoutMs: 2000 }).decide({}, () => ({ tenant: 'acme' }), new AbortController().signal);
  await null; // the gate has awaited the options
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2200);
  assert((await granted).hold);
});
