// The options that an application passes to middleware, and their validation.
import { type PermitOptions, permitRules } from '../acquire';
import { check, checkOptions, is, required } from '../check';
import { RpcError } from '../errors';
import { type TenantId, tenantId } from '../tenant';

export interface MiddlewareOptions {
  /** Adds RateLimit, RateLimit-Policy and the older RateLimit-* headers to responses. Default: true. */
  rateLimitHeaders?: boolean;
  /** Serves requests without a permit while admit is down, except those that admit recently refused. Default: false. */
  failOpen?: boolean;
  /**
   * With failOpen, how long admit must be silent to count as down. Default: 250.
   * Otherwise, how long a decision may take beyond maxWaitMs. Default: the client's retries.
   * It also limits how long the end of a response waits for its release. Without this or failOpen, that limit is 3 s.
   */
  timeoutMs?: number;
  /** Refunds a request if this returns true for the status of its response. An uncaught exception usually counts as 500. */
  refundStatus?: (status: number) => boolean;
  /** Keeps a live permit for a rateOnly request, so that even a slow one can be refunded or corrected. It costs a second call. Default: false. */
  settle?: boolean;
}

/** What one HTTP request asks for. */
export interface RequestOptions extends Omit<PermitOptions, 'tenant' | 'maxWaitMs' | 'signal'> {
  /** A string, such as a UUID, or an integer. */
  tenant: TenantId;
  /** How long to wait before responding with 429. Default: 0. */
  maxWaitMs?: number;
}

/** Return this from `describe` to serve a request without a limit. */
export const EXEMPT: symbol = Symbol.for('admit.exempt');

/** The options for a request, or EXEMPT. A request without a tenant is an error. */
export type Description = RequestOptions | typeof EXEMPT | Promise<RequestOptions | typeof EXEMPT>;

/** A string length above what admit accepts in any field. */
const MAX_TEXT = 1024;

const timeout = { expected: '1 to 2147483647 milliseconds', test: (v: unknown) => is.timeout.test(v) && Number(v) >= 1 };
const description = { expected: 'an object with a tenant, or EXEMPT to exempt the request', test: is.object.test };
const isMissing = (value: unknown) => value === undefined || value === null || value === '';
const requestRules = { ...permitRules, tenant: required(tenantId) };

export function checkSettings(settings: MiddlewareOptions & { onRefusal?: unknown }): void {
  checkOptions(settings, { rateLimitHeaders: is.boolean, failOpen: is.boolean, timeoutMs: timeout, refundStatus: is.function, settle: is.boolean, onRefusal: is.function });
}

/** Validates the result of `describe`. It also rejects a huge request, which could time out and so fail open. */
export function toPermitOptions(described: RequestOptions): PermitOptions {
  if (isMissing(is.object.test(described) ? described.tenant : described)) {
    throw new TypeError('describe returned no tenant; authenticate before the limit, or return EXEMPT to serve the request without a limit');
  }
  check('the result of describe', described, description);
  checkOptions(described, requestRules);
  const options = { ...described, tenant: String(described.tenant) };
  const texts = [...Object.values(options), ...Object.values(options.keys ?? {})];
  if (!texts.some((value) => typeof value === 'string' && value.length > MAX_TEXT)) return options;
  throw Object.assign(
    new RpcError('INVALID_ARGUMENT', 'the tenant or a key is too long'),
    { reason: 'INVALID_FIELD', invalidFields: options.tenant.length > MAX_TEXT ? ['tenant'] : [] },
  );
}
