// The fetch adapter, in the cases that e2e/middleware does not have.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { admission, honoAdmission, permitOf } from '@admitd/client/fetch';
import { TestNode } from '@admitd/client/testing';
import { serve } from '@hono/node-server';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { Hono } from 'hono';
import { fakeClock } from './clock.mjs';
import { until } from './servers.mjs';

const bucket = (capacity) => [{ name: 'requests', scope: 'TENANT', capacity, refill: 1, period: '1h' }];
const errors = [];
const node = await TestNode.start({
  pools: [{ name: 'api', permit_ttl: '600s', buckets: bucket(100), tenants: { defaults: { max_active: 1 } } }, { name: 'one', buckets: bucket(1) }],
}, { onError: (error) => errors.push(error) });
after(() => node.close());
const { client } = node;
let tenants = 0;

/** Calls a handler for a new tenant with one slot. */
function call(handler, init, settings) {
  const tenant = BigInt(++tenants);
  const response = admission(client, 'api', () => ({ tenant }), settings)(handler)(new Request('http://x/', init));
  const free = () => client.permit('api', { tenant: String(tenant), maxWaitMs: 0 }, () => true).catch(() => false);
  return { response, free, held: () => sleep(50).then(free).then((isFree) => assert(!isFree, 'released early')) };
}

function source() {
  const body = { cancelled: false };
  const stream = new ReadableStream({ start: (controller) => (body.controller = controller), cancel: () => (body.cancelled = true) });
  body.controller.enqueue(Buffer.from('start'));
  return Object.assign(body, { handler: () => new Response(stream) });
}

for (const [name, end] of Object.entries({
  async finishes({ controller }, response) {
    controller.enqueue(Buffer.from(' end'));
    controller.close();
    assert.equal(await response.text(), 'start end');
  },
  async fails({ controller }, response) {
    controller.error(new Error('broken'));
    await assert.rejects(response.text(), /broken/);
  },
  'is cancelled': (body, response) => response.body.cancel().then(() => assert(body.cancelled)),
  'loses its caller': (body, _, caller) => (caller.abort(), assert(body.cancelled)),
})) {
  test(`a stream holds the permit until it ${name}`, async () => {
    const [body, caller] = [source(), new AbortController()];
    const { response, free, held } = call(body.handler, { signal: caller.signal });
    await response.then(held);
    await end(body, await response, caller);
    await until(free);
  });
}

test('the stream of a HEAD request is cancelled', async () => {
  const body = source();
  const { response, free } = call(body.handler, { method: 'HEAD' });
  assert.deepEqual([(await response).body, body.cancelled], [null, true]);
  await until(free);
});

test('a permit that nobody waits for is released after a minute', async (t) => {
  const [caller, running, handlers] = [new AbortController(), [], []];
  const start = (init) => call((request) => new Promise((resolve) => (running.push(request), handlers.push(resolve))), init);
  const hung = start({ signal: caller.signal });
  await until(() => running.length === 1);
  const [unread, quiet] = [start(), start()];
  await until(() => running.length === 3);
  await t.test('on a fake clock', async (t) => {
    const clock = fakeClock(t);
    caller.abort();
    handlers.slice(1).forEach((respond) => respond(source().handler()));
    await unread.response;
    void (await quiet.response).text();
    await sleep(10);
    clock.advance(59_999);
    assert.equal(permitOf(running[0]).signal.aborted, false);
    clock.advance(1);
    assert.match(permitOf(running[0]).signal.reason.message, /did not respond within 60 s/);
  });
  await until(hung.free);
  await until(unread.free);
  await quiet.held();
});

test('an exception becomes a 500 with headers, but what a framework throws passes', async () => {
  const error = new Error('crash');
  const throwing = (thrown, settings) => call(() => Promise.reject(thrown), {}, settings);
  const crashed = throwing(error);
  const { status, headers } = await crashed.response;
  assert.deepEqual([status, headers.get('RateLimit-Remaining'), errors.at(-1).cause], [500, '99', error]);
  await until(crashed.free);
  for (const args of [[Object.assign(new Error(), { digest: 'NEXT_REDIRECT' })], [{ status: 303 }], [error, { rateLimitHeaders: false }]]) {
    const { response, free } = throwing(...args);
    await assert.rejects(response, (thrown) => thrown === args[0]);
    await until(free);
  }
});

test('bad tenants', async () => {
  const respond = (options) => admission(client, 'api', () => options)(() => assert.fail())(new Request('http://x/'));
  for (const tenant of [true, 1.5, NaN, 2 ** 53, {}]) await assert.rejects(respond({ tenant }), /^TypeError: tenant must be a string or an integer, got/);
  await assert.rejects(respond('acme'), /or EXEMPT to exempt the request, got 'acme'/);
  const invalid = await respond({ tenant: 'Acme Inc' });
  assert.equal(invalid.status, 400);
  assert.match((await invalid.json()).message, /the tenant must be 1 to 254 bytes/);
});

test('a request without a tenant is an error, even with failOpen', async () => {
  for (const none of [undefined, null, '']) {
    for (const described of [none, { tenant: none }]) {
      const limit = admission(client, 'api', async () => described, { failOpen: true });
      await assert.rejects(limit(() => assert.fail())(new Request('http://x/')), /^TypeError: .*no tenant.*EXEMPT/);
    }
  }
  assert.equal((await admission(client, 'api', () => ({ tenant: 0, rateOnly: true }))(() => new Response())(new Request('http://x/'))).status, 200);
});

for (const overrideGlobalObjects of [false, true]) { // the second replaces Response for good
  test(`Hono with overrideGlobalObjects: ${overrideGlobalObjects}`, async (t) => {
    const tenant = `hono-${overrideGlobalObjects}`;
    const app = new Hono()
      .get('/upstream', (c) => c.text('proxied', 200, { 'RateLimit-Limit': '7' }))
      .use((c, next) => (c.set('org', tenant), c.header('X-Early', 'yes'), next()))
      .use(honoAdmission(client, 'api', (c) => ({ tenant: c.get('org'), maxWaitMs: 20_000 })))
      .get('/json', (c) => (c.header('Set-Cookie', 'a=1'), c.header('Set-Cookie', 'b=2', { append: true }), c.json(c.get('permit').tenant)))
      .get('/redirect', () => Response.redirect('http://x/'))
      .get('/proxy', () => get('/upstream'))
      .get('/direct', (c) => (c.env.outgoing.end('direct'), RESPONSE_ALREADY_SENT))
      .get('/stacked', honoAdmission(client, 'one', () => ({ tenant })), (c) => c.text('ok'));
    const server = serve({ fetch: app.fetch, port: 0, hostname: '127.0.0.1', overrideGlobalObjects });
    t.after(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const get = (path) => fetch(`http://127.0.0.1:${server.address().port}${path}`, { redirect: 'manual' });
    const summary = async (path, ...names) => {
      const response = await get(path);
      return [response.status, await response.text(), ...['RateLimit-Limit', ...names].map((name) => response.headers.get(name))];
    };

    assert.deepEqual(await summary('/json', 'Content-Length', 'Content-Type', 'Set-Cookie'), [200, `"${tenant}"`, '100', String(tenant.length + 2), 'application/json', 'a=1, b=2']);
    assert.deepEqual(await summary('/redirect', 'Location'), [302, '', '100', 'http://x/']);
    assert.deepEqual(await summary('/proxy', 'Content-Length'), [200, 'proxied', '100', '7']);
    assert.deepEqual(await summary('/direct'), [200, 'direct', null]);
    assert.deepEqual(await summary('/stacked'), [200, 'ok', '1']);
    assert.deepEqual((await summary('/stacked', 'X-Early')).filter((_, i) => i !== 1), [429, '1', 'yes']);
  });
}
