// The Hono application for e2e/middleware.
import { Client } from '@admitd/client';
import { honoAdmission } from '@admitd/client/fetch';
import { createAdaptorServer, upgradeWebSocket } from '@hono/node-server';
import { Hono } from 'hono';
import { HTTPException } from 'hono/http-exception';
import { stream } from 'hono/streaming';
import { WebSocketServer } from 'ws';
import { address, describe, describeRate, dots, explanation, hold, large, settings, twoChunks } from './contract.mjs';

const client = new Client();
const onRefusal = (c, refusal) => c.req.header('X-Explain') && c.text(explanation(refusal), 402);
const app = new Hono()
  .use(honoAdmission(client, 'api', (c) => describeRate(c.req.header('X-Quiet-Tenant')), { ...settings, rateLimitHeaders: false }))
  .use(honoAdmission(client, 'api', (c) => describeRate(c.req.header('X-Rate-Tenant')), { ...settings, onRefusal }))
  .use(honoAdmission(client, 'api', (c) => describe((name) => c.req.header(name)), { ...settings, onRefusal }))
  .use(honoAdmission(client, 'api', (c) => describeRate(c.req.header('X-Route-Tenant'), 2), settings))
  .get('/ok', (c) => c.text('ok'))
  .get('/error', () => {
    throw new HTTPException(404);
  })
  .get('/crash', () => {
    throw new Error('crash');
  })
  .get('/redirect', (c) => c.redirect('/ok'))
  .get('/own', () => new Response('own', { status: 201 }))
  .get('/unavailable', (c) => c.text('unavailable', 503))
  .get('/large', (c) => c.text(large))
  .get('/chunks', (c) => c.body(ReadableStream.from(twoChunks())))
  .get('/empty', (c) => c.body(null, 204))
  .post('/echo', async (c) => c.body(await c.req.arrayBuffer()))
  .all('/hold', (c) => hold(c.req.header('X-Hold')).then(() => c.text('ok')))
  .get('/stream', (c) => stream(c, async (body) => {
    for await (const dot of dots(c.req.header('X-Hold'))) await body.write(dot);
  }))
  .get('/background', (c) => {
    void hold(c.req.header('X-Hold'));
    return c.text('ok');
  })
  .get('/upgrade', upgradeWebSocket((c) => ({ onOpen: () => hold(c.req.header('X-Hold')) })));

createAdaptorServer({ fetch: app.fetch, websocket: { server: new WebSocketServer({ noServer: true }) } }).listen(address);
