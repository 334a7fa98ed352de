"""The outcome that a release reports."""

import logging
import math
import threading
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

from ._errors import Dead, NothingFound, NotStarted, Throttled
from ._failure import failure_code
from ._permit import Permit
from .v1 import permit_pb2 as pb

log = logging.getLogger("admit")


class GivenBack(NotStarted):
    """A worker with a call pool did not start the job, or its call got a 429. This never spends an attempt."""


def shared_stop(batch: Sequence[Permit]) -> pb.StopReason | None:
    """Return the stop request of the batch's first claim on which the handler saw one.

    Without result_decides, that request applies to the whole batch.
    """
    for permit in batch:
        stop = permit._seen_stop()
        if stop:
            return stop
    return None


def outcome_fields(permit: Permit, error: BaseException | None, batch_stop: pb.StopReason | None) -> dict[str, Any]:
    """Return the fields of the ReleaseRequest after work that raised `error`."""
    if permit._failure is not None:  # not a truth test: an exception that defines __len__ can be falsy
        error = permit._failure
    if permit._done and not isinstance(error, NothingFound):
        error = None
    if permit._refunded:
        error = NotStarted()
    if permit._result_decides:
        stop = None if permit._failed_before_stop else permit._requested_stop()
        trust_success = True
    else:
        stop = batch_stop or permit._seen_stop()
        trust_success = permit._done or not stop
    fields: dict[str, Any] = {"outcome": pb.OUTCOME_FAILED}
    match error:
        case None if trust_success:
            return {"outcome": pb.OUTCOME_DONE}
        case NothingFound() if trust_success:
            return {"outcome": pb.OUTCOME_DONE, "result": pb.FINDING_MISS}
        case Throttled(retry_after=delay, bucket=bucket):
            fields.update(outcome=pb.OUTCOME_THROTTLED, bucket=bucket)
            if delay:
                fields["retry_after"] = timedelta(milliseconds=math.ceil(delay * 1000))
        case GivenBack():
            fields.update(outcome=pb.OUTCOME_NOT_STARTED, keep_attempt=True)
        case NotStarted():
            fields["outcome"] = pb.OUTCOME_NOT_STARTED
        case Dead():
            fields["outcome"] = pb.OUTCOME_DEAD
        case _ if stop:
            fields["stop_reason"] = stop
    return {**fields, "failure_code": failure_code(permit._failure_code, error)}


class RepeatWarning:
    """Suggests result_decides in the log, the first time a job returns success but counts as unfinished."""

    def __init__(self) -> None:
        self._first = threading.Lock()  # taken once, and never released

    def check(self, key: str, permit: Permit, error: BaseException | None) -> None:
        """Log the warning if it applies. Call this after the release of work that raised `error`, if any."""
        succeeded = isinstance(permit._failure or error, NothingFound | None)
        ended = permit._loss_reason or permit._stop_reason == "CANCELLED"
        if not succeeded or ended or "stop_reason" not in permit._outcome:
            return
        first = self._first.acquire(blocking=False)
        if first:
            log.warning(
                "job %r returned success after a request to stop, so it counts as unfinished and may run again; "
                "set result_decides=True, and raise an exception when work is unfinished",
                key,
            )
