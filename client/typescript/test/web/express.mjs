// The Express application for e2e/middleware. Usage: express.mjs PACKAGE
import { Readable } from 'node:stream';
import { Client } from '@admitd/client';
import { admission } from '@admitd/client/express';
import { WebSocketServer } from 'ws';
import { address, describe, describeRate, dots, explanation, hold, large, settings, twoChunks } from './contract.mjs';

const { default: express } = await import(process.argv[2]);
const sockets = new WebSocketServer({ noServer: true });
const client = new Client();
const onRefusal = (req, res, refusal) => req.get('X-Explain') && res.status(402).send(explanation(refusal));

express()
  .use(admission(client, 'api', (req) => describeRate(req.get('X-Quiet-Tenant')), { ...settings, rateLimitHeaders: false }))
  .use(admission(client, 'api', (req) => describeRate(req.get('X-Rate-Tenant')), { ...settings, onRefusal }))
  .use(admission(client, 'api', (req) => describe((name) => req.get(name)), { ...settings, onRefusal }))
  .use(admission(client, 'api', (req) => describeRate(req.get('X-Route-Tenant'), 2), settings))
  .get('/ok', (_, res) => res.send('ok'))
  .get('/error', (_req, _res, next) => next(Object.assign(new Error('not found'), { status: 404 })))
  .get('/crash', () => {
    throw new Error('crash');
  })
  .get('/redirect', (_, res) => res.redirect('/ok'))
  .get('/own', (_, res) => res.writeHead(201, { 'Content-Type': 'text/plain' }).end('own'))
  .get('/unavailable', (_, res) => res.sendStatus(503))
  .get('/large', (_, res) => res.send(large))
  .get('/chunks', (_, res) => Readable.from(twoChunks()).pipe(res))
  .get('/empty', (_, res) => res.sendStatus(204))
  .post('/echo', express.raw({ limit: '2mb' }), (req, res) => res.send(req.body))
  .all('/hold', (req, res) => hold(req.get('X-Hold')).then(() => res.send('ok')))
  .get('/stream', (req, res) => Readable.from(dots(req.get('X-Hold'))).pipe(res))
  .get('/background', (req, res) => {
    res.send('ok');
    return hold(req.get('X-Hold'));
  })
  .get('/upgrade', (req) => sockets.handleUpgrade(req, req.socket, Buffer.alloc(0), () => hold(req.get('X-Hold'))))
  .listen(address);
