// The RateLimit-* response headers.
import type { ServerResponse } from 'node:http';
import type { BucketLimit, Limit } from './generated';

// A denial lists these limits together with buckets.
const NOT_BUCKET = /^((lane_)?max_active|preferred_active|leave_slots|paused(_group)?|yield|waiting|(lock|dedupe)_key|limits\..*)$/;

/** The largest integer in an HTTP structured field. */
const MAX_FIELD_INTEGER = 999_999_999_999_999;

/** Sets the current IETF fields, and the three of the earlier drafts. Bucket names need no escaping. */
function setHeaders(response: ServerResponse, bucket: string, capacity: number, left: number, resetMs?: number): void {
  const remaining = Math.max(left, 0);
  response.setHeader('RateLimit-Limit', capacity).setHeader('RateLimit-Remaining', remaining);
  let state = `"${bucket}";r=${Math.min(remaining, MAX_FIELD_INTEGER)}`;
  if (resetMs === undefined) {
    response.removeHeader('RateLimit-Reset'); // earlier middleware may have set it
  } else {
    response.setHeader('RateLimit-Reset', Math.ceil(resetMs / 1000));
    state += `;t=${Math.ceil(resetMs / 1000)}`;
  }
  response.setHeader('RateLimit-Policy', `"${bucket}";q=${Math.min(capacity, MAX_FIELD_INTEGER)}`).setHeader('RateLimit', state);
}

/** Describes the bucket with the smallest fraction left. */
export function setGrantHeaders(response: ServerResponse, limits: BucketLimit[]): void {
  if (limits.length === 0) return;
  const left = ({ remaining, capacity }: BucketLimit) => remaining / Math.max(capacity, 1);
  const lowest = limits.reduce((a, b) => (left(b) < left(a) ? b : a));
  setHeaders(response, lowest.bucket, lowest.capacity, lowest.remaining, lowest.fullInMs);
}

/** Describes the bucket that blocks the request longest, if any does. */
export function setDenialHeaders(response: ServerResponse, limits: Limit[]): void {
  const buckets = limits.filter(({ name }) => !NOT_BUCKET.test(name));
  if (buckets.length === 0) return;
  const last = buckets.reduce((a, b) => ((b.retryAfterMs ?? Infinity) > (a.retryAfterMs ?? Infinity) ? b : a));
  setHeaders(response, last.name, last.capacity, last.capacity - last.used - last.reserve, last.retryAfterMs);
}
