import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PermitOptions } from './acquire';
import { check, checkOptions, is } from './check';
import type { Client } from './client';
import { AdmitError, NotStarted, RpcError, ShedError } from './errors';
import { setDenialHeaders, setGrantHeaders } from './headers';

function refuse(response: ServerResponse, status: number, reason: string, retryAfterMs?: number): void {
  if (retryAfterMs !== undefined) response.setHeader('Retry-After', Math.max(Math.ceil(retryAfterMs / 1000), 1));
  response.writeHead(status, { 'Content-Type': 'application/json' }).end(JSON.stringify({ reason }));
}

type Options = Omit<PermitOptions, 'signal'> | null;

export interface MiddlewareOptions {
  /** Adds RateLimit-Limit, RateLimit-Remaining and RateLimit-Reset to responses. Default: true. */
  rateLimitHeaders?: boolean;
}

/**
 * Returns middleware that holds a permit, `res.locals.permit`, until the response closes, or
 * responds with 429. `describe` returns the options for a request, or null to exempt it.
 */
export function admission<Request extends IncomingMessage>(
  client: Client,
  pool: string,
  describe: (request: Request) => Options | Promise<Options>,
  settings: MiddlewareOptions = {},
) {
  check('pool', pool, is.string);
  check('describe', describe, is.function);
  checkOptions(settings, { rateLimitHeaders: is.boolean });
  const { rateLimitHeaders = true } = settings;
  return async (request: Request, response: ServerResponse & { locals: object }, next: (error?: unknown) => void): Promise<void> => {
    const disconnect = new AbortController();
    const closed = new Promise((resolve) => response.once('close', resolve)).then(() => disconnect.abort());
    let started = false;
    try {
      const options = await describe(request);
      if (options === null) return next();
      const reportLimits = rateLimitHeaders || options.reportLimits;
      await client.permit(pool, { ...options, reportLimits, maxWaitMs: options.maxWaitMs ?? 0, signal: disconnect.signal }, async (permit) => {
        if (response.destroyed) throw new NotStarted();
        if (rateLimitHeaders && !response.headersSent) setGrantHeaders(response, permit.limits);
        started = true;
        Object.assign(response.locals, { permit });
        next();
        await closed;
        if (response.statusCode >= 500) throw new AdmitError('the request failed');
      });
    } catch (error) {
      if (started || response.destroyed || response.headersSent) return;
      if (error instanceof ShedError) {
        if (rateLimitHeaders) setDenialHeaders(response, error.limits);
        return refuse(response, 429, error.reason, error.retryAfterMs);
      }
      if (error instanceof RpcError) {
        if (error.transient) return refuse(response, 503, 'UNAVAILABLE', 1000);
        if (error.reason === 'INVALID_FIELD') return next(Object.assign(error, { status: 400 }));
        if (error.reason === 'UNKNOWN_TENANT') return next(Object.assign(error, { status: 403 }));
      }
      next(error);
    }
  };
}
