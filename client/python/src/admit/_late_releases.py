"""Releases that admit was unavailable for."""

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable

from ._errors import AdmitError, RpcError
from ._late_costs import warn_if_forgotten
from ._rpc import Rpc
from .v1.admission_service_pb2 import ReleaseRequest
from .v1.permit_pb2 import LEASE_RESULT_ALREADY_RELEASED, LEASE_RESULT_RELEASED

MAX_RELEASES = 10_000  # further permits are left to expire
_KEEP_FOR = 3600.0
_PAUSE = 1.0

OnReleased = Callable[[], None] | None  # runs in the thread, and must not raise

log = logging.getLogger("admit")


class LateReleases:
    """Repeats them one at a time in a daemon thread, so that their slots are freed and their actual costs count."""

    def __init__(self, blocking: Rpc) -> None:
        self._rpc = blocking
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._queue: deque[tuple[float, ReleaseRequest, OnReleased]] = deque()
        self._running: Callable[[], bool] = lambda: False

    def add(self, requests: Iterable[ReleaseRequest], on_released: OnReleased = None) -> None:
        with self._lock:
            for request in requests:
                if len(self._queue) < MAX_RELEASES:
                    self._queue.append((time.monotonic() + _KEEP_FOR, request, on_released))
            if not self._running():
                self._running = self._rpc.transport.spawn(self._run)

    def pending(self) -> bool:
        return bool(self._queue) and not self._closed.is_set()

    def close(self) -> None:
        self._closed.set()

    async def _run(self) -> None:
        ended = False
        while not self._closed.wait(0 if ended else _PAUSE):
            give_up_at, request, on_released = self._queue[0]
            ended = time.monotonic() > give_up_at or await self._send(request, on_released)
            with self._lock:
                if ended:
                    self._queue.popleft()
                else:
                    self._queue.rotate(-1)  # one that keeps failing must not block the others
                if not self._queue:
                    self._running = lambda: False
                    return

    async def _send(self, request: ReleaseRequest, on_released: OnReleased) -> bool:
        """Return false if the release should be repeated."""
        try:
            response, _ = await self._rpc.call(request, retry=False)
        except AdmitError as error:
            if self._closed.is_set() or (isinstance(error, RpcError) and error.transient):
                return False
            log.warning("releasing a permit after an outage failed: %s", error)
        else:
            warn_if_forgotten(request, response)
            if on_released and response.result in (LEASE_RESULT_RELEASED, LEASE_RESULT_ALREADY_RELEASED):
                on_released()
        return True
