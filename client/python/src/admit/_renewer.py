"""Background lease renewal. It uses threads, so a busy event loop does not delay it."""

import logging
import math
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from operator import methodcaller

from ._errors import AdmitError, RpcError
from ._permit import Permit
from ._rpc import ATTEMPT_TIMEOUT, Rpc
from ._transport import run_blocking
from .v1.admission_service_pb2 import RenewRequest

MAX_BATCH = 1000
_TICK = 0.025  # seconds between scans; well below the 150 ms that the shortest TTL (1 s) leaves for work to stop

log = logging.getLogger("admit")


class Renewer:
    """Renews the permits that it holds, and stops their work when they are lost.

    `add` and `remove` share no lock. Python hands a lock to a waiter that must then wait for the GIL, so hundreds of
    threads on little CPU form a queue that never empties, and a renewal would wait in it for longer than a TTL.
    """

    def __init__(self, rpc: Rpc) -> None:
        self._rpc = rpc
        self._held: set[Permit] = set()  # any thread changes it, with single atomic operations
        self._running = threading.Lock()  # held by the watcher thread; never waited for
        self._lock = threading.Lock()  # held while permits are updated
        self._updating: Permit | None = None

    def add(self, permits: Iterable[Permit]) -> None:
        self._held.update([p for p in permits if p._live])
        if self._held and not self._running.locked():
            threading.Thread(target=self._watch, name="admit-leases", daemon=True).start()

    def remove(self, permits: Sequence[Permit]) -> None:
        """Stop renewing permits. Once this returns, the renewer does not change them."""
        self._held.difference_update(permits)
        if self._updating in permits:
            with self._lock:
                pass

    def close(self) -> None:
        held = list(self._held)
        self.remove(held)
        for permit in held:
            permit._lose("CLOSED")

    def _update(self, permits: Iterable[Permit], change: Callable[[Permit], None]) -> None:
        """Apply `change` to those of `permits` that are still held."""
        with self._lock:
            for permit in permits:
                self._updating = permit  # before the check, so that either `remove` waits or the check fails
                if permit in self._held:
                    change(permit)
            self._updating = None

    def _watch(self) -> None:
        if not self._running.acquire(blocking=False):  # not in add, where a signal could leave it locked
            return
        disconnects = self._rpc.transport.disconnects
        while True:
            time.sleep(_TICK)
            if not self._held:
                self._running.release()
                if not self._held or not self._running.acquire(blocking=False):  # a permit may have just been added
                    return
            now, held = time.monotonic(), list(self._held)
            # After a reconnect, renew at once to show a sidecar that we are alive.
            if disconnects != self._rpc.transport.disconnects:
                disconnects = self._rpc.transport.disconnects
                for permit in held:
                    permit._renew_at = now
            self._update(held, methodcaller("_check_clock", now))
            due = [p for p in held if p._renew_at <= now and not p._loss_reason][:MAX_BATCH]
            for permit in due:
                permit._renew_at = math.inf
            if due:  # in another thread, so that a slow call cannot hide an expiry
                threading.Thread(target=self._renew, args=(due,), name="admit-renew", daemon=True).start()

    def _renew(self, permits: list[Permit]) -> None:
        ttl = min(p._ttl for p in permits)
        request = RenewRequest(tokens=[p.token for p in permits], until_released=True)
        timeout = min(ttl / 4, ATTEMPT_TIMEOUT)  # leaves time to try another node
        try:
            response, sent = run_blocking(self._rpc.call(request, timeout=timeout, retry=False))
        except AdmitError as error:
            log.debug("renewing %d permits failed: %s", len(permits), error)
            denied = isinstance(error, RpcError) and error.code == "PERMISSION_DENIED"
            if denied and len(permits) > 1:  # split, so that one unauthorized permit does not fail the other renewals
                self._renew(permits[: len(permits) // 2])
                self._renew(permits[len(permits) // 2 :])
                return
            for permit in permits:
                permit._renew_at = time.monotonic() + (ttl / 3 if denied else min(ttl / 40, 1))
            return
        results = dict(zip(permits, response.results, strict=True))
        self._update(permits, lambda permit: permit._renewed(results[permit], sent))
