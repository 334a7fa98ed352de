import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PermitOptions } from './acquire';
import { check, checkOptions, is } from './check';
import type { Client } from './client';
import { ATTEMPT_MS } from './connection';
import { AdmitError, NotStarted, RpcError, ShedError } from './errors';
import { setDenialHeaders, setGrantHeaders } from './headers';
import { Breaker, OutageLog, type Stats } from './outage';

export type { Stats };

const FAIL_OPEN_TIMEOUT_MS = 250;

const isOutage = (error: unknown) => error instanceof RpcError && error.transient;

function refuse(response: ServerResponse, status: number, reason: string, retryAfterMs?: number): void {
  if (retryAfterMs !== undefined) response.setHeader('Retry-After', Math.max(Math.ceil(retryAfterMs / 1000), 1));
  response.writeHead(status, { 'Content-Type': 'application/json' }).end(JSON.stringify({ reason }));
}

type Options = Omit<PermitOptions, 'signal'> | null;

/** More than admit accepts in any field. */
const MAX_TEXT = 1024;

/** Sending a huge request could time out, and so fail open. */
const oversized = (options: NonNullable<Options>) =>
  [...Object.values(options), ...Object.values(options.keys ?? {})].some((value) => typeof value === 'string' && value.length > MAX_TEXT);

const tooLong = ({ tenant }: NonNullable<Options>) => Object.assign(
  new RpcError('INVALID_ARGUMENT', 'the tenant or a key is too long'),
  { reason: 'INVALID_FIELD', invalidFields: String(tenant).length > MAX_TEXT ? ['tenant'] : [] },
);

const TENANT_RULE = ': the tenant must be 1 to 128 bytes of letters, digits and . _ : / - @ + | =';

function badRequest(error: RpcError): Error {
  const message = error.invalidFields?.includes('tenant') ? error.message + TENANT_RULE : error.message;
  // Express's own error handler shows the stack.
  return Object.assign(error, { status: 400, message, stack: error.stack?.replace(error.message, () => message) });
}

export interface MiddlewareOptions {
  /** Adds RateLimit, RateLimit-Policy and the older RateLimit-* headers to responses. Default: true. */
  rateLimitHeaders?: boolean;
  /** Serves requests without a permit while admit is unavailable. Default: false. */
  failOpen?: boolean;
  /** How long a decision may take beyond maxWaitMs. Default: 250 with failOpen, otherwise the client's retries. */
  timeoutMs?: number;
}

/**
 * Returns middleware that holds a permit, `res.locals.permit`, until the response closes, or
 * responds with 429. `describe` returns the options for a request, or null to exempt it.
 *
 * After three requests in a row without a decision, requests pass or fail at once until a background probe gets a
 * response. The middleware's `stats` counts them.
 */
export function admission<Request extends IncomingMessage>(
  client: Client,
  pool: string,
  describe: (request: Request) => Options | Promise<Options>,
  settings: MiddlewareOptions = {},
) {
  check('pool', pool, is.string);
  check('describe', describe, is.function);
  const timeout = { expected: '1 to 2147483647 milliseconds', test: (v: unknown) => is.timeout.test(v) && Number(v) >= 1 };
  checkOptions(settings, { rateLimitHeaders: is.boolean, failOpen: is.boolean, timeoutMs: timeout });
  const { rateLimitHeaders = true, failOpen = false, timeoutMs = failOpen ? FAIL_OPEN_TIMEOUT_MS : undefined } = settings;
  const stats: Stats = { failedOpen: 0, failedClosed: 0, breakerOpen: false };
  const [breaker, outageLog, invalidLog] = [new Breaker(stats), new OutageLog(), new OutageLog()];

  const responds = (tenant: string) => client.keeper.cluster
    .call('Acquire', { pool, tenant, dryRun: true }, { withinMs: timeoutMs ?? ATTEMPT_MS })
    .then(() => true, (error) => !isOutage(error));

  function serveUndecided(cause: Error, response: ServerResponse, next: () => void): void {
    const requests = outageLog.due();
    if (requests) client.keeper.report(`admit is unavailable; ${failOpen ? 'served' : 'rejected'} ${requests} without a decision`, cause);
    stats[failOpen ? 'failedOpen' : 'failedClosed']++;
    if (failOpen) next();
    else refuse(response, 503, 'UNAVAILABLE', 1000);
  }

  async function middleware(request: Request, response: ServerResponse & { locals: object }, next: (error?: unknown) => void): Promise<void> {
    const disconnect = new AbortController();
    const closed = new Promise((resolve) => response.once('close', resolve)).then(() => disconnect.abort());
    let started = false;
    let tenant: string | undefined;
    try {
      const options = await describe(request);
      if (options === null) return next();
      if (oversized(options)) throw tooLong(options);
      if (breaker.cause) return serveUndecided(breaker.cause, response, next);
      tenant = options.tenant;
      const reportLimits = rateLimitHeaders || options.reportLimits;
      const asked = { ...options, reportLimits, maxWaitMs: options.maxWaitMs ?? 0, signal: disconnect.signal };
      await client.permitWithin(pool, asked, timeoutMs, async (permit) => {
        breaker.succeeded();
        if (response.destroyed) throw new NotStarted();
        if (rateLimitHeaders && !response.headersSent) setGrantHeaders(response, permit.limits);
        started = true;
        Object.assign(response.locals, { permit });
        next();
        await closed;
        if (response.statusCode >= 500) throw Object.assign(new AdmitError('the request failed'), { name: `HTTP_${response.statusCode}` });
      });
    } catch (error) {
      if (started || response.destroyed || response.headersSent) return;
      if (error instanceof ShedError) {
        breaker.succeeded();
        if (rateLimitHeaders) setDenialHeaders(response, error.limits);
        return refuse(response, 429, error.reason, error.retryAfterMs);
      }
      if (error instanceof RpcError) {
        if (error.transient && tenant !== undefined) {
          breaker.failed(error, responds.bind(null, tenant));
          return serveUndecided(error, response, next);
        }
        if (error.transient) return refuse(response, 503, 'UNAVAILABLE', 1000); // from `describe`
        if (error.reason === 'INVALID_FIELD') {
          const requests = invalidLog.due();
          if (requests) client.keeper.report(`rejected ${requests} with an invalid tenant, key or cost for pool "${pool}"`, error);
          return next(badRequest(error));
        }
        if (error.reason === 'UNKNOWN_TENANT') return next(Object.assign(error, { status: 403 }));
      }
      next(error);
    }
  }
  return Object.assign(middleware, { stats: stats as Readonly<Stats> });
}
