"""What is left in a bucket, and the RateLimit headers that report it."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Self

from .v1 import decision_pb2
from .v1.decision_pb2 import Limit

Headers = list[tuple[str, str]]

SHARED_SCOPES = (Limit.SCOPE_POOL, Limit.SCOPE_LANE)
_SCOPES = {number: name.removeprefix("SCOPE_") for name, number in Limit.Scope.items()}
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
        scope = _SCOPES.get(limit.scope) or str(limit.scope)  # a newer server may have more scopes
        return cls(limit.bucket, scope, limit.capacity, limit.remaining, optional_seconds(limit, "full_in"))


def optional_seconds(message: Any, field: str) -> float | None:
    return getattr(message, field).ToNanoseconds() / 1e9 if message.HasField(field) else None


def limit_headers(buckets: Sequence[decision_pb2.BucketLimit], blocking: Iterable[Limit] = ()) -> Headers:
    """Return the RateLimit headers of a request with these buckets, of which some may be blocking it.

    The policy lists the tenant's own buckets, or the shared ones if it has none, so it is the same in every response.
    The other headers describe the listed bucket that blocks longest, or else the one with the smallest fraction left.
    """
    listed = [bucket for bucket in buckets if bucket.scope not in SHARED_SCOPES] or buckets
    if not listed:
        return []
    policy = ", ".join(map(_policy_item, listed))
    if blocked := [limit for limit in blocking if any(limit.name == bucket.bucket for bucket in listed)]:
        last = max(blocked, key=_blocked_for)
        return _headers(policy, last.name, last.capacity, last.capacity - last.used - last.reserve, _blocked_for(last))
    lowest = min(listed, key=lambda bucket: bucket.remaining / max(bucket.capacity, 1))
    return _headers(policy, lowest.bucket, lowest.capacity, lowest.remaining, optional_seconds(lowest, "full_in"))


def denial_headers(shed: decision_pb2.Shed) -> Headers:
    if shed.HasField("denial"):
        return limit_headers(shed.denial.buckets, shed.blocking)
    # A node of release 0.2.0 or older reports only the buckets that block the request.
    buckets = [
        decision_pb2.BucketLimit(bucket=limit.name, scope=limit.scope, capacity=limit.capacity)
        for limit in shed.blocking
        if limit.name not in _NOT_BUCKETS and not limit.name.startswith("limits.")
    ]
    return limit_headers(buckets, shed.blocking)


def missing_headers(headers: Headers, own_names: Iterable[str]) -> Headers:
    """Return those to add to a response. If it already describes a limit, it gets no RateLimit headers."""
    own = {name.lower() for name in own_names}
    if "ratelimit" in own or "ratelimit-limit" in own:
        headers = [header for header in headers if header[0] == "retry-after"]
    return [header for header in headers if header[0] not in own]


def _blocked_for(limit: Limit) -> float:
    return limit.retry_after.ToNanoseconds() / 1e9 if limit.HasField("retry_after") else math.inf


def _policy_item(bucket: decision_pb2.BucketLimit) -> str:
    item = f'"{bucket.bucket}";q={min(bucket.capacity, _MAX_FIELD_INTEGER)}'
    if bucket.kind == decision_pb2.LIMIT_KIND_CONCURRENCY:
        return f'{item};qu="concurrent-requests"'
    window = optional_seconds(bucket, "window")
    return item if window is None else f"{item};w={math.ceil(window)}"


def _headers(policy: str, bucket: str, capacity: int, remaining: int, reset: float | None) -> Headers:
    """Return the current IETF fields, and the three of the earlier drafts. Bucket names need no escaping."""
    remaining = max(remaining, 0)
    headers = [("ratelimit-limit", str(capacity)), ("ratelimit-remaining", str(remaining))]
    state = f'"{bucket}";r={min(remaining, _MAX_FIELD_INTEGER)}'
    if reset is not None and reset < math.inf:
        headers.append(("ratelimit-reset", str(math.ceil(reset))))
        state += f";t={math.ceil(reset)}"
    return [*headers, ("ratelimit-policy", policy), ("ratelimit", state)]
