// The RateLimit-* response headers.
import type { ServerResponse } from 'node:http';
import type { BucketLimit, Limit } from './generated';

// A denial lists these limits together with buckets.
const NOT_BUCKET = /^((lane_)?max_active|preferred_active|leave_slots|paused(_group)?|yield|waiting|(lock|dedupe)_key|limits\..*)$/;

function setHeaders(response: ServerResponse, capacity: number, remaining: number, resetMs?: number): void {
  response.setHeader('RateLimit-Limit', capacity).setHeader('RateLimit-Remaining', Math.max(remaining, 0));
  if (resetMs === undefined) response.removeHeader('RateLimit-Reset'); // earlier middleware may have set it
  else response.setHeader('RateLimit-Reset', Math.ceil(resetMs / 1000));
}

/** Describes the bucket with the smallest fraction left. */
export function setGrantHeaders(response: ServerResponse, limits: BucketLimit[]): void {
  if (limits.length === 0) return;
  const left = ({ remaining, capacity }: BucketLimit) => remaining / Math.max(capacity, 1);
  const lowest = limits.reduce((a, b) => (left(b) < left(a) ? b : a));
  setHeaders(response, lowest.capacity, lowest.remaining, lowest.fullInMs);
}

/** Describes the bucket that blocks the request longest, if any does. */
export function setDenialHeaders(response: ServerResponse, limits: Limit[]): void {
  const buckets = limits.filter(({ name }) => !NOT_BUCKET.test(name));
  if (buckets.length === 0) return;
  const last = buckets.reduce((a, b) => ((b.retryAfterMs ?? Infinity) > (a.retryAfterMs ?? Infinity) ? b : a));
  setHeaders(response, last.capacity, last.capacity - last.used - last.reserve, last.retryAfterMs);
}
