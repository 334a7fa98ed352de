"""Retries releases that failed because admit was unavailable, or rejected the credential."""

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from itertools import islice
from typing import NamedTuple

from ._batch_release import release_together
from ._errors import AdmitError, RpcError
from ._late_costs import warn_if_forgotten
from ._renewer import MAX_BATCH
from ._rpc import Rpc
from .v1.admission_service_pb2 import ReleaseRequest, ReleaseResponse
from .v1.permit_pb2 import LEASE_RESULT_ALREADY_RELEASED, LEASE_RESULT_RELEASED

MAX_RELEASES = 10_000  # further permits are left to expire
_KEEP_FOR = 3600.0
_PAUSE = 1.0

OnReleased = Callable[[], None] | None  # runs in the retry thread, and must not raise

log = logging.getLogger("admit")


class _Release(NamedTuple):
    request: ReleaseRequest
    on_released: OnReleased
    give_up_at: float


class LateReleases:
    """Retries failed releases in a daemon thread, so that their slots are freed and their actual costs are charged.

    Releases are sent in batches. Sending one at a time, a slow process would not finish before the permits expire.
    """

    def __init__(self, blocking: Rpc) -> None:
        self._rpc = blocking
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._queue: deque[_Release] = deque()
        self._running: Callable[[], bool] = lambda: False

    def add(
        self, requests: Iterable[ReleaseRequest], on_released: OnReleased = None, keep_for: float = _KEEP_FOR
    ) -> None:
        with self._lock:
            for request in requests:
                if len(self._queue) < MAX_RELEASES:
                    self._queue.append(_Release(request, on_released, time.monotonic() + keep_for))
            if not self._running():
                self._running = self._rpc.transport.spawn(self._run)

    def pending(self) -> bool:
        return bool(self._queue) and not self._closed.is_set()

    def close(self) -> None:
        self._closed.set()

    async def _run(self) -> None:
        pause = _PAUSE
        while not self._closed.wait(pause):
            with self._lock:
                batch = list(islice(self._queue, MAX_BATCH))
            unsent = await self._send([release for release in batch if time.monotonic() <= release.give_up_at])
            pause = _PAUSE if unsent else 0
            with self._lock:
                for _ in batch:
                    self._queue.popleft()
                self._queue.extend(unsent)  # one that keeps failing must not block the others
                if not self._queue:
                    self._running = lambda: False
                    return

    async def _send(self, batch: list[_Release]) -> list[_Release]:
        """Return the releases that should be repeated."""
        try:
            responses = await release_together(self._rpc, [release.request for release in batch], retry=False)
        except AdmitError:
            return batch
        return [each for each, response in zip(batch, responses, strict=True) if not await self._settle(each, response)]

    async def _settle(self, release: _Release, batched: ReleaseResponse | None) -> bool:
        """Send a release alone if its batch had no response for it. Return false if it should be repeated."""
        try:
            response = batched or (await self._rpc.call(release.request, retry=False))[0]
        except AdmitError as error:
            if self._closed.is_set() or (isinstance(error, RpcError) and error._may_pass):
                return False
            log.warning("releasing a permit after an outage failed: %s", error)
        else:
            warn_if_forgotten(release.request, response)
            if release.on_released and response.result in (LEASE_RESULT_RELEASED, LEASE_RESULT_ALREADY_RELEASED):
                release.on_released()
        return True
