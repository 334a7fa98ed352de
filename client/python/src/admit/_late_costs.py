"""Costs that are set after their permit's release."""

import atexit
import logging
import os
import threading
import time
from collections.abc import Callable
from itertools import islice

from ._batch_release import release_together
from ._errors import AdmitError, RpcError
from ._limited_log import LimitedLog
from ._permit import Permit
from ._renewer import MAX_BATCH
from ._rpc import Rpc
from .v1.admission_service_pb2 import ReleaseRequest, ReleaseResponse
from .v1.permit_pb2 import LEASE_RESULT_ALREADY_RELEASED, LEASE_RESULT_LEASE_LOST, OUTCOME_NOT_STARTED

FLUSH_WITHIN = 3.0  # seconds that unsent costs may delay closing the client
_MAX_PERMITS = 10_000
_PAUSE = 0.5
_ADVICE = "raise the pool's limits.ended_permits, or give rate-only middleware settle=True"

log = logging.getLogger("admit")
_lost_refunds = LimitedLog(
    logging.WARNING, f"a request was not refunded: the cluster has forgotten the permit; {_ADVICE}; lost %d"
)
_lost_costs = LimitedLog(
    logging.WARNING,
    "a permit's actual cost was not charged: the cluster has forgotten the permit; "
    f"set the cost before the permit ends, {_ADVICE}; lost %d",
)


class LateCosts:
    """Resends a permit's release to amend its costs.

    A single thread sends, so an old cost never overwrites a new one.
    """

    def __init__(self, blocking: Rpc) -> None:
        self._rpc, self._pid = blocking, os.getpid()
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._changes: dict[Permit, int] = {}  # counts each permit's changes, to detect one made during a call
        self._running: Callable[[], bool] = lambda: False
        self._warned_spent: set[str] = set()  # pools

    def warn_spent(self, pool: str) -> None:
        if pool not in self._warned_spent:
            self._warned_spent.add(pool)
            _warn(f"a rate-only grant of pool {pool} has no release; give the middleware settle=True")

    def add(self, permit: Permit) -> None:
        with self._lock:
            if self._closed.is_set():
                _warn("the client is closed; close it after the last cost is set")
            elif len(self._changes) >= _MAX_PERMITS and permit not in self._changes:
                _warn(f"{_MAX_PERMITS} others are waiting for admit")
            else:
                self._changes[permit] = self._changes.get(permit, 0) + 1
                if not self._running():
                    atexit.register(self._at_exit)
                    self._running = self._rpc.transport.spawn(self._run)

    def pending(self) -> bool:
        return bool(self._changes) and not self._closed.is_set()

    def flush(self) -> None:
        deadline = time.monotonic() + FLUSH_WITHIN
        while self.pending() and time.monotonic() < deadline:
            time.sleep(0.01)

    def close(self) -> None:
        if self.pending():
            _warn(f"the client closed with {len(self._changes)} unsent")
        self._closed.set()

    def _at_exit(self) -> None:
        if os.getpid() == self._pid:
            self.flush()
            self.close()

    async def _run(self) -> None:
        while True:
            with self._lock:
                if not self.pending():
                    atexit.unregister(self._at_exit)
                    self._running = lambda: False
                    return
                batch = dict(islice(self._changes.items(), MAX_BATCH))
            try:
                await self._send(list(batch))
            except AdmitError:
                self._closed.wait(_PAUSE)
                continue
            with self._lock:
                for permit, changes in batch.items():
                    if self._changes[permit] == changes:
                        del self._changes[permit]

    async def _send(self, permits: list[Permit]) -> None:
        """Send the permits' latest costs, and raise if they should be retried.

        A release that fails in the batch is resent alone, so that it cannot fail the others.
        """
        requests = [permit._release_request(amend=True) for permit in permits]
        responses = await release_together(self._rpc, requests, retry=False)
        for permit, request, batched in zip(permits, requests, responses, strict=True):
            try:
                response = batched or (await self._rpc.call(request, retry=False))[0]
            except RpcError as error:
                if error.transient:
                    raise
                _warn(error)
                continue
            warn_if_forgotten(request, response)
            if response.bucket_ignored:
                warn_ignored(permit, request)


def warn_if_forgotten(request: ReleaseRequest, response: ReleaseResponse) -> None:
    result = response.result
    late = result == LEASE_RESULT_LEASE_LOST or (result == LEASE_RESULT_ALREADY_RELEASED and request.amend)
    if not late or response.settled_late:
        return
    if request.HasField("actual_cost") or request.actual_costs or request.unbilled:
        _lost_costs.add()
    # A response without `shedding` means that the cluster has forgotten the permit, so nothing was refunded.
    elif request.outcome == OUTCOME_NOT_STARTED and not response.HasField("shedding"):
        _lost_refunds.add()


def warn_ignored(permit: Permit, request: ReleaseRequest) -> None:
    names = sorted({request.bucket, *request.actual_costs, *request.observed} - {""})
    log.warning("a release in pool %s cannot affect one of %s; correct or omit that name", permit.pool, names)


def _warn(cause: object) -> None:
    log.warning("a permit's actual cost was not charged: %s", cause)
