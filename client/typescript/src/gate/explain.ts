import type { Denial, Limit, LimitScope, Reason } from '../generated';

/** Why a request was denied. */
export interface Refusal {
  /** The name of a bucket, or of a setting such as max_active. */
  limit: string;
  /** A quota is a one_shot bucket, or a window of an hour or more. */
  kind: 'rate' | 'quota' | 'concurrency' | 'other';
  /** All tenants share the limit, so a better plan would not lift it. */
  shared: boolean;
  /** The time until the limit allows the request. Undefined if time alone does not help. */
  resetsInMs?: number;
}

/** What middleware keeps of a ShedError. */
export interface Denied {
  reason: Reason;
  retryAfterMs?: number;
  limits: Limit[];
  denial?: Denial;
}

const kinds = { RATE: 'rate', QUOTA: 'quota', CONCURRENCY: 'concurrency', UNSPECIFIED: 'other' } as const;

export const isShared = (scope?: LimitScope): boolean => scope === 'POOL' || scope === 'LANE' || scope === 'KEY_ALL_TENANTS';

export function explain({ denial }: Denied): Refusal {
  return { limit: denial?.limit ?? '', kind: kinds[denial?.kind ?? 'UNSPECIFIED'], shared: isShared(denial?.scope), resetsInMs: denial?.resetsInMs };
}
