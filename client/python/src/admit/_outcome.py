"""The outcome that a release reports."""

import inspect
import math
from datetime import timedelta
from typing import Any

from ._errors import AdmitError, Dead, LeaseLost, NothingFound, NotStarted, RpcError, ScheduleError, Snooze, Throttled
from ._failure import failure_code
from ._permit import Claim, Permit
from .v1 import permit_pb2 as pb


def deciding_error[E: BaseException | None](error: E) -> E | Exception:
    """Return the member of an exception group that selects its outcome, or else the error itself.

    A Snooze selects it only if no member is a failure, which it would hide. NothingFound never does, because a task
    group has cancelled the rest of the work.
    """
    if not isinstance(error, BaseExceptionGroup):
        return error
    members = _members(error)
    for kind in (Throttled, NotStarted, Dead):
        for member in members:
            if isinstance(member, kind):
                return member
    snoozes = [member for member in members if isinstance(member, Snooze)]
    if snoozes and all(isinstance(member, Snooze | NothingFound) for member in members):
        first = min(snoozes, key=Snooze._remaining)
        used_nothing = all(isinstance(member, Snooze) and member.refund for member in members)
        return Snooze(first.delay, first.until, refund=used_nothing)
    return error


def outcome_error(error: BaseException | None, shared: bool) -> BaseException | None:
    """Like `deciding_error`, but a group's Dead or Snooze does not stand for several jobs, as it concerns only one."""
    deciding = deciding_error(error)
    return error if shared and isinstance(deciding, Dead | Snooze) else deciding


def _members(error: BaseException | None) -> list[BaseException | None]:
    """Flatten nested exception groups. Any other error is its own only member."""
    if isinstance(error, BaseExceptionGroup):
        return [member for part in error.exceptions for member in _members(part)]
    return [error]


def refused_permanently(error: BaseException | None) -> bool:
    """Whether the error consists of refusals to schedule that a retry would meet again, after repeating other jobs."""
    return all(
        isinstance(member, ScheduleError) and member._repeats and all(each._invalid_job for each in member._errors)
        for member in _members(error)
    )


def caused_by_admit(error: BaseException | None) -> bool:
    """Whether the error consists of outages of admit and refusals that pass, and a retry would repeat no job."""
    match error:
        case BaseExceptionGroup():
            return all(map(caused_by_admit, error.exceptions))
        case ScheduleError():
            return not error._repeats and all(map(caused_by_admit, error._errors))
        case RpcError(_may_pass=True) | LeaseLost(reason="EXPIRED"):
            return True
    return isinstance(error, AdmitError) and error._refusal_passes


def outcome_fields(permit: Permit, error: BaseException | None, shared: bool = False) -> dict[str, Any]:
    """Return the fields of the ReleaseRequest after work that raised `error`.

    `shared` means that the error stands for several jobs. A refusal to schedule does not say which is dead, so all are
    retried.
    """
    if permit._failure is not None:  # not a truth test: an exception that defines __len__ can be falsy
        error, shared = permit._failure, False
    if isinstance(permit, Claim) and not shared and refused_permanently(error):
        error = Dead(error)
    error = outcome_error(error, shared)
    if permit._done:
        error = error if isinstance(error, NothingFound) else None
    elif permit._unfinished and isinstance(error, NothingFound | None):
        error = LeaseLost(permit._stop_reason)
    if permit._refunded:
        error = NotStarted()
    stop = None if permit._failed_before_stop else permit._requested_stop()
    fields: dict[str, Any] = {"outcome": pb.OUTCOME_FAILED}
    match error:
        case None:
            return {"outcome": pb.OUTCOME_DONE, **permit._next_run}
        case NothingFound():
            return {"outcome": pb.OUTCOME_DONE, "result": pb.FINDING_MISS, **permit._next_run}
        case Snooze():
            return {"outcome": pb.OUTCOME_NOT_STARTED if error.refund else pb.OUTCOME_SNOOZED, **error._next_run}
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


def raise_returned(result: object) -> None:
    """Raise a handler's result if it is an exception, or the class of one. It would otherwise count as DONE."""
    if isinstance(result, BaseException) or (isinstance(result, type) and issubclass(result, BaseException)):
        raise result


def check_result(result: object) -> None:
    """Raise if a handler's result is an error, or if it is or lists a coroutine, whose work never ran."""
    raise_returned(result)
    if any(map(inspect.iscoroutine, result if isinstance(result, list | tuple) else [result])):
        raise TypeError("the handler returned a coroutine that never ran; await it, in a handler of AsyncClient")
