// What happens at the end of a response, in the cases that e2e/middleware does not have.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Client, Throttled } from '@admitd/client';
import { admission } from '@admitd/client/express';
import { admission as fetchAdmission, permitOf } from '@admitd/client/fetch';
import compression from 'compression';
import express from 'express';
import { run, startNode, until } from './servers.mjs';

const pools = [{ name: 'api', permit_ttl: '600s', buckets: [{ name: 'credit', scope: 'TENANT', capacity: 100, one_shot: true }] }];
const node = await startNode(pools);
const file = fileURLToPath(import.meta.url);
let tenants = 0;

/** A new tenant, whose client delays each release and counts the acknowledged ones. */
function customer(t, delay = () => sleep(30)) {
  const [client, tenant] = [new Client(node.address, { onError() {} }), String(++tenants)];
  t.after(() => client.close());
  const site = { client, tenant, releases: 0, charged: async () => 100 - (await client.quota('api', tenant)).buckets.credit.remaining };
  const call = client.keeper.cluster.call.bind(client.keeper.cluster);
  client.keeper.cluster.call = (method, ...rest) =>
    (method === 'Release' ? delay().then(() => call(method, ...rest)).finally(() => site.releases++) : call(method, ...rest));
  return site;
}

async function listen(t, ...handlers) {
  const server = express().set('env', 'test').use(...handlers).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return new URL(`http://127.0.0.1:${server.address().port}`);
}

const limitOf = ({ client, tenant }, timeoutMs = 60_000) => admission(client, 'api', () => ({ tenant }), { timeoutMs });
const wrap = ({ client, tenant }, rateOnly, settings) => fetchAdmission(client, 'api', () => ({ tenant, rateOnly, cost: 2 }), { timeoutMs: 60_000, ...settings });
const long = 'é'.repeat(100_000);

for (const [name, respond, body, method] of [
  ['a file', (res) => res.sendFile(file, { dotfiles: 'allow' }), readFileSync(file, 'utf8')],
  ['a long text', (res) => res.type('text').end(long), long],
  ['a Content-Length without end()', (res) => res.writeHead(200, { 'Content-Length': 2 }).write('é'), 'é'],
  ['early hints', (res) => res.writeEarlyHints({ link: '</a>; rel=preload' }, () => res.end('ok')), 'ok'],
  ['flushed headers for HEAD', (res) => res.flushHeaders(), '', 'HEAD'],
]) {
  test(`two permits are released before the end of ${name}`, async (t) => {
    for (const earlier of [[], [compression()]]) {
      const site = customer(t);
      const url = await listen(t, ...earlier, limitOf(site), limitOf(site), (_, res) => respond(res));
      assert.deepEqual([await (await fetch(url, { method })).text(), site.releases], [body, 2]);
    }
  });
}

test('a slow reader holds its permit, also when pipelined', async (t) => {
  const site = customer(t);
  const ended = [];
  const { port } = await listen(t, limitOf(site), (_, res) => ended.push(res.end(Buffer.alloc(32 << 20)).writableEnded));
  const socket = connect(port, '127.0.0.1');
  socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\nGET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
  await until(() => ended.length === 2);
  await sleep(100); // for a release that must not happen
  assert.deepEqual([ended, site.releases], [[true, true], 0]);
  await once(socket.resume(), 'end');
  assert.deepEqual([socket.bytesRead >> 20, site.releases], [64, 2]);
});

test('a response survives a release that hangs, and an exception after it', async (t) => {
  for (const handler of [(_, res) => res.send('ok'), (_, res) => res.send('ok').send('twice')]) {
    const url = await listen(t, limitOf(customer(t, () => new Promise(() => {})), 2000), handler);
    assert.equal(await (await fetch(url)).text(), 'ok');
  }
});

test('a fetch stream with a Content-Length is released before its last chunk', async (t) => {
  const site = customer(t);
  const body = new ReadableStream({ start: (controller) => ['a', 'b'].forEach((text) => controller.enqueue(Buffer.from(text))) });
  const reader = (await wrap(site)(() => new Response(body, { headers: { 'Content-Length': 2 } }))(new Request('http://x/'))).body.getReader();
  for (const releases of [0, 1]) assert.equal(await reader.read().then(() => site.releases), releases);
});

for (const [name, handle, releases, charged] of [
  ['an error', () => assert.fail(), 0, 2],
  ['a cost', (permit) => permit.setActualCost(7), 1, 7],
  ['a late cost', (permit) => void setTimeout(() => permit.setActualCost(7), 20), 1, 7],
  ['late feedback', (permit) => void setTimeout(() => permit.setOverloaded(), 20), 1, 2],
  ['lowerCosts', (permit, client) => client.lowerCosts(permit, { cost: 1 }), 1, 1],
  ['Throttled', () => Promise.reject(new Throttled()), 1],
]) {
  test(`the releases of a rate-only request after ${name}`, async (t) => {
    const site = customer(t);
    await wrap(site, true)(async (request) => new Response(await handle(permitOf(request), site.client)))(new Request('http://x/'));
    await until(() => site.releases >= releases);
    await sleep(100); // for a release that must not happen
    assert.equal(site.releases, releases);
    if (charged) assert.equal(await site.charged(), charged);
  });
}

test('a refund for an exception precedes the response, and drops every cost', async (t) => {
  for (const rateOnly of [false, true]) {
    const [site, request] = [customer(t), new Request('http://x/')];
    await wrap(site, rateOnly, { refundStatus: (status) => status === 500 })(() => {
      permitOf(request).setActualCost(7);
      throw new Error('crash');
    })(request);
    assert.equal(site.releases, 1);
    permitOf(request).setActualCost(9);
    await site.client.keeper.lateCosts.flush();
    assert.equal(await site.charged(), 0);
  }
});

test('the hook also gets a refusal that is remembered in an outage', async (t) => {
  const { address, child } = await startNode(pools);
  const client = new Client(address, { onError() {} });
  t.after(() => client.close());
  await client.take('api', { tenant: 'acme', cost: 100 });
  const onRefusal = (_, refusal) => Response.json(refusal, { status: 402 });
  const get = async (settings) => (await wrap({ client, tenant: 'acme' }, true, { onRefusal, ...settings })(assert.fail)(new Request('http://x/'))).json();
  const want = { limit: 'credit', kind: 'quota', shared: false };
  assert.deepEqual(await get(), want);
  child.kill('SIGKILL');
  assert.deepEqual(await get({ failOpen: true, timeoutMs: 100 }), want);
});

test('the last log line is written at close or at exit', async () => {
  const code = `
    const client = new (require('@admitd/client').Client)(process.argv[1], { onError: (error) => console.log(error.message) });
    const get = require('@admitd/client/fetch').admission(client, 'api', () => ({ tenant: 'a'.repeat(2000) }))(() => {});
    const requests = (length) => Promise.all(Array.from({ length }, () => get(new Request('http://x/'))));
    requests(3).then(() => client.close()).then(() => requests(4));`;
  const log = await run(process.execPath, ['-e', code, node.address], { cwd: fileURLToPath(new URL('..', import.meta.url)) });
  assert.deepEqual(log.match(/\d+(?= with an invalid tenant)/g), ['1', '2', '4']);
});
