import type { status } from '@grpc/grpc-js';
import { checkOptions, is, MAX_DELAY_MS } from './check';
import type { Denial, Limit, LossReason, PublishResult, Reason, ScheduleResult, Shed, Shedding } from './generated';

/** The base class of the SDK's errors. */
export class AdmitError extends Error {
  override name = this.constructor.name;
}

/** A call failed with a gRPC error. */
export class RpcError extends AdmitError {
  /** For example POOL_NOT_FOUND. Empty for a connection error. */
  reason = '';
  metadata: Record<string, string> = {};
  retryAfterMs?: number;
  /** @internal */
  declare invalidFields?: string[];

  constructor(readonly code: keyof typeof status, message: string) {
    super(`${code}: ${message}`);
  }

  /** Whether the same call may succeed later. */
  get transient(): boolean {
    return this.reason === 'OVERLOADED' ||
      ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'ABORTED', 'CANCELLED'].includes(this.code) ||
      (this.code === 'INTERNAL' && !this.reason); // grpc-js reports a reset stream this way
  }

  /** @internal Like `transient`, for work that has begun. A node may get a rotated token later than its callers. */
  get mayPass(): boolean {
    return this.transient || this.code === 'UNAUTHENTICATED';
  }
}

/** Events were dropped before they were read. To accept the loss, continue with `fromStart`. */
export class EventsExpired extends RpcError {
  /** The offset that was needed. */
  readonly offset: number;
  /** The oldest retained offset. */
  readonly firstOffset: number;

  constructor({ code, reason, metadata }: RpcError) {
    super(code, `event ${metadata.offset} is no longer retained; the oldest is ${metadata.first_offset}`);
    this.reason = reason;
    this.metadata = metadata;
    this.offset = Number(metadata.offset);
    this.firstOffset = Number(metadata.first_offset);
  }
}

/** The policy denied the request. */
export class ShedError extends AdmitError {
  readonly reason: Reason;
  /** When to try again. Undefined if admit has no estimate or waiting cannot help. */
  readonly retryAfterMs?: number;
  /** Every limit that blocks the request. */
  readonly limits: Limit[];
  /** With NEVER_GRANTABLE, the greatest cost that could be granted. */
  readonly maxGrantable?: number;
  /** @internal */
  declare readonly denial?: Denial;
  /** @internal Set if it refuses to schedule a job, for a reason that ends by itself. */
  declare readonly passes?: boolean;

  constructor({ reason = 'UNSPECIFIED', blocking = [], ...shed }: Partial<Shed>, readonly shedding?: Shedding) {
    super(`not admitted: ${reason}${blocking.length ? ` (${blocking.map((limit) => limit.name).join(', ')})` : ''}`);
    const cause = (shed as Partial<ScheduleResult>).error?.message;
    if (cause) this.message += `: ${cause}`;
    this.reason = reason;
    this.retryAfterMs = shed.retryAfterMs ?? shed.pollAfterMs;
    this.limits = blocking;
    this.maxGrantable = shed.maxGrantable;
    if (shed.denial) this.denial = shed.denial;
    if ('status' in shed && reason !== 'NEVER_GRANTABLE') this.passes = true;
  }
}

export const rejected = ({ status }: ScheduleResult) => status === 'SHED' || status === 'ERROR';

/** Whether a job was refused for its own fields, so that scheduling it again is unlikely to help. */
const invalid = ({ reason, error }: ScheduleResult) =>
  reason === 'NEVER_GRANTABLE' || ['INVALID_FIELD', 'UNKNOWN_CATEGORY', 'UNKNOWN_TENANT'].includes(error?.reason ?? '');

/** Whether a job's refusal ends by itself. Only the message tells a tenant that is being deleted from an unknown one. */
const passes = ({ status, reason, error }: ScheduleResult) =>
  status === 'SHED' ? reason !== 'NEVER_GRANTABLE' : error?.reason === 'UNKNOWN_TENANT' && error.message.includes('is being deleted');

/**
 * Some jobs were refused and the others were scheduled. `results` and `keys` are in job order. If one of several calls failed,
 * its error is the `cause`, and its jobs and the later ones have the status ERROR.
 *
 * If it leaves a job's handler, that job is retried. But if the call accepted a job without `dedupe`, which a retry would run
 * again, and each refused job is invalid or costs too much, the handler's job is dead.
 */
export class ScheduleError extends AdmitError {
  /** @internal Set if a job without dedupe was accepted. */
  declare repeats?: boolean;

  constructor(readonly results: ScheduleResult[], readonly keys: string[] = [], options?: { cause?: unknown }) {
    const first = results.findIndex(rejected);
    const why = results[first].error?.message ?? results[first].reason;
    super(`${results.filter(rejected).length} of ${results.length} jobs were refused; the first is ${JSON.stringify(keys[first] ?? first)}: ${why}`, options);
  }

  /** @internal Notes the jobs of the call. */
  of(jobs: { dedupe?: boolean }[]): this {
    this.repeats = jobs.some(({ dedupe }, i) => !dedupe && !rejected(this.results[i]));
    return this;
  }

  /** @internal */
  get permanent(): boolean {
    return !!this.repeats && this.results.filter(rejected).every(invalid);
  }

  /** @internal Whether every refusal ends by itself. The jobs of a call that failed have its error as their message. */
  get passes(): boolean {
    const outage = this.cause instanceof RpcError && this.cause.mayPass && String(this.cause);
    return this.results.filter(rejected).every((result) => passes(result) || result.error?.message === outage);
  }
}

/** Some events were rejected and the others were published. `results` is in event order. */
export class PublishError extends AdmitError {
  constructor(readonly results: PublishResult[]) {
    const failed = results.filter(({ error }) => error);
    super(`${failed.length} of ${results.length} events were rejected: ${failed[0].error?.message}`);
  }
}

const losses = {
  EXPIRED: 'the lease was lost',
  MAX_HOLD: 'the permit reached its max_hold',
  REVOKED: 'the permit was revoked',
  CANCELLED: 'the job was cancelled',
};

/** The work must stop: its permit may have expired, reached its max_hold or was revoked, or its job was `cancelled`. */
export class LeaseLost extends AdmitError {
  readonly reason: keyof typeof losses;

  constructor(readonly cancelled = false, loss: LossReason = 'UNSPECIFIED') {
    const reason = cancelled ? 'CANCELLED' : loss === 'UNSPECIFIED' ? 'EXPIRED' : loss;
    super(losses[reason]);
    this.reason = reason;
  }
}

/** The worker's drainTimeoutMs has elapsed, or it is stopping because too many handlers are hung. */
export class Drained extends AdmitError {}

/** Throw this when the provider rate-limited the work. No attempt is spent, and admit backs off, usually by pausing a bucket. */
export class Throttled extends AdmitError {
  readonly retryAfterMs?: number;
  readonly bucket?: string;

  constructor(options: { retryAfterMs?: number; bucket?: string } = {}) {
    super('throttled by the provider');
    checkOptions(options, { retryAfterMs: { expected: 'a number', test: (v) => typeof v === 'number' }, bucket: is.string });
    // The delay comes from a provider's header. NaN or a huge value must not get the release rejected.
    const { retryAfterMs = 0 } = options;
    this.retryAfterMs = retryAfterMs > 0 ? Math.min(retryAfterMs, MAX_DELAY_MS) : undefined;
    this.bucket = options.bucket;
  }
}

/**
 * Throw this when a job is not ready yet. It runs again after `delayMs`, or at `until`. It spends no attempt, and nothing is paused.
 * The run is charged like any other. Pass `refund: true` if it used nothing, such as a call to the provider.
 * For a job that is done and should run again, call `claim.setNextRun`.
 */
export class Snooze extends AdmitError {
  readonly delayMs?: number;
  readonly until?: Date;
  readonly refund: boolean;

  /** @param when A delay of at most 366 days, or a time. A past time means now. */
  constructor(when: ({ delayMs: number; until?: undefined } | { until: Date; delayMs?: undefined }) & { refund?: boolean }) {
    super('the job is not ready yet');
    checkOptions(when, { delayMs: is.delay, until: is.nextRun, refund: is.boolean });
    if ((when.delayMs === undefined) === (when.until === undefined)) throw new TypeError('set exactly one of delayMs and until');
    this.delayMs = when.delayMs;
    this.until = when.until && new Date(when.until);
    this.refund = when.refund ?? false;
  }
}

/** Throw this to return a job without spending an attempt, up to three times. */
export class NotStarted extends AdmitError {}

/** Throw this to dead-letter a job immediately. */
export class Dead extends AdmitError {}

/** Throw this to report DONE with a miss (nothing was found). A job with a cadence then runs less often. */
export class NothingFound extends AdmitError {}
