"""Errors that the client raises, and exceptions that set the outcome of work."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from ._options import MAX_DELAY, Duration, check_type, next_run
from .v1.decision_pb2 import Shed
from .v1.shedding_pb2 import Reason, Shedding

_REASONS = {number: name.removeprefix("REASON_") for name, number in Reason.items()}
_UNSENT = "failed to connect to all addresses"  # gRPC shows only in its message that a call was never sent


class AdmitError(Exception):
    """Base class of the client's own errors. An invalid argument can also raise TypeError or ValueError."""

    # These two describe one job's refusal in a call that schedules.
    _refusal_passes = False  # it ends by itself: admit is full, or the tenant is being deleted
    _invalid_job = False  # it is for the job's own fields, so scheduling it again is unlikely to help


class RpcError(AdmitError):
    """A call failed. `code` is a gRPC status name, and `reason` an admit error reason or empty."""

    _fields: tuple[str, ...] = ()  # the invalid fields of the request
    _misspelt_key = False  # a key's name was rejected, and not its value
    _outcome = ""  # how a job that was not found has ended

    def __init__(self, code: str, reason: str, message: str, retry_after: float = 0) -> None:
        super().__init__(code, reason, message)
        self.code, self.reason, self.message, self.retry_after = code, reason, message, retry_after

    @property
    def transient(self) -> bool:
        """Whether the same call may succeed later."""
        return self.code in ("UNAVAILABLE", "DEADLINE_EXCEEDED", "ABORTED", "CANCELLED") or self.reason == "OVERLOADED"

    @property
    def _may_pass(self) -> bool:
        """Like `transient`, for work that has begun. A node may get a rotated token later than its callers."""
        return self.transient or self.code == "UNAUTHENTICATED"

    @property
    def _had_no_effect(self) -> bool:
        """Whether a call with this transient error is known to have changed nothing."""
        unsent = self.code == "UNAVAILABLE" and self.message.startswith(_UNSENT)
        return unsent or self.reason in ("NOT_LEADER", "NO_QUORUM", "SHUTTING_DOWN", "OVERLOADED")

    def __str__(self) -> str:
        return f"{self.reason or self.code}: {self.message}"


class EventsExpired(RpcError):
    """The event at `offset` was dropped before it was read. `first_offset` is the oldest retained."""

    offset: int
    first_offset: int


class ShedError(AdmitError):
    """A request was denied. `retry_after` is in seconds, or None if the server suggests no retry.

    `reason` is a name such as POOL_RATE, `limits` lists what blocked it, and `shedding` is the state of the lanes.
    """

    _cause = ""  # the server's explanation of a refused job, if it gave one

    def __init__(self, shed: Shed, shedding: Shedding) -> None:
        super().__init__(shed, shedding)
        self.shed, self.shedding = shed, shedding
        self.reason: str = _REASONS.get(shed.reason) or str(shed.reason)  # a newer server may have more reasons
        self.limits = list(shed.blocking)
        self.retry_after: float | None = None
        if shed.HasField("retry_after"):
            self.retry_after = shed.retry_after.ToNanoseconds() / 1e9
        elif shed.HasField("poll_after"):
            self.retry_after = shed.poll_after.ToNanoseconds() / 1e9

    def __str__(self) -> str:
        names = ", ".join(limit.name for limit in self.limits)
        cause = f": {self._cause}" if self._cause else ""
        return f"not admitted: {self.reason}" + (f" ({names})" if names else "") + cause


class ScheduleError(AdmitError):
    """Some jobs of a bulk call were refused, and the others were scheduled.

    `results` has what the call returns for each job, or else its error, in order. `keys` has the jobs' keys.

    If it leaves a job's handler, that job is retried. But if the call accepted a job without `dedupe`, which a retry
    would run again, and each refused job is invalid or costs too much, the handler's job is dead.
    """

    _repeats = False  # a job without dedupe was accepted

    def __init__(self, keys: Sequence[str], results: Sequence[str | AdmitError]) -> None:
        super().__init__(keys, results)
        self.keys, self.results = list(keys), list(results)

    @property
    def _errors(self) -> list[AdmitError]:
        return [result for result in self.results if isinstance(result, AdmitError)]

    def __str__(self) -> str:
        refused = [i for i, result in enumerate(self.results) if isinstance(result, AdmitError)]
        key, error = self.keys[refused[0]], self.results[refused[0]]
        return f"{len(refused)} of {len(self.results)} jobs were refused; the first is {key!r}: {error}"


class LeaseLost(BaseException):
    """The work must stop. `reason` is EXPIRED, MAX_HOLD, REVOKED, CANCELLED, DRAINED or CLOSED.

    From a job's `check` in the handler's own thread or task, it passes `except Exception`, as asyncio's cancellation
    does. Anywhere else, and when it leaves a `claim` block, it is also an AdmitError.
    """

    def __init__(self, reason: str = "EXPIRED") -> None:
        super().__init__(reason)
        self.reason = reason

    def __str__(self) -> str:
        return f"lease lost: {self.reason}"


class PermitLost(LeaseLost, AdmitError):
    """LeaseLost as an ordinary exception, for callers such as web servers, which survive only those."""


def as_ordinary(error: BaseException) -> BaseException:
    """Replace each job's LeaseLost in the error with a PermitLost, for code outside the job's handler."""
    if isinstance(error, Exception):
        return error
    if isinstance(error, LeaseLost):
        return PermitLost(error.reason).with_traceback(error.__traceback__)
    if isinstance(error, BaseExceptionGroup) and error.subgroup(LeaseLost):
        return error.derive([as_ordinary(member) for member in error.exceptions])
    return error


class Throttled(Exception):
    """Raise on a provider's 429. A bucket normally pauses, and a claim is requeued without using an attempt."""

    def __init__(self, retry_after: Duration | None = None, bucket: str = "") -> None:
        check_type("retry_after", retry_after, int, float, timedelta, type(None))
        check_type("bucket", bucket, str)
        delay = retry_after.total_seconds() if isinstance(retry_after, timedelta) else retry_after
        # A provider's value can be anything, and must not get the release rejected.
        self.retry_after = min(delay, MAX_DELAY) if delay and delay > 0 else None
        self.bucket = bucket
        super().__init__(self.retry_after, bucket)


class Snooze(Exception):
    """Raise if a job is not ready yet. It runs again after `delay` (up to 366 days) or at `until`; give one of them.

    It spends no attempt and pauses nothing. The job keeps its deadline, its place in an order and its occurrence.
    The run is charged like any other. Pass `refund=True` if it used nothing, such as a call to the provider.
    """

    def __init__(self, delay: Duration | None = None, until: datetime | None = None, *, refund: bool = False) -> None:
        check_type("refund", refund, bool)
        check_type("delay", delay, int, float, timedelta, type(None))
        check_type("until", until, datetime, type(None))
        if delay is not None and until is None:
            self._next_run = next_run("delay", delay)
        elif until is not None and delay is None:
            self._next_run = next_run("until", until)
        else:
            raise TypeError(f"Snooze needs exactly one of delay and until, got {delay!r} and {until!r}")
        self.delay, self.until, self.refund = delay, until, refund
        super().__init__(delay, until)

    def _remaining(self) -> timedelta:
        [when] = self._next_run.values()
        return when - datetime.now(UTC) if isinstance(when, datetime) else when


class NotStarted(Exception):
    """Raise if the work did not start. A claimed job stays due; the attempt is refunded up to three times."""


class Dead(Exception):
    """Raise on a permanent failure. A claimed job is dead-lettered at once, unless a rerun is pending."""


class NothingFound(Exception):
    """Raise to finish successfully with a miss (nothing was found). A job with a cadence then runs less often."""
