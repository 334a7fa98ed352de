"""Splits a wait into calls that are short enough for any load balancer. See AcquireRequest.total_wait."""

from functools import cache
from typing import Any

from .v1.admission_service_pb2 import AcquireRequest, NextDueRequest
from .v1.decision_pb2 import Shed

CALL = 10.0  # Envoy's default route timeout of 15 s is the shortest in common use
SHORTEST_CALL = 2.0  # a shorter remainder is added to the previous call, so that no wait ends between two calls
MAX_WAIT = 60.0  # the longest that a node queues one call
_LONGEST = 366 * 86400


class Wait:
    __slots__ = ("call", "split", "until")

    def __init__(self, until: float) -> None:
        self.until = until
        self.call = 0.0  # the max_wait of the latest attempt
        self.split = False  # whether the wait outlasts that attempt

    def prepare(self, request: Any, now: float) -> float:
        """Set the next attempt's max_wait, and total_wait if the wait outlasts it. Return the max_wait.

        Only an AcquireRequest has total_wait, so any other request's wait must fit in one call.
        """
        left = self.until - now
        if left >= _LONGEST:
            request.MergeFromString(_unlimited())
            self.call, self.split = CALL, True
            return CALL
        if left > CALL + SHORTEST_CALL:
            _set(request.total_wait, left)
            self.call, self.split = CALL, True
        else:
            if self.split:
                request.ClearField("total_wait")
            self.call, self.split = max(left, 0), False
        if self.call:
            _set(request.max_wait, self.call)
        else:
            request.ClearField("max_wait")
        return self.call

    def continues(self, shed: Shed) -> bool:
        """Whether a shed ended only the call, and not the wait."""
        return self.split and shed.queued

    def ended(self, took: float) -> bool:
        """Whether a shed means that the wait's last call timed out, rather than that admit refused to queue it."""
        return not self.split and took >= self.call / 2


def may_wait(request: Any) -> bool:
    return type(request) in (AcquireRequest, NextDueRequest) and request.HasField("max_wait")


@cache
def _unlimited() -> bytes:
    """Return the encoded fields of an unlimited wait. Merging them is cheaper than setting them."""
    request = AcquireRequest()
    _set(request.max_wait, CALL)
    _set(request.total_wait, _LONGEST)
    return request.SerializeToString()


def _set(duration: Any, seconds: float) -> None:
    duration.seconds, duration.nanos = divmod(int(seconds * 1000) * 1_000_000, 1_000_000_000)  # beats FromMilliseconds
