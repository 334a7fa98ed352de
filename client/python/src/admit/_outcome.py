"""The outcome that a release reports."""

import math
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

from ._errors import Dead, NothingFound, NotStarted, Throttled
from ._failure import failure_code
from ._permit import Permit
from .v1 import permit_pb2 as pb


def shared_stop(batch: Sequence[Permit]) -> pb.StopReason | None:
    """A request to stop that a handler saw on one claim concerns its whole batch."""
    for permit in batch:
        stop = permit._seen_stop()
        if stop:
            return stop
    return None


def outcome_fields(permit: Permit, error: BaseException | None, batch_stop: pb.StopReason | None) -> dict[str, Any]:
    """Return the fields of the ReleaseRequest after work that raised `error`."""
    error, stop = permit._failure or error, batch_stop or permit._seen_stop()
    if permit._done and not isinstance(error, NothingFound):
        error = None
    if permit._refunded:
        error = NotStarted()
    finished = permit._done or not stop
    fields: dict[str, Any] = {"outcome": pb.OUTCOME_FAILED}
    match error:
        case None if finished:
            return {"outcome": pb.OUTCOME_DONE}
        case NothingFound() if finished:
            return {"outcome": pb.OUTCOME_DONE, "result": pb.FINDING_MISS}
        case Throttled(retry_after=delay, bucket=bucket):
            fields.update(outcome=pb.OUTCOME_THROTTLED, bucket=bucket)
            if delay:
                fields["retry_after"] = timedelta(milliseconds=math.ceil(delay * 1000))
        case NotStarted():
            fields["outcome"] = pb.OUTCOME_NOT_STARTED
        case Dead():
            fields["outcome"] = pb.OUTCOME_DEAD
        case _ if stop:
            fields["stop_reason"] = stop
    return {**fields, "failure_code": failure_code(permit._failure_code, error)}


def left_to_expire(permit: Permit) -> bool:
    """Below feature level 6 only the expiry records admit.max_hold, and a release could overtake it."""
    return permit._expires_at_hold and permit._past_hold and permit._outcome["outcome"] == pb.OUTCOME_FAILED
