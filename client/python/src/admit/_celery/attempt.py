"""One run of a task under its claim. It translates between Celery's signals and admit's outcomes."""

import logging
import time
from collections.abc import Callable
from functools import cached_property
from typing import Any

from celery.exceptions import Ignore, Reject, Retry, SoftTimeLimitExceeded, TaskPredicate
from redis import RedisError

from .._errors import AdmitError, Dead, LeaseLost, NothingFound, NotStarted, PermitLost, Snooze, Throttled, as_ordinary
from .._late_releases import OnReleased
from .._outcome import caused_by_admit, deciding_error, raise_returned, refused_permanently
from .._permit import Permit
from .._transport import run_blocking
from ..v1 import permit_pb2
from ..v1.shedding_pb2 import Shedding
from .jobs import Jobs, Successor
from .store import ATTEMPTS_HEADER, Fate, Payload

log = logging.getLogger("admit")


class Attempt:
    def __init__(self, jobs: Jobs, task: Any, permit: Permit, payload: Payload) -> None:
        self.jobs, self.permit, self._task, self._payload = jobs, permit, task, payload
        self._leases = jobs.client._connection.blocking
        self.successor: Successor | None = None
        self.out_of_retries = False

    @classmethod
    def begin(cls, jobs: Jobs, task: Any, ticket: str) -> Attempt:
        """Take over the claim from the dispatcher by using up its `ticket` (see dispatcher.py), or raise Ignore."""
        leases = jobs.client._connection.blocking
        try:
            payload = jobs.store.get(task.request.id)
            fields = jobs.store.take(ticket, Fate.STARTED)
            if fields is None:
                raise Ignore("duplicate or withdrawn message")
            # The message has no expiry time, so `hold` renews the permit before the task starts.
            message = permit_pb2.Permit(state=permit_pb2.PERMIT_STATE_LIVE, **fields)
            permit = Permit(message, Shedding(), time.monotonic())
            permit._stop_error, permit._has_lock = LeaseLost, message.has_lock  # it is a job's
            run_blocking(leases.hold([permit]))
            if payload is None or not permit._start_job():
                run_blocking(leases.release([permit], NotStarted()))
                raise Ignore("the claim expired or was cancelled")
        except (AdmitError, RedisError, SoftTimeLimitExceeded) as error:
            log.warning("job %r could not start and will be sent again: %s", task.request.id, error)
            raise Ignore from error
        return cls(jobs, task, permit, payload)

    def run(self, body: Callable[[], Any]) -> Any:
        result, error = None, None
        try:
            result = body()
            raise_returned(result)
        except BaseException as raised:
            ordinary = as_ordinary(raised)
            if not isinstance(ordinary, Exception):
                self._release(raised)
                raise
            error = deciding_error(ordinary)
        if isinstance(error, NothingFound):
            result = error = None
        if self.successor:
            signal = self._continue(self.successor, error)
        elif error is None or isinstance(error, Ignore):
            signal = self._complete(error)
        else:
            signal = self._fail(error)
        if signal:
            raise signal
        return result

    # Each of the next three methods releases the claim and returns the exception to raise to Celery, if any.

    def _continue(self, successor: Successor, error: Exception | None) -> Exception | None:
        ended: Exception = Ignore("the claim expired or was cancelled")
        try:
            self.permit.check()
            queued = self.jobs.store.swap(self._payload, successor.payload)
        except LeaseLost as stop:
            self._release(stop)
            return ended
        except RedisError as failure:
            log.warning("job %r could not be queued again, so its attempt fails: %s", self._payload.key, failure)
            self._release(failure)
            return error
        self._release(successor.snooze if queued else None)
        if queued and self._cancelled():
            self._swap(successor.payload, None)
        return error if queued and not self._cancelled() else ended

    def _complete(self, error: Ignore | None) -> Exception | None:
        released = self._release(None, lambda: self._swap(self._done, None))
        if self.permit._interrupted() or self._cancelled():
            return self._not_over(PermitLost(self.permit._stop_reason))
        self._swap(self._payload, None if released else self._done)
        return error

    def _fail(self, error: Exception) -> Exception:
        if isinstance(error, Throttled | NotStarted | Snooze):
            self._release(error)
            return self._not_over(error)
        permanent = self._is_permanent(error)
        report = self._must_report(permanent)
        self._release(Dead(_cause(error)) if permanent else _cause(error))
        if report:  # Celery would run no error callback for its own signals
            return Dead(repr(error)) if isinstance(error, TaskPredicate) else error
        log.warning("an attempt of job %r of tenant %r failed", self._payload.key, self.permit.tenant, exc_info=error)
        return self._not_over(error)

    def _is_permanent(self, error: Exception) -> bool:
        """Whether the error ends the job, whatever attempts it has left."""
        if isinstance(error, Reject):
            return not error.requeue
        if caused_by_admit(error):
            return False
        not_retried: tuple[type[Exception], ...] = (Dead, *getattr(self._task, "dont_autoretry_for", ()))
        if self.out_of_retries or isinstance(error, not_retried) or refused_permanently(error):
            return True
        # Celery does not retry an uncaught error. After a request to stop, though, the error is not the task's fault.
        stated_attempts = self._task.request.headers.get(ATTEMPTS_HEADER)
        return not (stated_attempts or isinstance(error, Retry)) and self.permit._usable()

    def _must_report(self, permanent: bool) -> bool:
        """Whether this failure is the job's last, and this worker must report it to Celery.

        When in doubt the answer is false, because the dispatcher's sweeper also reports dead letters.
        """
        if not self.permit._usable():
            return False
        try:
            entry = self.jobs.entry(self.permit.tenant, self._payload.key)
            last = entry is not None and (permanent or entry.attempts >= entry.max_attempts)
            return last and self.jobs.store.mark_reported(self._payload.key)
        except AdmitError, RedisError, SoftTimeLimitExceeded:
            return False

    def _not_over(self, cause: Exception) -> Exception:
        signal: Exception = cause if isinstance(cause, Retry) else Retry(f"admit will retry after {cause!r}", cause)
        if self._cancelled():
            signal = Ignore("the job was cancelled")
        return signal

    def _cancelled(self) -> bool:
        return "CANCELLED" in (self.permit._stop_reason, self.permit._loss_reason)

    @cached_property
    def _done(self) -> Payload:
        """The payload marked as done, which is stored if the release of a successful job fails.

        The claim may then expire, and the mark keeps the job from running again or being reported as failed.
        """
        return Payload.encode(self._payload.key, self.permit.tenant, self._payload.signature, done=True)

    def _swap(self, old: Payload, new: Payload | None) -> None:
        try:
            self.jobs.store.swap(old, new)
        except RedisError as failure:
            log.warning("the payload of job %r is left for the sweep: %s", old.key, failure)

    def _release(self, error: BaseException | None, on_late: OnReleased = None) -> bool:
        try:
            run_blocking(self._leases.release([self.permit], error, on_late))
        except (AdmitError, SoftTimeLimitExceeded) as failure:
            log.warning("releasing the claim of job %r failed: %s", self._payload.key, failure)
            return False
        return True


def _cause(error: Exception) -> Exception:
    """Unwrap Celery's Retry or Reject to find the exception that gives the failure code.

    Exceptions that select an outcome, such as Dead, are skipped so that unwrapping cannot change the outcome.
    """
    if not isinstance(error, Retry | Reject):
        return error
    causes = (error.exc if isinstance(error, Retry) else error.reason, error.__cause__, error.__context__)
    outcomes = Dead | NothingFound | NotStarted | Snooze | Throttled
    return next((c for c in causes if isinstance(c, Exception) and not isinstance(deciding_error(c), outcomes)), error)
