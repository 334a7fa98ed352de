// How long Express holds a permit, in the cases that e2e/middleware does not have.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { admission } from '@admitd/client/express';
import { TestNode } from '@admitd/client/testing';
import compression from 'compression';
import express5 from 'express';
import express4 from 'express4';
import { until } from './servers.mjs';

const node = await TestNode.start({ pools: [{ name: 'api', permit_ttl: '600s', tenants: { defaults: { max_active: 1 } } }] });
after(() => node.close());
let tenants = 0;

/** Serves a new tenant with one slot. `events` has each request that reaches the handler. */
async function serve(t, express, { before = [], behind = [] } = {}) {
  const [tenant, events] = [++tenants, new EventEmitter()];
  const app = express().set('env', 'test').use(...before, admission(node.client, 'api', () => ({ tenant })), ...behind, (...args) => events.emit('request', ...args));
  const server = app.listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return {
    app, server, events,
    free: () => node.client.permit('api', { tenant: String(tenant), maxWaitMs: 0 }, () => true).catch(() => false),
    async call(headers = '', first = '') {
      const socket = connect(server.address().port, '127.0.0.1').on('error', () => {});
      t.after(() => socket.destroy());
      socket.write(`${first}GET / HTTP/1.1\r\nHost: x\r\nAccept-Encoding: gzip\r\n${headers}\r\n`);
      const [req, res, next] = await once(events, 'request');
      return { req, res, next, leave: () => (socket.destroy(), new Promise((resolve) => req.socket.once('close', resolve))) };
    },
  };
}

async function assertHeld(site) {
  await sleep(50); // for a release that must not happen
  assert.equal(await site.free(), false);
}

const responses = {
  'a body': ({ res }) => res.type('text').send('x'.repeat(5000)),
  'a pipe': ({ res }) => new PassThrough().pipe(res),
  'a file': ({ res }) => res.sendFile(fileURLToPath(import.meta.url), { dotfiles: 'allow' }),
  'an event': ({ res }) => res.write('data: 1\n\n'),
  'an error': ({ next }) => next(new Error('failed')),
  'destroy': ({ res }) => res.destroy(),
};

for (const [version, express] of [[4, express4], [5, express5]]) {
  for (const [where, options] of [['no', {}], ['earlier', { before: [compression()] }], ['later', { behind: [compression()] }]]) {
    test(`Express ${version} with ${where} compression`, { concurrency: true }, (t) => Promise.all([
      ...Object.entries(responses).map(([name, respond]) => t.test(`holds after a disconnect until ${name}`, async (t) => {
        const site = await serve(t, express, options);
        const call = await site.call();
        await call.leave();
        await assertHeld(site);
        respond(call);
        await until(site.free);
      })),
      t.test('holds through Server-Sent Events until the caller leaves', async (t) => {
        const site = await serve(t, express, options);
        const call = await site.call();
        call.res.writeHead(200, { 'Content-Type': 'text/event-stream' }).flushHeaders();
        await assertHeld(site);
        await call.leave();
        await until(site.free);
      }),
    ]));
  }
}

test('a pipelined request is released although its response never closes', async (t) => {
  const site = await serve(t, express5, { before: [(req, _, next) => req.path === '/first' || next()] });
  const call = await site.call('', 'GET /first HTTP/1.1\r\nHost: x\r\n\r\n');
  call.res.end();
  await call.leave();
  await until(site.free);
});

test('an Upgrade header alone does not release the permit', async (t) => {
  const site = await serve(t, express5);
  const { res } = await site.call('Connection: Upgrade\r\nUpgrade: websocket\r\n');
  res.write('started');
  await assertHeld(site);
});

test('a WebSocket that is routed after its handshake, as by express-ws, holds no permit', async (t) => {
  const site = await serve(t, express5);
  site.server.on('upgrade', (req, socket) => {
    t.after(() => socket.destroy());
    site.app.handle(req, new ServerResponse(req));
  });
  await site.call('Connection: Upgrade\r\nUpgrade: websocket\r\n');
  await until(site.free);
});

test('a caller that left during earlier middleware does not run', async () => {
  const response = Object.assign(new ServerResponse({}), { locals: {} }).destroy();
  await admission(node.client, 'api', () => ({ tenant: 'gone' }))({ headers: {} }, response, () => assert.fail('the handler ran'));
});
