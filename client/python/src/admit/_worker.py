"""The worker loop: claim due jobs, run handlers, release and drain."""

import logging
import math
import os
import socket
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Coroutine
from itertools import chain
from typing import Any

from ._claim_releases import ClaimReleases, Event
from ._errors import AdmitError, LeaseLost, NothingFound, NotStarted, RpcError, Snooze, Throttled
from ._ids import LONGEST_RETRY
from ._leases import Leases
from ._options import WorkOptions, check_type, for_proto, parse
from ._outcome import outcome_error, refused_permanently
from ._permit import Claim, start_batch
from ._renewer import MAX_BATCH
from ._signals import stop_event
from ._wait import Wait
from .v1.admission_service_pb2 import NextDueRequest

# Polls are short so that a stopping worker can let one finish. Cancelling it could orphan claims.
_POLL = 1.0
_PAUSE = 0.1
_GRACE = 5.0  # seconds for a handler to return; admit also frees its slot this long after max_hold
_HUNG_DRAIN = 10.0  # seconds until healthy handlers are asked to stop, once too many hung ones stop the worker
_AWAIT_RELEASES = 30.0  # how long background releases may delay the end of a worker
_HUNG_PER_SLOT = 10  # the worker stops once this many times its concurrency in handlers are hung
_OVERDUE = "job %r of tenant %r still runs after a request to stop (%s); %d handlers are hung, and %d stop the worker"
_REFUSED = "job %r of tenant %r is dead, because a retry would repeat the accepted jobs; schedule them with dedupe"

log = logging.getLogger("admit")


def process_name() -> str:
    """Return HOST:PID, the default worker ID. It is not cached, because a forked child has another PID.

    The host name is trimmed, because it can be too long for a worker ID or invalid UTF-8.
    """
    return f"{socket.gethostname().encode(errors='ignore')[:64].decode(errors='ignore')}:{os.getpid()}"


def _past_grace(claims: list[Claim], now: float) -> bool:
    """Whether a handler is hung. It is not while any of its jobs may run on, since those can be other tenants'."""
    starts = [claim._grace_from for claim in claims if claim._grace_from < math.inf]
    return bool(starts) and now > max(starts) + _GRACE and not any(claim._usable() for claim in claims)


def _log_failure(claims: list[Claim], error: BaseException) -> None:
    if isinstance(outcome_error(error, len(claims) > 1), Throttled | NotStarted | NothingFound | Snooze):
        return
    job = claims[0]
    if len(claims) == 1 and refused_permanently(error):
        log.error(_REFUSED, job.key, job.tenant, exc_info=error)
    else:
        log.error("job %r of tenant %r failed on attempt %d", job.key, job.tenant, job.attempt, exc_info=error)


class Worker(ABC):
    """Subclasses run handlers in threads or in asyncio tasks."""

    def __init__(
        self,
        leases: Leases,
        pool: str,
        handler: Callable[[Any], Any],
        concurrency: int,
        size: int | None,
        options: WorkOptions,
    ) -> None:
        if not callable(handler):
            raise TypeError(f"handler must be callable, got {handler!r}")
        for name, count in (("concurrency", concurrency), ("size", 1 if size is None else size)):
            check_type(name, count, int)
            if count < 1:
                raise ValueError(f"{name} must be at least 1, got {count}")
        fields = parse(WorkOptions, options, pool=pool)
        self._leases, self._handler, self._concurrency, self._size = leases, handler, concurrency, size
        self._stop = fields.pop("stop", None)
        self._drain_timeout = fields.pop("drain_timeout", math.inf)
        self._retry_hung = fields.pop("retry_hung", False)
        self._releases = ClaimReleases(leases, self._new_event)
        fields["worker_id"] = fields.get("worker_id") or process_name()
        self._request = NextDueRequest(batch=size is not None, **for_proto(fields))
        self._running: dict[Any, list[Claim]] = {}
        self._hung: set[Any] = set()
        self._hung_limit = _HUNG_PER_SLOT * concurrency
        # Batches whose handlers are running, keyed by their first claim's permit token. The thread that removes a batch
        # releases it.
        self._handling: dict[str, list[Claim]] = {}
        self._ready: deque[list[Claim]] = deque()
        self._failing = False
        self._authenticated = False  # a poll has succeeded
        self._cancelled = False

    @abstractmethod
    def _new_event(self) -> Event:
        """Return an event that jobs can share."""

    @abstractmethod
    def _spawn(self, job: Coroutine[Any, Any, None]) -> Any:
        """Start a job and return its future."""

    @abstractmethod
    async def _wait(self, timeout: float) -> None:
        """Wait until a running job ends, for at most `timeout` seconds."""

    @abstractmethod
    async def _invoke(self, argument: Claim | list[Claim], claims: list[Claim]) -> None:
        """Call the handler."""

    async def _run(self) -> None:
        with stop_event(self._stop) as stop:
            try:
                while not (stop.is_set() or self._cancelled):
                    for job in [job for job in self._running if job.done()]:
                        del self._running[job]
                        job.result()
                    self._abandon_hung()
                    if len(self._hung) >= self._hung_limit:
                        raise AdmitError(
                            f"the worker of pool {self._request.pool} stopped: too many handlers are hung "
                            f"({len(self._hung)}); restart the process, and give the handler's calls a timeout"
                        )
                    if len(self._running) >= self._concurrency:
                        await self._wait(_PAUSE)
                    elif self._ready:
                        await self._start_ready(stop.is_set)
                    else:
                        await self._poll()
                if self._failing:
                    await self._recover_claims()
            finally:
                await self._drain()
                await self._await_releases()

    async def _start_ready(self, stopped: Callable[[], bool]) -> None:
        """Start the claimed jobs that fit, until releases fall behind.

        Each round of `_run` looks at every running job. With a round for each of a thousand jobs, this thread would
        keep the GIL from the renewals of a worker that is short of CPU.
        """
        while self._ready and len(self._running) < self._concurrency and not (stopped() or self._cancelled):
            claims = self._ready.popleft()
            self._running[self._spawn(self._handle(claims))] = claims
            if await self._releases.wait_if_behind():
                return

    def _abandon_hung(self) -> None:
        """Stop counting hung handlers against the concurrency.

        They cannot be killed, so their claims are not released until they return, unless retry_hung is set.
        """
        now = time.monotonic()
        self._hung = {job for job in self._hung if not job.done()}
        for job, claims in list(self._running.items()):
            claim = claims[0]
            if claim.token in self._handling and _past_grace(claims, now):
                del self._running[job]
                self._hung.add(job)
                log.error(_OVERDUE, claim.key, claim.tenant, claim._stop_reason, len(self._hung), self._hung_limit)
                if self._retry_hung:
                    self._give_up(claim.token)

    def _give_up(self, first_token: str) -> None:
        """Release a hung batch as if its handler had raised. The release is added to _running, so a drain awaits it."""
        claims = self._handling.pop(first_token, None)
        if claims is None:  # the handler has just returned
            return
        release = self._spawn(self._release(claims, LeaseLost("MAX_HOLD")))
        self._running[release] = claims

    async def _poll(self) -> None:
        """Claim jobs, and queue them by batch."""
        request, rpc = self._request, self._leases.rpc
        if not self._failing:  # after a failure, the same request recovers any claims that it made
            request.request_id = rpc.ids.for_retries(LONGEST_RETRY)
            request.max_items = self._size or min(self._concurrency - len(self._running), MAX_BATCH)
        try:
            response, sent = await rpc.call(request, wait=Wait(time.monotonic() + _POLL), retry=False)
            claims = [Claim(claim, response.shedding, sent) for claim in response.claims]
            await self._leases.hold(claims)
        except RpcError as error:
            rejected = self._authenticated and error.code == "UNAUTHENTICATED"  # a node may not have the new token yet
            if not (rejected or error.transient or error.code in ("INTERNAL", "UNKNOWN")):
                raise
            if rejected:  # each time, because a worker with a revoked token does nothing else
                log.error("admit rejected the credential of the worker of pool %s, retrying: %s", request.pool, error)
            elif not self._failing and error.code != "CANCELLED":  # a fork cancels the poll
                log.warning("claiming work of pool %s failed, retrying: %s", request.pool, error)
            self._failing = True
            await rpc.transport.sleep(_POLL if rejected else error.retry_after + 2 * _PAUSE)
            return
        self._failing, self._authenticated = False, True
        batches: dict[int | str, list[Claim]] = {}
        for message, claim in zip(response.claims, claims, strict=True):
            batches.setdefault(message.batch or claim.token, []).append(claim)
        self._ready.extend(batches.values())
        if not claims and time.monotonic() - sent < _POLL / 2:
            await rpc.transport.sleep(_PAUSE)

    async def _recover_claims(self) -> None:
        """Repeat a failed poll to get any claims that it made. Left to expire, they would each use an attempt."""
        self._request.ClearField("max_wait")
        try:
            response, sent = await self._leases.rpc.call(self._request, retry=False)
        except AdmitError as error:
            log.warning("unreceived claims of pool %s are left to expire: %s", self._request.pool, error)
        else:
            self._ready.append([Claim(claim, response.shedding, sent) for claim in response.claims])

    async def _handle(self, claims: list[Claim]) -> None:
        usable = start_batch(claims)
        for claim in set(claims).difference(usable):
            claim.fail(NotStarted())
        error: BaseException | None = None
        self._handling[claims[0].token] = claims
        try:
            if usable:
                await self._invoke(list(usable) if self._size else usable[0], usable)
        except BaseException as failure:
            error = failure
            if isinstance(failure, SystemExit | KeyboardInterrupt):
                raise
            _log_failure(usable, failure)
        finally:
            unreleased = self._handling.pop(claims[0].token, None)
            if unreleased:
                await self._release(unreleased, error)

    async def _release(self, claims: list[Claim], error: BaseException | None) -> None:
        await self._releases.release(claims, error)
        for claim in claims:
            if claim._interrupted() and claim._owner and error is None:
                log.warning("job %r of tenant %r was interrupted: %s", claim.key, claim.tenant, claim._stop_reason)

    async def _drain(self) -> None:
        limit = time.monotonic() + (_HUNG_DRAIN if len(self._hung) >= self._hung_limit else math.inf)
        deadline = min(time.monotonic() + self._drain_timeout, limit)
        await self._release(list(chain(*self._ready)), NotStarted())
        while self._running:
            await self._wait(_PAUSE)
            self._running = {job: claims for job, claims in self._running.items() if not job.done()}
            self._abandon_hung()
            if time.monotonic() >= deadline:
                for claims in self._running.values():
                    for claim in claims:
                        claim._ask_to_stop("DRAINED")
            if time.monotonic() >= limit + _GRACE:
                self._hung.update(self._running)
                self._running = {}

    async def _await_releases(self) -> None:
        """Wait for the client's background releases. If the process exits first, their jobs may run again."""
        deadline = time.monotonic() + _AWAIT_RELEASES
        while self._leases.late.pending():
            if time.monotonic() >= deadline:
                log.warning("the worker of pool %s stops with releases unsent; jobs may run again", self._request.pool)
                return
            await self._leases.rpc.transport.sleep(_PAUSE)
