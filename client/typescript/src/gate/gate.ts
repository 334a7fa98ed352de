// Admission logic shared by all HTTP middleware. Each adapter only translates the verdicts for its framework.
import { offAbort, onAbort } from '../abort';
import type { PermitOptions } from '../acquire';
import { check, is } from '../check';
import { ATTEMPT_MS } from '../connection';
import { AdmitError, RpcError, ShedError } from '../errors';
import type { Keeper } from '../keeper';
import type { Lease } from '../lease';
import { RequestLog } from '../request-log';
import type { Acquirer } from '../wait/acquirer';
import type { Options } from '../wait/acquisition';
import { type Denied, explain, type Refusal } from './explain';
import { describeLimits, type HeaderChanges } from './headers';
import { Hold, type HoldSettings } from './hold';
import { checkSettings, type Description, EXEMPT, type MiddlewareOptions, type RequestOptions, toPermitOptions } from './options';
import { Breaker, type Stats } from './outage';
import type { Refusals } from './refusals';
import { Silence, SilenceWatch } from './silence';
import { type Stacked, toEarlierGrant } from './stacked';

const FAIL_OPEN_TIMEOUT_MS = 250;
/** The abort reason of an Acquire whose result is not needed any more. It is shared, because an error is slow to create. */
const STOPPED = new AdmitError('the request no longer waits for a decision');
const TENANT_RULE = ": the tenant must be 1 to 254 bytes of letters, digits and . _ : / - @ + | = ' & # % ! ~";

export type Verdict =
  /** `hold` has the request's permit. It is unset if the request is exempt or fails open. */
  | { action: 'serve'; hold?: Hold; headers?: HeaderChanges }
  /** The body is JSON. Without a refusal, admit is unavailable. */
  | { action: 'refuse'; status: number; headers: HeaderChanges; body: string; refusal?: Refusal }
  /** The request has a tenant, key or other field that admit does not accept. */
  | { action: 'reject'; error: RpcError & { status: number } }
  /** The caller has left. */
  | { action: 'drop' };

const isTransient = (error: unknown): error is RpcError => error instanceof RpcError && error.transient;
/** The application chose a key's name, unlike its value. */
const isMisspeltKey = ({ invalidFields, metadata }: RpcError) => invalidFields?.includes('keys') && 'key' in metadata;

function refuse(status: number, reason: string, retryAfterMs?: number, headers: HeaderChanges = {}, refusal?: Refusal): Verdict {
  if (retryAfterMs !== undefined) headers['Retry-After'] = String(Math.max(Math.ceil(retryAfterMs / 1000), 1));
  return { action: 'refuse', status, headers, body: JSON.stringify({ reason }), refusal };
}

const unavailable = ({ retryAfterMs = 1000 }: Partial<RpcError>) => refuse(503, 'UNAVAILABLE', retryAfterMs);

function badRequest(error: RpcError): Verdict {
  const message = error.invalidFields?.includes('tenant') ? error.message + TENANT_RULE : error.message;
  // Update the stack too, because Express's own error handler shows it.
  return { action: 'reject', error: Object.assign(error, { status: 400, message, stack: error.stack?.replace(error.message, () => message) }) };
}

/** Decides the requests of one middleware. */
export class Gate {
  readonly stats: Stats;
  private readonly rateLimitHeaders: boolean;
  private readonly settle: boolean;
  private readonly timeoutMs?: number;
  /** Set when failing open. */
  private readonly watch?: SilenceWatch;
  private readonly breaker: Breaker;
  private readonly holdSettings: HoldSettings;
  private readonly logs: Record<'served' | 'rejected' | 'invalid', RequestLog>;

  constructor(
    private readonly keeper: Keeper,
    private readonly acquirer: Acquirer,
    private readonly refusals: Refusals,
    readonly stacked: Stacked,
    private readonly pool: string,
    settings: MiddlewareOptions,
  ) {
    check('pool', pool, is.string);
    checkSettings(settings);
    this.rateLimitHeaders = settings.rateLimitHeaders ?? true;
    this.settle = settings.settle ?? false;
    this.timeoutMs = settings.timeoutMs ?? (settings.failOpen ? FAIL_OPEN_TIMEOUT_MS : undefined);
    if (settings.failOpen) this.watch = new SilenceWatch(keeper.cluster, this.timeoutMs!);
    this.holdSettings = { keeper, releaseWithinMs: this.timeoutMs ?? ATTEMPT_MS, refundStatus: settings.refundStatus };
    this.logs = {
      served: new RequestLog(keeper, (n) => `admit is unavailable; served ${n} without a decision`),
      rejected: new RequestLog(keeper, (n) => `admit is unavailable; rejected ${n} without a decision`),
      invalid: new RequestLog(keeper, (n) => `rejected ${n} with an invalid tenant, key or cost for pool "${pool}"`),
    };
    const breaker = (this.breaker = new Breaker(keeper.cluster));
    this.stats = {
      failedOpen: 0,
      failedClosed: 0,
      get breakerOpen() {
        return breaker.cause !== undefined;
      },
    };
  }

  /**
   * Decides a request. Throws for the application's own mistakes, such as an unknown pool, a misspelt key or a missing tenant.
   * `left` aborts when the HTTP client disconnects.
   */
  async decide(request: object, describe: () => Description, left: AbortSignal): Promise<Verdict> {
    try {
      const described = await describe();
      if (described === EXEMPT) return { action: 'serve' };
      left.throwIfAborted();
      return await this.admitStacked(request, toPermitOptions(described as RequestOptions), left);
    } catch (error) {
      if (left.aborted) return { action: 'drop' };
      if (error instanceof ShedError) return this.deny(error);
      if (!(error instanceof RpcError)) throw error;
      if (error.transient) return unavailable(error); // from `describe`
      if (error.reason === 'UNKNOWN_TENANT') return { action: 'reject', error: Object.assign(error, { status: 403 }) };
      if (error.reason !== 'INVALID_FIELD' || isMisspeltKey(error)) throw error;
      this.logs.invalid.add(error);
      return badRequest(error);
    }
  }

  private async admitStacked(request: object, options: PermitOptions, left: AbortSignal): Promise<Verdict> {
    const earlier = this.stacked.takeEarlier(request, this, this.pool, options.tenant);
    const earlierGrants = earlier.map(toEarlierGrant);
    let verdict: Verdict | undefined;
    try {
      return (verdict = await this.admit(earlierGrants.length > 0 ? Object.assign({ earlierGrants }, options) : options, left));
    } finally {
      if (verdict?.action !== 'serve') this.stacked.refund(request, this.pool, options.tenant);
      else if (verdict.hold) this.stacked.add(request, earlier, { limit: this, hold: verdict.hold, options });
    }
  }

  private async admit(options: PermitOptions, left: AbortSignal): Promise<Verdict> {
    const { pool, refusals, breaker: { cause } } = this;
    if (cause) return this.whileDown(options, cause);
    let lease: Lease;
    try {
      lease = await this.acquire(options, left);
    } catch (error) {
      if (error instanceof ShedError) refusals.remember(pool, options, error);
      if (!isTransient(error) || left.aborted) throw error;
      const busy = this.watch ? !(error instanceof Silence) : error.reason === 'OVERLOADED';
      if (busy) return this.undecided('rejected', error, unavailable(error));
      this.breaker.failed(error, () => this.responds(options.tenant));
      return this.whileDown(options, error);
    }
    refusals.forget(pool, options);
    if (left.aborted) {
      this.giveBack(lease);
      return { action: 'drop' };
    }
    const exclusive = !options.rateOnly || !!options.lockKey || !!options.dedupeKey;
    const headers = this.rateLimitHeaders ? describeLimits(lease.permit.limits) : undefined;
    return { action: 'serve', hold: new Hold(this.holdSettings, lease, exclusive, left), headers };
  }

  private async acquire(options: PermitOptions, left: AbortSignal): Promise<Lease> {
    const { maxWaitMs = 0, rateOnly } = options;
    const releaseOptional = rateOnly && !this.settle;
    // reportLimits makes a sidecar ask the cluster. A rateOnly request needs that, because a grant that a sidecar makes locally
    // cannot be refunded or corrected.
    const reportLimits = this.rateLimitHeaders || rateOnly || options.reportLimits;
    const request = (signal: AbortSignal): Options =>
      Object.assign({ pool: this.pool, settle: rateOnly, releaseOptional, explainDenial: true }, options, { reportLimits, maxWaitMs, signal });
    if (!this.watch) return await this.acquirer.acquire(request(left), { withinMs: this.timeoutMs });

    const asking = new AbortController();
    const { signal } = asking;
    const stop = () => asking.abort(STOPPED);
    let asked: Promise<Lease> | undefined;
    onAbort(left, stop);
    try {
      return await this.watch.run(options.tenant, maxWaitMs, signal, (backOff) => (asked = this.acquirer.acquire(request(signal), { backOff })));
    } catch (error) {
      if (!(error instanceof ShedError)) stop();
      asked?.then((late) => this.giveBack(late), () => {});
      throw error;
    } finally {
      offAbort(left, stop);
    }
  }

  private giveBack(lease: Lease): void {
    if (lease.permit.token) void this.keeper.release(lease, { outcome: 'NOT_STARTED' });
  }

  private deny(denied: Denied): Verdict {
    const headers = this.rateLimitHeaders ? describeLimits(denied.denial?.buckets ?? [], denied.limits) : undefined;
    return refuse(429, denied.reason, denied.retryAfterMs, headers, explain(denied));
  }

  private whileDown(options: PermitOptions, cause: Error): Verdict {
    if (!this.watch) return this.undecided('rejected', cause, unavailable({}));
    const refusal = this.refusals.find(this.pool, options);
    return refusal ? this.undecided('rejected', cause, this.deny(refusal)) : this.undecided('served', cause, { action: 'serve' });
  }

  /** Counts and logs a request that got no decision. */
  private undecided(outcome: 'served' | 'rejected', cause: Error, verdict: Verdict): Verdict {
    this.logs[outcome].add(cause);
    this.stats[outcome === 'served' ? 'failedOpen' : 'failedClosed']++;
    return verdict;
  }

  /**
   * Probes admit with a dry run. An attempt may take longer than timeoutMs, because an overloaded process would otherwise never
   * see the response.
   */
  private responds(tenant: string): Promise<boolean> {
    return this.keeper.cluster
      .call('Acquire', { pool: this.pool, tenant, dryRun: true }, { retryForMs: Math.min(this.timeoutMs ?? Infinity, ATTEMPT_MS) })
      .then(() => true, (error) => !isTransient(error));
  }
}
