"""What middleware does while admit is unavailable."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from ._errors import AdmitError

_FAILURES_TO_OPEN = 3
_PROBE_INTERVAL = 0.5
_LOG_INTERVAL = 10.0

log = logging.getLogger("admit")


@dataclass
class Stats:
    """Counts the requests that were served (`failed_open`) or rejected (`failed_closed`) without a decision."""

    failed_open: int = 0
    failed_closed: int = 0
    _open_breakers: int = field(default=0, init=False, repr=False)

    @property
    def breaker_open(self) -> bool:
        """Whether requests pass or fail without a call to admit."""
        return self._open_breakers > 0


class Breaker:
    """A circuit breaker whose probes run in the background, so that no request waits for one."""

    def __init__(self, stats: Stats) -> None:
        self.cause: AdmitError | None = None  # set while it is open
        self._stats, self._failures = stats, 0
        self._probing: asyncio.Task[None] | None = None

    def succeeded(self) -> None:
        self._failures = 0

    def failed(self, error: AdmitError, probe: Callable[[], Awaitable[bool]]) -> None:
        """Count a failure. If that opens the breaker, it stays open until `probe` returns true."""
        self._failures += 1
        if self._failures >= _FAILURES_TO_OPEN and not self.cause:
            self.cause = error
            self._stats._open_breakers += 1
            self._probing = asyncio.create_task(self._await_recovery(probe))
            self._probing.add_done_callback(self._close)  # also if its event loop ends

    async def _await_recovery(self, probe: Callable[[], Awaitable[bool]]) -> None:
        opened = time.monotonic()
        await asyncio.sleep(_PROBE_INTERVAL)
        while not await probe():
            await asyncio.sleep(_PROBE_INTERVAL)
        log.info("closed the circuit breaker after %.1f s", time.monotonic() - opened)

    def _close(self, _: object) -> None:
        self.cause, self._failures = None, 0
        self._stats._open_breakers -= 1


class LimitedLog:
    """Logs at most one line in ten seconds. Its last argument is the number of requests since the line before."""

    def __init__(self, level: int, message: str) -> None:
        self._level, self._message = level, message
        self._log_at, self._requests = 0.0, 0

    def add(self, *arguments: object) -> None:
        self._requests += 1
        if (now := time.monotonic()) >= self._log_at:
            log.log(self._level, self._message, *arguments, self._requests)
            self._log_at, self._requests = now + _LOG_INTERVAL, 0
