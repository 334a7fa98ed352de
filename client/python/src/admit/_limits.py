"""What is left in a bucket, and the RateLimit headers that report it."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Self

from .v1 import decision_pb2
from .v1.decision_pb2 import Limit

Headers = list[tuple[str, str]]

SHARED_SCOPES = (Limit.SCOPE_POOL, Limit.SCOPE_LANE, Limit.SCOPE_KEY_ALL_TENANTS)
_SCOPES = {number: name.removeprefix("SCOPE_") for name, number in Limit.Scope.items()}
_MAX_FIELD_INTEGER = 999_999_999_999_999  # in an HTTP structured field


@dataclass(frozen=True)
class BucketLimit:
    """A bucket after a grant. `full_in` is in seconds, or None if time alone does not fill it."""

    bucket: str
    scope: str
    capacity: int
    remaining: int
    full_in: float | None

    @classmethod
    def _decode(cls, limit: decision_pb2.BucketLimit) -> Self:
        scope = _SCOPES.get(limit.scope) or str(limit.scope)  # a newer server may have more scopes
        return cls(limit.bucket, scope, limit.capacity, limit.remaining, optional_seconds(limit, "full_in"))


def optional_seconds(message: Any, field: str) -> float | None:
    return getattr(message, field).ToNanoseconds() / 1e9 if message.HasField(field) else None


def limit_headers(buckets: Sequence[decision_pb2.BucketLimit], blocking: Sequence[Limit] = ()) -> Headers:
    """Return the RateLimit headers of a request with these buckets, of which some may be blocking it.

    RateLimit-Policy lists the tenant's own buckets, or the shared ones if it has none, whichever bucket blocks.
    The other headers describe the bucket that blocks longest, preferring a listed bucket. If none blocks, they
    describe the listed bucket with the smallest fraction left.
    """
    listed = [bucket for bucket in buckets if bucket.scope not in SHARED_SCOPES] or buckets
    if not listed:
        return []
    policy = ", ".join(map(_policy_item, listed))
    blocker = _longest_blocker(blocking, listed) or _longest_blocker(blocking, buckets)
    if blocker:
        return _headers(policy, _state_of(blocker))
    return _headers(policy, min(listed, key=lambda bucket: bucket.remaining / max(bucket.capacity, 1)))


def denial_headers(shed: decision_pb2.Shed) -> Headers:
    return limit_headers(shed.denial.buckets, shed.blocking)


def missing_headers(headers: Headers, own_names: Iterable[str]) -> Headers:
    """Return the headers that a response lacks. If it sets its own RateLimit headers, only Retry-After is added."""
    own = {name.lower() for name in own_names}
    if "ratelimit" in own or "ratelimit-limit" in own:
        headers = [header for header in headers if header[0] == "retry-after"]
    return [header for header in headers if header[0] not in own]


def _longest_blocker(blocking: Sequence[Limit], buckets: Sequence[decision_pb2.BucketLimit]) -> Limit | None:
    among = [limit for limit in blocking if any(limit.name == bucket.bucket for bucket in buckets)]
    return max(among, key=_blocked_for, default=None)


def _state_of(limit: Limit) -> decision_pb2.BucketLimit:
    """Describe a blocking bucket. Its reset time is when it would allow the request."""
    left = limit.capacity - limit.used - limit.reserve
    if left >= limit.asked:  # the bucket has enough tokens but withholds them, as during a pause
        left = 0
    reset = limit.retry_after if limit.HasField("retry_after") else None
    return decision_pb2.BucketLimit(bucket=limit.name, capacity=limit.capacity, remaining=left, full_in=reset)


def _blocked_for(limit: Limit) -> float:
    return limit.retry_after.ToNanoseconds() / 1e9 if limit.HasField("retry_after") else math.inf


def _policy_item(bucket: decision_pb2.BucketLimit) -> str:
    item = f'"{bucket.bucket}";q={min(bucket.capacity, _MAX_FIELD_INTEGER)}'
    if bucket.kind == decision_pb2.LIMIT_KIND_CONCURRENCY:
        return f'{item};qu="concurrent-requests"'
    window = optional_seconds(bucket, "window")
    return item if window is None else f"{item};w={math.ceil(window)}"


def _headers(policy: str, bucket: decision_pb2.BucketLimit) -> Headers:
    """Return the IETF RateLimit headers, and the three from earlier drafts. Bucket names need no escaping."""
    remaining = max(bucket.remaining, 0)
    headers = [("ratelimit-limit", str(bucket.capacity)), ("ratelimit-remaining", str(remaining))]
    state = f'"{bucket.bucket}";r={min(remaining, _MAX_FIELD_INTEGER)}'
    reset = optional_seconds(bucket, "full_in")
    if reset is not None:
        headers.append(("ratelimit-reset", str(math.ceil(reset))))
        state += f";t={math.ceil(optional_seconds(bucket, 'next_in') or reset)}"
    return [*headers, ("ratelimit-policy", policy), ("ratelimit", state)]
