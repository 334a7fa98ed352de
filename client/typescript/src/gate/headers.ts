// The RateLimit-* response headers.
import type { BucketLimit, Limit } from '../generated';
import { isShared } from './explain';

/** Changes to response headers. An undefined value removes the header, since earlier middleware may have set it. */
export type HeaderChanges = Record<string, string | undefined>;

/** The largest integer in an HTTP structured field. */
const MAX_FIELD_INTEGER = 999_999_999_999_999;

function policyItem({ bucket, capacity, kind, windowMs }: BucketLimit): string {
  const item = `"${bucket}";q=${Math.min(capacity, MAX_FIELD_INTEGER)}`;
  if (kind === 'CONCURRENCY') return `${item};qu="concurrent-requests"`;
  return windowMs === undefined ? item : `${item};w=${Math.ceil(windowMs / 1000)}`;
}

type State = Pick<BucketLimit, 'bucket' | 'capacity' | 'remaining' | 'fullInMs' | 'nextInMs'>;

const wholeSeconds = (ms?: number) => (ms === undefined ? undefined : String(Math.ceil(ms / 1000)));

/** Returns the IETF RateLimit headers, and the three from earlier drafts. Bucket names need no escaping. */
function bucketHeaders(listed: BucketLimit[], { bucket, capacity, remaining: left, fullInMs, nextInMs }: State): HeaderChanges {
  const remaining = Math.max(left, 0);
  const window = wholeSeconds(nextInMs ?? fullInMs);
  return {
    'RateLimit-Limit': String(capacity),
    'RateLimit-Remaining': String(remaining),
    'RateLimit-Reset': wholeSeconds(fullInMs),
    'RateLimit-Policy': listed.map(policyItem).join(', '),
    'RateLimit': `"${bucket}";r=${Math.min(remaining, MAX_FIELD_INTEGER)}${window ? `;t=${window}` : ''}`,
  };
}

function longestBlocker(blocking: Limit[], buckets: BucketLimit[]): Limit | undefined {
  const among = blocking.filter(({ name }) => buckets.some(({ bucket }) => bucket === name));
  if (among.length === 0) return undefined;
  return among.reduce((a, b) => ((b.retryAfterMs ?? Infinity) > (a.retryAfterMs ?? Infinity) ? b : a));
}

/**
 * Describes a blocking bucket. Its reset time is when it would allow the request. If it has enough tokens but withholds them, as
 * during a pause, it shows 0 remaining.
 */
function stateOf({ name, capacity, used, reserve, asked, retryAfterMs }: Limit): State {
  const left = capacity - used - reserve;
  return { bucket: name, capacity, remaining: left >= asked ? 0 : left, fullInMs: retryAfterMs };
}

const fractionLeft = ({ remaining, capacity }: BucketLimit) => remaining / Math.max(capacity, 1);

/**
 * Returns the RateLimit headers. RateLimit-Policy lists the tenant's own buckets, or the shared ones if it has none, whether or
 * not they block. The other headers describe the bucket that blocks longest, preferring a listed bucket. If none blocks, they
 * describe the listed bucket with the smallest fraction left.
 */
export function describeLimits(buckets: BucketLimit[], blocking: Limit[] = []): HeaderChanges | undefined {
  if (buckets.length === 0) return undefined;
  const own = buckets.filter(({ scope }) => !isShared(scope));
  const listed = own.length > 0 ? own : buckets;
  const blocker = longestBlocker(blocking, listed) ?? longestBlocker(blocking, buckets);
  if (blocker) return bucketHeaders(listed, stateOf(blocker));
  return bucketHeaders(listed, listed.reduce((a, b) => (fractionLeft(b) < fractionLeft(a) ? b : a)));
}
