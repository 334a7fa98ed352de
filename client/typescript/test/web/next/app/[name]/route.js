// The Next.js application for e2e/middleware, which builds it in a copy of test/web.
import { Client } from '@admitd/client';
import { admission } from '@admitd/client/fetch';
import { after } from 'next/server';
import { describe, describeRate, dots, explanation, hold, large, settings, twoChunks } from '../../contract.mjs';

const routes = {
  ok: () => new Response('ok'),
  error: () => Response.json('not found', { status: 404 }),
  crash: () => {
    throw new Error('crash');
  },
  redirect: (request) => Response.redirect(new URL('/ok', request.url)),
  own: () => new Response('own', { status: 201 }),
  unavailable: () => new Response('unavailable', { status: 503 }),
  large: () => new Response(large, { headers: { 'Content-Length': large.length } }),
  chunks: () => new Response(ReadableStream.from(twoChunks())),
  empty: () => new Response(null, { status: 204 }),
  echo: async (request) => new Response(await request.arrayBuffer()),
  hold: (request) => hold(request.headers.get('X-Hold')).then(() => new Response('ok')),
  stream: (request) => new Response(ReadableStream.from(dots(request.headers.get('X-Hold')))),
  background: (request) => {
    after(() => hold(request.headers.get('X-Hold')));
    return new Response('ok');
  },
};

const client = new Client();
const onRefusal = (request, refusal) => request.headers.get('X-Explain') && new Response(explanation(refusal), { status: 402 });
const quiet = admission(client, 'api', (request) => describeRate(request.headers.get('X-Quiet-Tenant')), { ...settings, rateLimitHeaders: false });
const rate = admission(client, 'api', (request) => describeRate(request.headers.get('X-Rate-Tenant')), { ...settings, onRefusal });
const limit = admission(client, 'api', (request) => describe((name) => request.headers.get(name)), { ...settings, onRefusal });
const route = admission(client, 'api', (request) => describeRate(request.headers.get('X-Route-Tenant'), 2), settings);

export const GET = quiet(rate(limit(route(async (request, { params }) => routes[(await params).name](request)))));
export const POST = GET;
