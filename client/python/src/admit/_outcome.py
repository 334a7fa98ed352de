"""The outcome that a release reports."""

import inspect
import math
import time
from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Any

from ._errors import AdmitError, Dead, LeaseLost, NothingFound, NotStarted, Postponed, Snooze, Throttled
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
        return min(snoozes, key=Snooze._remaining)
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
    """Whether the error consists of refusals to schedule that no retry can cure."""
    return all(isinstance(member, AdmitError) and member._permanent for member in _members(error))


def stopped_by_check[P: Permit](batch: Sequence[P], error: BaseException | None) -> list[P]:
    """Return the jobs whose `check` raised the handler's error. It is empty if the error has any other cause."""
    tokens = {member._token if isinstance(member, LeaseLost) else None for member in _members(error)}
    stopped = [permit for permit in batch if permit.token in tokens]
    return stopped if len(stopped) == len(tokens) else []


def _unreached(batch: Sequence[Permit], error: BaseException | None) -> set[Permit]:
    """Return the jobs that a handler never checked, if it caught another job's `check` and gave neither a result.

    Such a handler has left its loop early. One that skips the stopped job and goes on checks the others too.
    """
    finished = isinstance(error, NothingFound | None)
    if not finished or not any(p._unfinished and not p._has_result() for p in batch):
        return set()
    return {permit for permit in batch if not permit._checked and not permit._has_result()}


def batch_outcomes(batch: Sequence[Permit], error: BaseException | None) -> Iterator[tuple[Permit, dict[str, Any]]]:
    """Yield each permit of one handler or block, with its `outcome_fields`."""
    stopped, unreached = stopped_by_check(batch, error), _unreached(batch, error)
    for permit in batch:
        if permit in unreached:
            fields = outcome_fields(permit, LeaseLost(), interrupted=True)
            if fields.get("stop_reason") == pb.STOP_REASON_MAX_HOLD:  # that would spend an attempt that never began
                fields["stop_reason"] = pb.STOP_REASON_CANCELLED
        else:
            if stopped:
                permit._check_clock(time.monotonic())  # a batch's jobs reach their max_hold together
            fields = outcome_fields(permit, error, len(batch) > 1, bool(stopped) and permit not in stopped)
        yield permit, fields


def outcome_fields(
    permit: Permit, error: BaseException | None, shared: bool = False, interrupted: bool = False
) -> dict[str, Any]:
    """Return the fields of the ReleaseRequest after work that raised `error`.

    `shared` means that the error stands for several jobs. A refusal to schedule does not say which is dead, so all are
    retried. `interrupted` means that another job's stop ended the work.
    """
    if permit._failure is not None:  # not a truth test: an exception that defines __len__ can be falsy
        error, shared, interrupted = permit._failure, False, False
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
            return {"outcome": pb.OUTCOME_SNOOZED, **error._next_run}
        case Throttled(retry_after=delay, bucket=bucket):
            fields.update(outcome=pb.OUTCOME_THROTTLED, bucket=bucket)
            if delay:
                fields["retry_after"] = timedelta(milliseconds=math.ceil(delay * 1000))
        case Postponed(delay=delay):
            return {"outcome": pb.OUTCOME_NOT_STARTED, "next_run_in": timedelta(seconds=delay)}
        case NotStarted():
            fields["outcome"] = pb.OUTCOME_NOT_STARTED
        case Dead():
            fields["outcome"] = pb.OUTCOME_DEAD
        case _ if stop:
            fields["stop_reason"] = stop
        case _ if interrupted:  # by another job's stop, which must not spend this one's attempt
            fields["stop_reason"] = pb.STOP_REASON_CANCELLED
    return {**fields, "failure_code": failure_code(permit._failure_code, error)}


def require_awaited(result: object) -> None:
    """Reject a handler's result that is, or lists, a coroutine. Its work never ran, so the job is not done."""
    if any(map(inspect.iscoroutine, result if isinstance(result, list | tuple) else [result])):
        raise TypeError("the handler returned a coroutine that never ran; await it, in a handler of AsyncClient")
