"""What is left in a bucket, and the RateLimit headers that report it."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Self

from .v1 import decision_pb2
from .v1.decision_pb2 import Limit

Headers = list[tuple[str, str]]

_MAX_FIELD_INTEGER = 999_999_999_999_999  # in an HTTP structured field

# A denial lists these limits, and those named limits.*, together with buckets.
_NOT_BUCKETS = {
    "max_active",
    "lane_max_active",
    "preferred_active",
    "leave_slots",
    "paused",
    "paused_group",
    "yield",
    "waiting",
    "lock_key",
    "dedupe_key",
}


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
        known = limit.scope in Limit.Scope.values()  # a newer server may have more scopes
        scope = Limit.Scope.Name(limit.scope).removeprefix("SCOPE_") if known else str(limit.scope)
        full_in = limit.full_in.ToNanoseconds() / 1e9 if limit.HasField("full_in") else None
        return cls(limit.bucket, scope, limit.capacity, limit.remaining, full_in)


def grant_headers(limits: Sequence[BucketLimit]) -> Headers:
    """Describe the bucket with the smallest fraction left."""
    if not limits:
        return []
    lowest = min(limits, key=lambda limit: limit.remaining / max(limit.capacity, 1))
    return _headers(lowest.bucket, lowest.capacity, lowest.remaining, lowest.full_in)


def denial_headers(limits: Sequence[Limit]) -> Headers:
    """Describe the bucket that blocks the request longest, if any does."""
    buckets = [limit for limit in limits if limit.name not in _NOT_BUCKETS and not limit.name.startswith("limits.")]
    if not buckets:
        return []
    last = max(buckets, key=_blocked_for)
    return _headers(last.name, last.capacity, last.capacity - last.used - last.reserve, _blocked_for(last))


def has_own(names: Iterable[str]) -> bool:
    """Whether a response with these header names already describes a limit."""
    return any(name.lower() in ("ratelimit-limit", "ratelimit") for name in names)


def _blocked_for(limit: Limit) -> float:
    return limit.retry_after.ToNanoseconds() / 1e9 if limit.HasField("retry_after") else math.inf


def _headers(bucket: str, capacity: int, remaining: int, reset: float | None) -> Headers:
    """Return the current IETF fields, and the three of the earlier drafts. Bucket names need no escaping."""
    remaining = max(remaining, 0)
    headers = [("ratelimit-limit", str(capacity)), ("ratelimit-remaining", str(remaining))]
    state = f'"{bucket}";r={min(remaining, _MAX_FIELD_INTEGER)}'
    if reset is not None and reset < math.inf:
        headers.append(("ratelimit-reset", str(math.ceil(reset))))
        state += f";t={math.ceil(reset)}"
    policy = f'"{bucket}";q={min(capacity, _MAX_FIELD_INTEGER)}'
    return [*headers, ("ratelimit-policy", policy), ("ratelimit", state)]
