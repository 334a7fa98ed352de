"""Permits and claims, as the work sees them."""

import asyncio
import math
import os
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from itertools import islice
from typing import Any

from ._errors import AdmitError, LeaseLost, PermitLost
from ._lease import Lease
from ._limits import BucketLimit
from ._options import Duration, check_tokens, check_type, named, next_run
from .v1 import entry_pb2, permit_pb2
from .v1.admission_service_pb2 import ReleaseRequest
from .v1.shedding_pb2 import Shedding

_LATE_COSTS_FOR = 600.0  # the longest that the cluster remembers a permit that has ended


def _running_code() -> tuple[int, int, int]:
    """Identify the process, thread and asyncio task that call it."""
    try:
        task = asyncio.current_task()
    except RuntimeError:  # no event loop
        task = None
    return os.getpid(), threading.get_ident(), id(task)


class Grant:
    """The result of `take`. It has no release, so its cost is final.

    It has the attributes `pool`, `tenant` and `lane`, and `fence`, a fencing token with which a resource can reject an
    earlier holder. With `report_limits`, `limits` shows what is left in each bucket that was charged.
    """

    def __init__(self, pool: str, tenant: str, lane: str, fence: int, shedding: Shedding | bytes) -> None:
        self.pool, self.tenant, self.lane, self.fence = pool, tenant, lane, fence
        self.limits: list[BucketLimit] = []
        self._shedding = shedding

    @property
    def shedding(self) -> Shedding:
        """What the pool was shedding when it granted the permit."""
        if isinstance(shedding := self._shedding, bytes):
            shedding = self._shedding = Shedding.FromString(shedding)
        return shedding


class Permit(Grant, Lease):
    """A time-limited right to work, with the attributes of a Grant. The `lost` event is set when the work must stop.

    A cost can still be set for 10 minutes after the release. After that, its setter raises AdmitError.
    """

    # Class-level defaults, which make a permit cheaper to create.
    _owner: int | None = None  # the process that renews and releases the permit
    _stop_error: type[LeaseLost] = PermitLost
    _handler: tuple[int, int, int] | None = None  # the _running_code that started the job
    _done = _refunded = _has_lock = False
    _batch: Sequence[Permit] = ()  # the jobs of its handler or block
    _unfinished = False  # check() has raised, so a normal return does not mean that the work is finished
    _headers: Sequence[tuple[str, str]] = ()  # the RateLimit headers, in middleware
    _warn_spent: Callable[[str], None] | None = None  # set if the grant is never released, so a cost cannot be sent
    # The release sets these three.
    _outcome: Mapping[str, Any] = {}
    _released_at = math.inf
    _send_late_cost: Callable[[Permit], None] | None = None
    _failure: BaseException | None = None
    _failed_before_stop = False
    _failure_code = ""
    _next_run: Mapping[str, Any] = {}  # the fields that a DONE release adds

    def __init__(self, permit: permit_pb2.Permit, shedding: Shedding | bytes, sent: float) -> None:
        super().__init__(permit.pool, permit.tenant, permit.lane, permit.fence, shedding)
        self.token = permit.token
        self._report: dict[str, Any] = {}  # the fields of the ReleaseRequest that the work has set
        state = permit.state
        if state == permit_pb2.PERMIT_STATE_LIVE:
            self._live, self._owner = True, os.getpid()
            if permit.HasField("waited"):
                sent = min(sent + permit.waited.ToNanoseconds() / 1e9, time.monotonic())
            self._extend(sent, permit)
        elif state != permit_pb2.PERMIT_STATE_SPENT:
            self._lose("EXPIRED")

    def check(self) -> None:
        """Raise LeaseLost if the work must stop. Even if you catch that, only `set_done` makes the work DONE.

        In a batch it raises once every job that has no result yet must stop, or if this job may have lost its lock.
        To skip one job instead, test its `lost` and call its `fail`.
        """
        if self._usable() and not self._has_result():
            return
        batch = self._batch or [self]
        pending = [job for job in batch if not job._has_result()]
        if self._has_lock and not self._has_result() and self._may_be_lost():
            for job in pending:  # the error ends their work too, which must not cost them an attempt
                job._ask_to_stop("EXPIRED")
        if not any(job._usable() for job in pending or batch):
            for job in pending:
                job._unfinished = True
            raise (self if self._stop_reason else (pending or batch)[0])._new_stop_error()

    def set_done(self) -> None:
        """Report that the work is finished. It is released as DONE, even after a request to stop or an exception."""
        self._done = True

    def set_actual_cost(self, cost: int) -> None:
        """Replace the estimated cost when the permit is released."""
        check_tokens("cost", cost)
        self._set_cost("actual_cost", cost)

    def set_actual_costs(self, costs: Mapping[str, int]) -> None:
        """Replace the estimated costs of these meters when the permit is released. Other meters keep theirs."""
        if tokens := named("costs", costs, int):
            with self._report_lock():
                self._set_cost("actual_costs", self._merged("actual_costs", tokens))

    def set_observed(self, remaining: Mapping[str, int]) -> None:
        """Lower these buckets to the tokens that the provider reported as left, when the permit is released."""
        tokens = named("remaining", remaining, int)
        with self._report_lock():  # an empty report withdraws the earlier ones
            self._report["observed"] = self._merged("observed", tokens) if tokens else {}

    def set_unbilled(self) -> None:
        """Report that the provider does not bill the call, so the release refunds window and one_shot buckets."""
        self._set_cost("unbilled", True)

    def set_overloaded(self) -> None:
        """Report that the backend was slow or unreachable, so the release may lower the permit's adaptive buckets."""
        self._report["overloaded"] = True

    def set_failure_code(self, code: str) -> None:
        """Report this code instead of the exception's type if the work fails. Invalid characters become `_`."""
        check_type("code", code, str)
        self._failure_code = code

    def _has_result(self) -> bool:
        return self._done or self._failure is not None

    def _start_job(self) -> bool:
        """Return whether a claimed job may start. If so, and it has no lock key, an outage no longer stops it.

        A cluster that is down keeps its claims, so stopping such a job would only make it start over.
        """
        if not self._usable():
            return False
        self._stops_in_outage, self._handler = self._has_lock, _running_code()
        return True

    def _new_stop_error(self) -> LeaseLost:
        """Return the error that stops the work.

        Outside the handler's own thread or task it is an ordinary one. A pool's worker or a queue's consumer dies of
        any other, and the handler then waits for it forever.
        """
        return (self._stop_error if self._handler in (None, _running_code()) else PermitLost)(self._stop_reason)

    def _refund(self) -> None:
        """Mark the permit to be released as NOT_STARTED and without a cost, whatever the work reports."""
        self._refunded = True
        for field in ("actual_cost", "actual_costs", "unbilled"):
            self._report.pop(field, None)

    def _report_lock(self) -> threading.RLock:
        """Return the lock that keeps concurrent reports from overwriting each other. It is created on first use."""
        lock: threading.RLock = vars(self).setdefault("_lock", threading.RLock())
        return lock

    def __getstate__(self) -> dict[str, Any]:
        """Omit what cannot be pickled, so that handlers can pass their claims to process pools."""
        state = {name: value for name, value in vars(self).items() if name not in ("_lock", "_on_stop", "lost")}
        # One job that can go on stands for the batch, which would make each copy as large as all.
        going_on = (other for other in self._batch if not (other._stop_reason or other._has_result()))
        return state | {"_batch": list(islice(going_on, 1))}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        if self._stop_reason:
            self.lost.set()

    def _merged(self, field: str, tokens: dict[str, int]) -> dict[str, int]:
        return named(f"{field} of all calls together", self._report.get(field, {}) | tokens, int)

    def _set_cost(self, field: str, value: object) -> None:
        if self._refunded:
            return
        if self._warn_spent:
            self._warn_spent(self.pool)
        age = time.monotonic() - self._released_at
        if age > _LATE_COSTS_FOR:
            raise AdmitError(
                f"{field}={value!r} was not charged: the permit of pool {self.pool} was released {age:.0f} s ago; "
                f"set it within {_LATE_COSTS_FOR:.0f} s"
            )
        self._report[field] = value
        if self._send_late_cost and self._owner == os.getpid():
            self._send_late_cost(self)

    def _release_request(self, *, amend: bool = False) -> ReleaseRequest:
        return ReleaseRequest(token=self.token, amend=amend, **self._outcome, **self._report)

    def _interrupted(self) -> bool:
        """After the release: whether the work counts as unfinished after a request to stop, or the permit was lost."""
        return bool(self._loss_reason) or "stop_reason" in self._outcome


class Claim(Permit):
    """A job and the permit to work on it.

    It has the job's `key`, `category`, `route`, `group`, `due_at`, `cost` and `costs`. `attempt` starts at 1.
    What its `check` raises passes `except Exception`. An outage of admit stops it only if the job has a lock key.
    """

    _stop_error = LeaseLost

    def __init__(self, claim: entry_pb2.Claim, shedding: Shedding, sent: float) -> None:
        super().__init__(claim.permit, shedding, sent)
        self.key, self.category, self.route, self.group = claim.key, claim.category, claim.route, claim.group
        self.due_at: datetime = claim.due_at.ToDatetime(UTC)
        self.attempt, self.catch_up = claim.attempt, claim.catch_up
        self._has_lock, self._stated_max_attempts = claim.permit.has_lock, claim.stated_max_attempts
        self.cost: int = claim.cost or 1
        self.costs: dict[str, int] = dict(claim.costs)

    def set_next_run(self, when: datetime | Duration) -> None:
        """Run the job again at this time, or after this delay of up to 366 days, with fresh attempts.

        It applies only if this run ends as DONE. A past time runs it at once, with that `due_at`. A job with `every`
        counts its later times from this one. For a job that is not done yet, raise Snooze.
        """
        self._next_run = next_run("when", when)

    def fail(self, error: Exception | LeaseLost) -> None:
        """Give this claim the outcome of `error`, without affecting the rest of its batch."""
        check_type("error", error, Exception, LeaseLost)
        self._failure, self._failed_before_stop = error, not self._stop_reason


def start_batch(claims: Sequence[Claim]) -> list[Claim]:
    """Return the claims that may start, as the jobs of one handler."""
    started = [claim for claim in claims if claim._start_job()]
    if len(started) > 1:
        batch = tuple(started)
        for claim in started:
            claim._batch = batch
    return started
