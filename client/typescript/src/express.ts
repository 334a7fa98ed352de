import type { IncomingMessage, ServerResponse } from 'node:http';
import { check, is } from './check';
import type { Client } from './client';
import type { Refusal } from './gate/explain';
import type { Verdict } from './gate/gate';
import type { HeaderChanges } from './gate/headers';
import { beforeLastByte } from './gate/last-byte';
import { onHandled, whenClosed } from './gate/node-response';
import type { Description, MiddlewareOptions, RequestOptions } from './gate/options';
import type { Stats } from './gate/outage';

export { EXEMPT } from './gate/options';
export type { Description, MiddlewareOptions, Refusal, RequestOptions, Stats };

export interface ExpressOptions<Request, Response> extends MiddlewareOptions {
  /**
   * Responds to a denied request. The status 429, Retry-After and the RateLimit headers are already set. The default body is sent
   * afterwards, unless this function has responded or returns `response`. After `sendFile` or `render`, it must return
   * `response`.
   */
  onRefusal?: (request: Request, response: Response, refusal: Refusal) => unknown;
}

function setHeaders(response: ServerResponse, headers: HeaderChanges = {}): void {
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined) response.removeHeader(name);
    else response.setHeader(name, value);
  }
}

/**
 * Returns middleware for Express 4 and 5 that holds a permit, `res.locals.permit`, or responds with 429.
 * `describe` returns the options for a request, or EXEMPT.
 *
 * The permit is released when the response ends. Over HTTP/1, a slot is freed just before the last byte. If the caller leaves
 * earlier, the permit is held until the handler begins to respond, for at most 60 s. The middleware's `stats` counts the requests
 * that got no decision.
 */
export function admission<Request extends IncomingMessage, Response extends ServerResponse = ServerResponse>(
  client: Client,
  pool: string,
  describe: (request: Request) => Description,
  settings: ExpressOptions<Request, Response> = {},
) {
  const gate = client.gate(pool, settings);
  check('describe', describe, is.function);

  async function middleware(request: Request, response: ServerResponse & { locals: object }, next: (error?: unknown) => void): Promise<void> {
    const closed = whenClosed(request, response);
    if (response.headersSent) gate.stacked.started(request);
    let verdict: Verdict;
    try {
      verdict = await gate.decide(request, () => describe(request), closed);
    } catch (error) {
      return response.headersSent ? undefined : next(error);
    }
    if (verdict.action === 'serve') {
      const { hold, headers } = verdict;
      if (hold) onHandled(request, response, closed, () => hold.end(response.statusCode));
      if (hold?.mayDelayResponse) beforeLastByte(request, response, () => hold.end(response.statusCode));
      if (hold) Object.assign(response.locals, { permit: hold.permit });
      if (!response.headersSent) setHeaders(response, headers);
      return next();
    }
    if (verdict.action === 'drop' || response.headersSent) return;
    if (verdict.action === 'reject') return next(verdict.error);
    setHeaders(response, verdict.headers);
    if (verdict.refusal && settings.onRefusal) {
      response.statusCode = verdict.status;
      try {
        const result = await settings.onRefusal(request, response as ServerResponse as Response, verdict.refusal);
        if (result === response || response.headersSent) return;
      } catch (error) {
        response.statusCode = 500;
        return next(error);
      }
    }
    response.setHeader('Content-Type', 'application/json');
    response.writeHead(verdict.status).end(verdict.body);
  }
  return Object.assign(middleware, { stats: gate.stats as Readonly<Stats> });
}
