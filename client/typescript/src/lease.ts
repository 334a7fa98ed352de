import { check, is } from './check';
import { LeaseLost } from './errors';
import type * as api from './generated';
import type { Link } from './list';
import { now } from './time';

/** A granted request. */
export interface Grant {
  readonly pool: string;
  readonly tenant: string;
  readonly lane: string;
  /** A fencing token that increases with every grant. */
  readonly fence: number;
  readonly shedding?: api.Shedding;
  /** With `reportLimits`, what is left in each bucket that was charged. */
  readonly limits: api.BucketLimit[];
}

/** A lease that the SDK renews and releases. */
export interface Permit extends Grant {
  /** Identifies the permit in raw API calls. Keep it secret. */
  readonly token: string;
  /** Aborts when the work must stop. Its reason is a LeaseLost or Drained. */
  readonly signal: AbortSignal;
  /** Replaces the estimated cost when the permit is released. */
  setActualCost(cost: number): void;
  /** Replaces the estimated costs of these meters when the permit is released. */
  setActualCosts(costs: Record<string, number>): void;
  /** Lowers these buckets to the tokens that the provider reported as left, when the permit is released. */
  setObserved(remaining: Record<string, number>): void;
  /** Reports that the provider does not bill the call, so the release refunds window and one_shot buckets. */
  setUnbilled(): void;
  /** Reports that the backend was slow or unreachable, so the release lowers the permit's adaptive buckets. */
  setOverloaded(): void;
  /** Reports this code instead of the error's type if the work fails. Invalid characters become `_`. */
  setFailureCode(code: string): void;
}

type Extension = Partial<Pick<api.Permit, 'expiresInMs' | 'atMaxHold'>>;

const GET_SIGNAL = Symbol('getSignal');

/**
 * A signal is slow to create, and most work never reads it. All permits share this getter: with one of its own,
 * a permit would keep its whole response in memory until a full garbage collection.
 */
const lazySignal: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: { [GET_SIGNAL](): AbortSignal }) {
    return this[GET_SIGNAL]();
  },
};

/** The local state of a permit. docs/reference/grpc.md has the timing rules. */
export class Lease {
  readonly permit: Permit;
  /** What the work reported for the release. */
  readonly usage: Partial<Pick<api.ReleaseRequest, 'actualCost' | 'actualCosts' | 'observed' | 'unbilled' | 'overloaded'>> = {};
  /** Why the work must stop, once it must. */
  stopped?: Error;
  /** Why the lease is no longer renewed. */
  lost?: LeaseLost;
  onLost?: (lost: LeaseLost) => void;
  /** Called when a release that was repeated in the background has succeeded. */
  onLateRelease?: () => void;
  /** Set while the keeper renews it. */
  tracked?: { link: Link<Lease>; timer: NodeJS.Timeout };
  failureCode = '';
  ttlMs = 0;
  private atMaxHold = false;
  private start = 0;
  private stopAt = -Infinity;
  private controller?: AbortController;

  constructor(granted: Omit<api.Permit, 'state' | 'atMaxHold'> & Extension, sent: number, shedding?: api.Shedding, limits: api.BucketLimit[] = []) {
    const { token, fence, pool, tenant, lane, waitedMs = 0 } = granted;
    this.extend(Math.min(sent + waitedMs, now()), granted);
    const permit: Omit<Permit, 'signal'> = {
      token, fence, pool, tenant, lane, shedding, limits,
      setActualCost: (cost) => {
        check('cost', cost, is.cost);
        this.usage.actualCost = cost;
      },
      setActualCosts: (costs) => {
        check('costs', costs, is.costs);
        this.usage.actualCosts = { ...costs };
      },
      setObserved: (remaining) => {
        check('remaining', remaining, is.costs);
        this.usage.observed = { ...remaining };
      },
      setUnbilled: () => {
        this.usage.unbilled = true;
      },
      setOverloaded: () => {
        this.usage.overloaded = true;
      },
      setFailureCode: (code) => {
        check('code', code, is.string);
        this.failureCode = code;
      },
    };
    Object.defineProperty(permit, GET_SIGNAL, { value: () => (this.controller ??= new AbortController()).signal });
    this.permit = Object.defineProperty(permit, 'signal', lazySignal) as Permit;
  }

  get renewInMs(): number {
    return Math.max(Math.floor(this.start + this.ttlMs / 3 - now()), 0);
  }

  get stopInMs(): number {
    return Math.max(Math.floor(this.stopAt - now()), 0);
  }

  get usable(): boolean {
    return !this.stopped && this.stopInMs > 0;
  }

  update(renewal: api.RenewResult, sent: number): void {
    if (renewal.result === 'RENEWED') this.extend(sent, renewal);
    else this.lose(new LeaseLost(renewal.result === 'CANCELLED', renewal.lossReason));
  }

  private extend(start: number, { expiresInMs = 0, atMaxHold = false }: Extension): void {
    this.start = start;
    this.atMaxHold = atMaxHold;
    // At its max_hold, the work gets the whole hold, and renewals keep their pace to learn of a revocation.
    this.ttlMs = atMaxHold ? Math.max(this.ttlMs, expiresInMs) : expiresInMs;
    this.stopAt = atMaxHold ? Math.max(this.stopAt, start + expiresInMs) : start + expiresInMs * 0.85;
  }

  /** Ends a lease whose time is up. */
  expire(): void {
    this.lose(new LeaseLost(false, this.atMaxHold ? 'MAX_HOLD' : undefined));
  }

  lose(reason: LeaseLost): void {
    if (this.lost) return;
    this.lost = reason;
    this.onLost?.(reason);
    this.stop(reason);
  }

  stop(reason: Error): void {
    this.stopped ??= reason;
    (this.controller ??= new AbortController()).abort(reason);
  }
}
