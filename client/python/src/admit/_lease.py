"""The states of a held permit. docs/reference/permits.md has the rules."""

import math
import threading
import time
from collections.abc import Callable

from .v1 import permit_pb2 as pb
from .v1.admission_service_pb2 import ReleaseResponse, RenewResult

_LOSS_REASONS = {pb.LOSS_REASON_MAX_HOLD: "MAX_HOLD", pb.LOSS_REASON_REVOKED: "REVOKED"}
_STOP_REQUESTS = {pb.STOP_REASON_CANCELLED: "CANCELLED", pb.STOP_REASON_MAX_HOLD: "MAX_HOLD"}
_STOP_REPORTS = {"CANCELLED": pb.STOP_REASON_CANCELLED, "DRAINED": pb.STOP_REASON_SHUTDOWN}


class _LazyEvent:
    """The attribute `lost`, created on first use. An Event costs as much as the rest of a Permit."""

    def __get__(self, lease: Lease | None, _: object = None) -> threading.Event:
        attributes = {} if lease is None else vars(lease)
        event: threading.Event = attributes.setdefault("lost", threading.Event())  # atomic, so threads share one event
        return event


class Lease:
    """The lease state of a permit.

    With a stop reason, the work is asked to stop, and the permit is still renewed so that its lock is held. A loss
    reason also ends the renewals. Neither is ever cleared, so several threads can set them without a lock.
    """

    lost = _LazyEvent()

    # Class-level defaults, which make a permit cheaper to create.
    _live = False
    _ttl, _renew_at = 0.0, math.inf
    _confirm_by = _hold_ends = math.inf  # the work is asked to stop when either time passes
    _stops_in_outage = True  # if false, _confirm_by does not apply: only a node can say that the permit is lost
    _stop_reason = _loss_reason = ""  # the first reason of each kind; LeaseLost lists the values
    _past_hold = False
    _grace_from = math.inf  # when max_hold or a revocation started the grace period; work that outlasts it is hung
    _on_stop: Callable[[], object] | None = None

    def _usable(self) -> bool:
        self._check_clock(time.monotonic())
        return not self._stop_reason

    def _may_be_lost(self) -> bool:
        """Whether admit may have ended the permit. A request to stop does not, as long as renewals succeed."""
        confirmed_until = self._hold_ends if self._confirm_by == math.inf else self._confirm_by
        return bool(self._loss_reason) or time.monotonic() > confirmed_until

    def _check_clock(self, now: float) -> None:
        if now > self._hold_ends:
            self._ask_to_stop("MAX_HOLD")
        elif now > self._confirm_by and self._stops_in_outage:
            self._ask_to_stop("EXPIRED")

    def _extend(self, start: float, lease: pb.Permit | RenewResult) -> None:
        left = lease.expires_in.ToNanoseconds() / 1e9
        if lease.at_max_hold:  # only a grant has this; let the work run until max_hold
            self._ttl, self._confirm_by, self._hold_ends = left, math.inf, start + left
        else:  # stop at 85% of the TTL, which leaves time to finish before the slot is granted again
            self._ttl, self._confirm_by = left, start + left * 0.85
        self._renew_at = start + self._ttl / 3

    def _renewed(self, result: RenewResult, sent: float) -> None:
        if result.result != pb.LEASE_RESULT_RENEWED:
            self._ended(result)
            return
        self._extend(sent, result)
        if result.HasField("hold_left"):
            self._hold_ends = sent + result.hold_left.ToNanoseconds() / 1e9
        if result.stop_reason in _STOP_REQUESTS:
            self._ask_to_stop(_STOP_REQUESTS[result.stop_reason])

    def _ended(self, result: RenewResult | ReleaseResponse) -> None:
        cancelled = result.result == pb.LEASE_RESULT_CANCELLED
        self._lose("CANCELLED" if cancelled else _LOSS_REASONS.get(result.loss_reason, "EXPIRED"))

    def _lose(self, reason: str) -> None:
        self._ask_to_stop(reason)
        self._loss_reason = self._loss_reason or reason

    def _ask_to_stop(self, reason: str) -> None:
        if reason == "MAX_HOLD":
            self._past_hold = True
        if reason in ("MAX_HOLD", "REVOKED"):  # after any other reason, the work is probably healthy
            self._grace_from = min(self._grace_from, time.monotonic())
        if not self._stop_reason:
            self._stop_reason = reason
            self.lost.set()
            if notify := self._on_stop:
                notify()

    def _requested_stop(self) -> pb.StopReason | None:
        """Return the stop_reason for the release, if the work was asked to stop."""
        if not self._stop_reason:
            return None
        if self._past_hold:
            return pb.STOP_REASON_MAX_HOLD
        return _STOP_REPORTS.get(self._stop_reason, pb.STOP_REASON_UNCONFIRMED)
