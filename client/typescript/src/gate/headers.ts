// The RateLimit-* response headers.
import type { BucketLimit, Limit } from '../generated';
import { type Denied, isShared } from './explain';

/** Response headers. One that is undefined is removed, since earlier middleware may have set it. */
export type HeaderChanges = Record<string, string | undefined>;

// A denial lists these limits together with buckets.
const NOT_BUCKET = /^((lane_)?max_active|preferred_active|leave_slots|paused(_group)?|yield|waiting|(lock|dedupe)_key|limits\..*)$/;

/** The largest integer in an HTTP structured field. */
const MAX_FIELD_INTEGER = 999_999_999_999_999;

function policyItem({ bucket, capacity, kind, windowMs }: BucketLimit): string {
  const item = `"${bucket}";q=${Math.min(capacity, MAX_FIELD_INTEGER)}`;
  if (kind === 'CONCURRENCY') return `${item};qu="concurrent-requests"`;
  return windowMs === undefined ? item : `${item};w=${Math.ceil(windowMs / 1000)}`;
}

/** Returns the current IETF fields, and the three of the earlier drafts. Bucket names need no escaping. */
function bucketHeaders(listed: BucketLimit[], bucket: string, capacity: number, left: number, resetMs?: number): HeaderChanges {
  const remaining = Math.max(left, 0);
  const reset = resetMs === undefined ? undefined : String(Math.ceil(resetMs / 1000));
  return {
    'RateLimit-Limit': String(capacity),
    'RateLimit-Remaining': String(remaining),
    'RateLimit-Reset': reset,
    'RateLimit-Policy': listed.map(policyItem).join(', '),
    'RateLimit': `"${bucket}";r=${Math.min(remaining, MAX_FIELD_INTEGER)}${reset ? `;t=${reset}` : ''}`,
  };
}

const fractionLeft = ({ remaining, capacity }: BucketLimit) => remaining / Math.max(capacity, 1);

/**
 * The policy lists the tenant's own buckets, or the shared ones if it has none, so it is the same in every response.
 * The other headers describe the listed bucket that blocks longest, or else the one with the smallest fraction left.
 */
export function describeLimits(buckets: BucketLimit[], blocking: Limit[] = []): HeaderChanges | undefined {
  if (buckets.length === 0) return undefined;
  const own = buckets.filter(({ scope }) => !isShared(scope));
  const listed = own.length > 0 ? own : buckets;
  const blockers = blocking.filter(({ name }) => listed.some(({ bucket }) => bucket === name));
  if (blockers.length > 0) {
    const last = blockers.reduce((a, b) => ((b.retryAfterMs ?? Infinity) > (a.retryAfterMs ?? Infinity) ? b : a));
    return bucketHeaders(listed, last.name, last.capacity, last.capacity - last.used - last.reserve, last.retryAfterMs);
  }
  const lowest = listed.reduce((a, b) => (fractionLeft(b) < fractionLeft(a) ? b : a));
  return bucketHeaders(listed, lowest.bucket, lowest.capacity, lowest.remaining, lowest.fullInMs);
}

/** A node of release 0.2.0 or older reports only the buckets that block the request. */
export function denialHeaders({ denial, limits }: Denied): HeaderChanges | undefined {
  const toBucket = ({ name, scope, capacity, money }: Limit): BucketLimit => ({ bucket: name, scope, capacity, money, remaining: 0 });
  return describeLimits(denial?.buckets ?? limits.filter(({ name }) => !NOT_BUCKET.test(name)).map(toBucket), limits);
}
