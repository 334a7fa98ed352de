// The RateLimit-* response headers.
import type { BucketLimit, Limit } from '../generated';

/** Response headers. One that is undefined is removed, since earlier middleware may have set it. */
export type HeaderChanges = Record<string, string | undefined>;

// A denial lists these limits together with buckets.
const NOT_BUCKET = /^((lane_)?max_active|preferred_active|leave_slots|paused(_group)?|yield|waiting|(lock|dedupe)_key|limits\..*)$/;

/** The largest integer in an HTTP structured field. */
const MAX_FIELD_INTEGER = 999_999_999_999_999;

/** Returns the current IETF fields, and the three of the earlier drafts. Bucket names need no escaping. */
function bucketHeaders(bucket: string, capacity: number, left: number, resetMs?: number): HeaderChanges {
  const remaining = Math.max(left, 0);
  const reset = resetMs === undefined ? undefined : String(Math.ceil(resetMs / 1000));
  return {
    'RateLimit-Limit': String(capacity),
    'RateLimit-Remaining': String(remaining),
    'RateLimit-Reset': reset,
    'RateLimit-Policy': `"${bucket}";q=${Math.min(capacity, MAX_FIELD_INTEGER)}`,
    'RateLimit': `"${bucket}";r=${Math.min(remaining, MAX_FIELD_INTEGER)}${reset ? `;t=${reset}` : ''}`,
  };
}

/** Describes the bucket with the smallest fraction left. */
export function grantHeaders(limits: BucketLimit[]): HeaderChanges | undefined {
  if (limits.length === 0) return undefined;
  const left = ({ remaining, capacity }: BucketLimit) => remaining / Math.max(capacity, 1);
  const lowest = limits.reduce((a, b) => (left(b) < left(a) ? b : a));
  return bucketHeaders(lowest.bucket, lowest.capacity, lowest.remaining, lowest.fullInMs);
}

/** Describes the bucket that blocks the request longest, if any does. */
export function denialHeaders(limits: Limit[]): HeaderChanges | undefined {
  const buckets = limits.filter(({ name }) => !NOT_BUCKET.test(name));
  if (buckets.length === 0) return undefined;
  const last = buckets.reduce((a, b) => ((b.retryAfterMs ?? Infinity) > (a.retryAfterMs ?? Infinity) ? b : a));
  return bucketHeaders(last.name, last.capacity, last.capacity - last.used - last.reserve, last.retryAfterMs);
}
