"""Permits and claims, as the work sees them."""

import math
import os
import threading
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any

from ._errors import LeaseLost
from ._limits import BucketLimit
from ._options import check_tokens, check_type, named
from .v1 import entry_pb2, permit_pb2
from .v1.admission_service_pb2 import ReleaseResponse, RenewResult
from .v1.shedding_pb2 import Shedding

_LOSS_REASONS = {permit_pb2.LOSS_REASON_MAX_HOLD: "MAX_HOLD", permit_pb2.LOSS_REASON_REVOKED: "REVOKED"}


class _LazyEvent:
    """The attribute `lost`, created on first use. An Event costs as much as the rest of a Permit."""

    def __get__(self, permit: "Permit | None", _: object = None) -> threading.Event:
        attributes = {} if permit is None else vars(permit)
        event: threading.Event = attributes.setdefault("lost", threading.Event())  # atomic, so threads agree
        return event


class Permit:
    """A time-limited right to work. The `lost` event is set when the work must stop.

    It has its `pool`, `tenant` and `lane`, and a `fence` by which a resource can reject an earlier holder.
    With `report_limits`, `limits` has what is left in each bucket that it charged.
    """

    lost = _LazyEvent()

    # Defaults, because most permits never change them.
    _owner: int | None = None  # the process that renews and releases the permit
    _live = _at_max_hold = False
    _ttl, _stop_at, _renew_at = 0.0, -math.inf, math.inf
    _lost_reason, _lost_at = "", math.inf
    _on_lost: Callable[[], object] | None = None
    _failure: BaseException | None = None
    _failure_code = ""

    def __init__(self, permit: permit_pb2.Permit, shedding: Shedding | bytes, sent: float) -> None:
        self.token, self.fence = permit.token, permit.fence
        self.pool, self.tenant, self.lane = permit.pool, permit.tenant, permit.lane
        self._shedding = shedding
        self.limits: list[BucketLimit] = []
        self._report: dict[str, Any] = {}  # the fields of the ReleaseRequest that the work has set
        state = permit.state
        if state == permit_pb2.PERMIT_STATE_LIVE:
            self._live, self._owner = True, os.getpid()
            if permit.HasField("waited"):
                sent = min(sent + permit.waited.ToNanoseconds() / 1e9, time.monotonic())
            self._extend(sent, permit)
        elif state != permit_pb2.PERMIT_STATE_SPENT:
            self._lose("EXPIRED")

    @property
    def shedding(self) -> Shedding:
        """What the pool was shedding when it granted the permit."""
        if isinstance(shedding := self._shedding, bytes):
            shedding = self._shedding = Shedding.FromString(shedding)
        return shedding

    @shedding.setter
    def shedding(self, shedding: Shedding) -> None:
        self._shedding = shedding

    def check(self) -> None:
        """Raise LeaseLost if the work must stop."""
        if not self._usable():
            raise LeaseLost(self._lost_reason)

    def set_actual_cost(self, cost: int) -> None:
        """Replace the estimated cost when the permit is released."""
        check_tokens("cost", cost)
        self._report["actual_cost"] = cost

    def set_actual_costs(self, costs: Mapping[str, int]) -> None:
        """Replace the estimated costs of these meters when the permit is released."""
        self._report["actual_costs"] = named("costs", costs, int)

    def set_observed(self, remaining: Mapping[str, int]) -> None:
        """Lower these buckets to the tokens that the provider reported as left, when the permit is released."""
        self._report["observed"] = named("remaining", remaining, int)

    def set_unbilled(self) -> None:
        """Report that the provider does not bill the call, so the release refunds window and one_shot buckets."""
        self._report["unbilled"] = True

    def set_overloaded(self) -> None:
        """Report that the backend was slow or unreachable, so the release lowers the permit's adaptive buckets."""
        self._report["overloaded"] = True

    def set_failure_code(self, code: str) -> None:
        """Report this code instead of the exception's type if the work fails. Invalid characters become `_`."""
        check_type("code", code, str)
        self._failure_code = code

    def _extend(self, start: float, lease: permit_pb2.Permit | RenewResult) -> None:
        left = lease.expires_in.ToNanoseconds() / 1e9
        self._at_max_hold = lease.at_max_hold
        if lease.at_max_hold:  # the work gets its whole hold, and renewals keep their pace to learn of a revocation
            self._ttl, self._stop_at = max(self._ttl, left), max(self._stop_at, start + left)
        else:  # leave time to stop before the slot is granted again
            self._ttl, self._stop_at = left, start + left * 0.85
        self._renew_at = start + self._ttl / 3

    def _usable(self) -> bool:
        if self._live and time.monotonic() > self._stop_at:
            self._lose("MAX_HOLD" if self._at_max_hold else "EXPIRED")
        return not self._lost_reason

    def _hold_ended(self) -> bool:
        return self._at_max_hold and not self._usable() and self._lost_reason == "MAX_HOLD"

    def _renewed(self, result: RenewResult, sent: float) -> None:
        if result.result == permit_pb2.LEASE_RESULT_RENEWED:
            self._extend(sent, result)
        else:
            self._ended(result)

    def _ended(self, result: RenewResult | ReleaseResponse) -> None:
        cancelled = result.result == permit_pb2.LEASE_RESULT_CANCELLED
        self._lose("CANCELLED" if cancelled else _LOSS_REASONS.get(result.loss_reason, "EXPIRED"))

    def _lose(self, reason: str) -> None:
        if not self._lost_reason:
            self._lost_reason, self._lost_at = reason, time.monotonic()
            self.lost.set()
            if notify := self._on_lost:
                notify()


class Claim(Permit):
    """A job and the permit to work on it.

    It has the job's `key`, `category`, `route`, `group`, `due_at`, `cost` and `costs`. `attempt` starts at 1.
    """

    def __init__(self, claim: entry_pb2.Claim, shedding: Shedding, sent: float) -> None:
        super().__init__(claim.permit, shedding, sent)
        self.key, self.category, self.route, self.group = claim.key, claim.category, claim.route, claim.group
        self.due_at: datetime = claim.due_at.ToDatetime(UTC)
        self.attempt, self.catch_up = claim.attempt, claim.catch_up
        self.cost: int = claim.cost or 1
        self.costs: dict[str, int] = dict(claim.costs)

    def fail(self, error: Exception) -> None:
        """Give this claim the outcome of `error`, without affecting the rest of its batch."""
        check_type("error", error, Exception)
        self._failure = error
