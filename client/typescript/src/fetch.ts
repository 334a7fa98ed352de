import { check, is } from './check';
import type { Client } from './client';
import { followBody } from './gate/fetch-body';
import type { Refusal } from './gate/explain';
import type { Verdict } from './gate/gate';
import type { HeaderChanges } from './gate/headers';
import type { Hold } from './gate/hold';
import type { Description, MiddlewareOptions, RequestOptions } from './gate/options';
import type { Stats } from './gate/outage';
import type { Permit } from './lease';

export { EXEMPT } from './gate/options';
export type { Description, MiddlewareOptions, Refusal, RequestOptions, Stats };

export interface FetchOptions<Subject> extends MiddlewareOptions {
  /**
   * Returns the response to a denied request, or nothing for the default 429. Retry-After and the RateLimit headers are added.
   * In Hono it gets the context instead of the request.
   */
  onRefusal?: (request: Subject, refusal: Refusal) => Response | void | Promise<Response | void>;
}

const aResponse = { expected: 'a Response', test: (v: unknown) => (v as Response | undefined)?.headers !== undefined };

/** nginx's status for a client that has disconnected. It appears only in logs. */
const CALLER_LEFT = 499;

const permits = new WeakMap<Request, Permit>();
/**
 * The handlers that `admission` has returned. Any other handler may do work before it reaches another limit, so the earlier
 * permits are then no longer refundable.
 */
const limitedHandlers = new WeakSet<object>();
/** The RateLimit headers for a request or a Hono context. With several limits, the last decision wins, as in Express. */
const limitHeaders = new WeakMap<object, HeaderChanges>();

function withChanges(headers: Headers, changes: HeaderChanges = {}): Headers {
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) headers.delete(name);
    else headers.set(name, value);
  }
  return headers;
}

function noteHeaders(key: object, verdict: Verdict): void {
  if ('headers' in verdict && verdict.headers?.RateLimit) limitHeaders.set(key, verdict.headers);
}

async function refuse(verdict: Exclude<Verdict, { action: 'serve' }>, onRefusal: (refusal: Refusal) => Response | void | Promise<Response | void>): Promise<Response> {
  if (verdict.action === 'drop') return new Response(null, { status: CALLER_LEFT });
  if (verdict.action === 'reject') {
    const { status, reason, message } = verdict.error;
    return Response.json({ reason, message }, { status });
  }
  const own = verdict.refusal && (await onRefusal(verdict.refusal));
  if (!own) return new Response(verdict.body, { status: verdict.status, headers: withChanges(new Headers({ 'Content-Type': 'application/json' }), verdict.headers) });
  check('the result of onRefusal', own, aResponse);
  return new Response(own.body, { status: own.status, statusText: own.statusText, headers: withChanges(new Headers(own.headers), verdict.headers) });
}

/**
 * Adds the headers, and ties the permit's release to the body. Returns a copy of the response, because the headers of a redirect
 * or a fetched response are immutable, and other responses may be shared.
 */
async function finish(request: Request, response: Response, hold: Hold, changes?: HeaderChanges): Promise<Response> {
  // These cannot be copied: an upgrade, a network error, and Hono's mark for a response that was written directly.
  if (response.status < 200 || response.headers.has('x-hono-already-sent')) {
    await hold.end(response.status);
    return response;
  }
  const body = await followBody(request, response, hold);
  return new Response(body, { status: response.status, statusText: response.statusText, headers: withChanges(new Headers(response.headers), changes) });
}

/**
 * Whether a thrown value is a framework's control flow, such as a redirect. Next.js throws an Error with a `digest`, and others
 * throw values that are not Errors.
 */
const isControlFlow = (thrown: unknown) => !(thrown instanceof Error) || 'digest' in thrown;

/** Returns the permit of a request that `admission` has admitted. A request that is exempt or failed open has none. */
export function permitOf(request: Request): Permit | undefined {
  return permits.get(request);
}

/**
 * Returns a function that wraps handlers from Request to Response, such as Next.js route handlers. A wrapped handler runs
 * with a permit, or the response is 429. `describe` gets the handler's arguments, and returns the options for a request,
 * or EXEMPT.
 *
 * The permit is held until the handler has returned and any streamed body has been read, cancelled or left unread for 60 s.
 * If there are RateLimit headers to send, an Error that the handler throws becomes a 500 with them, and goes to the client's
 * `onError`. A framework's control flow, such as a Next.js redirect, is rethrown.
 * The function's `stats` counts the requests that got no decision.
 */
export function admission<R extends Request = Request, Described extends unknown[] = []>(
  client: Client,
  pool: string,
  describe: (request: R, ...rest: Described) => Description,
  settings: FetchOptions<R> = {},
) {
  const gate = client.gate(pool, settings);
  check('describe', describe, is.function);

  async function serve(request: Request, hold: Hold, handle: () => Response | Promise<Response>): Promise<Response> {
    permits.set(request, hold.permit);
    try {
      const response = await handle();
      check('the result of the handler', response, aResponse);
      return await finish(request, response, hold, limitHeaders.get(request));
    } catch (error) {
      await (isControlFlow(error) ? hold.end(200) : hold.fail(error, 500));
      if (isControlFlow(error) || !limitHeaders.has(request)) throw error;
      client.keeper.report('a handler failed', error);
      return new Response('Internal Server Error', { status: 500, headers: withChanges(new Headers(), limitHeaders.get(request)) });
    }
  }

  function limit<Req extends R, Rest extends [...Described, ...unknown[]] = [...Described]>(
    handler: (request: Req, ...rest: Rest) => Response | Promise<Response>,
  ): (request: Req, ...rest: Rest) => Promise<Response> {
    check('handler', handler, is.function);
    const limited = async (request: Req, ...rest: Rest) => {
      const verdict = await gate.decide(request, () => describe(request, ...(rest as unknown as Described)), request.signal);
      noteHeaders(request, verdict);
      if (verdict.action !== 'serve') return await refuse(verdict, (refusal) => settings.onRefusal?.(request, refusal));
      if (!limitedHandlers.has(handler)) gate.stacked.started(request);
      return await (verdict.hold ? serve(request, verdict.hold, () => handler(request, ...rest)) : handler(request, ...rest));
    };
    limitedHandlers.add(limited);
    return limited;
  }
  return Object.assign(limit, { stats: gate.stats as Readonly<Stats> });
}

/** The part of Hono's Context that the middleware uses. */
export interface HonoContext {
  req: { raw: Request; method: string; path: string; header(name: string): string | undefined };
  get res(): Response;
  set res(response: Response | undefined);
  finalized: boolean;
  set(key: never, value: never): void;
}

/** Hono middleware. Its type leaves out the context's own `req`, which would erase the types of a route's parameters. */
export interface HonoMiddleware<Context> {
  (c: Omit<Context, 'req'> & HonoContext, next: () => Promise<void>): Promise<void>;
  /** Counts the requests that got no decision. */
  readonly stats: Readonly<Stats>;
}

/**
 * Returns Hono middleware that holds a permit, `c.get('permit')`, or responds with 429. `describe` gets the context,
 * and returns the options for a request, or EXEMPT. Declare its parameter as `Context<Env>` to read variables.
 *
 * The permit is held until the handler has returned and any streamed body has been read, cancelled or left unread for 60 s.
 */
export function honoAdmission<Context extends HonoContext>(
  client: Client,
  pool: string,
  describe: (c: Context) => Description,
  settings: FetchOptions<Context> = {},
): HonoMiddleware<Context> {
  const gate = client.gate(pool, settings);
  check('describe', describe, is.function);

  async function middleware(c: HonoContext, next: () => Promise<void>): Promise<void> {
    const request = c.req.raw;
    const verdict = await gate.decide(c, () => describe(c as Context), request.signal);
    noteHeaders(c, verdict);
    if (verdict.action !== 'serve') {
      void c.res; // Hono then keeps the headers that earlier middleware has set
      c.res = await refuse(verdict, (refusal) => settings.onRefusal?.(c as Context, refusal));
      return;
    }
    const { hold } = verdict;
    if (!hold) return await next();
    c.set('permit' as never, hold.permit as never);
    try {
      await next();
      if (!c.finalized) return await hold.end(500); // Hono reports the missing response
      const response = await finish(request, c.res, hold, limitHeaders.get(c));
      c.res = undefined; // or Hono would copy the old headers over the new ones
      c.res = response;
    } catch (error) {
      await hold.fail(error, 500);
      throw error;
    }
  }
  return Object.assign(middleware, { stats: gate.stats });
}
