"""Choosing a node, and leaving one that has failed."""

import threading
import time
from collections.abc import Sequence

from ._transport import BlockingTransport, Sender

# A frozen or cut-off leader is noticed within two of the default election timeouts.
_SLOW_CALL = 0.5
_PROBE_INTERVAL = 1.0
_PROBE_TIMEOUT = 0.7
_TICK = 0.1


class Nodes:
    """Chooses among the configured nodes. Any of them forwards calls to the leader."""

    def __init__(self, addresses: list[str]) -> None:
        self.addresses = addresses
        self.current = addresses[0]

    def prefer(self, leader: str) -> None:
        if leader in self.addresses:
            self.current = leader

    def avoid(self, address: str) -> None:
        if self.current == address:  # concurrent failures rotate only once
            self.current = self.addresses[(self.addresses.index(address) + 1) % len(self.addresses)]


class HealthChecker:
    """Tells a call that is queued from one whose node has failed. It checks a node only while a call to it is slow."""

    def __init__(self, nodes: Nodes, prober: BlockingTransport, senders: Sequence[Sender]) -> None:
        self._nodes, self._prober, self._senders = nodes, prober, senders
        self._lock = threading.Lock()
        self._calls: dict[object, tuple[str, float]] = {}
        self._running = False

    def begin(self, address: str, sent: float) -> object:
        """Watch a call until the result is passed to end."""
        call = object()
        with self._lock:
            self._calls[call] = address, sent
            if not self._running:
                threading.Thread(target=self._watch, name="admit-health", daemon=True).start()
                self._running = True
        return call

    def end(self, call: object) -> None:
        with self._lock:
            del self._calls[call]

    def _watch(self) -> None:
        check_at: dict[str, float] = {}
        while True:
            time.sleep(_TICK)
            with self._lock:
                if not self._calls:
                    self._running = False
                    return
                now = time.monotonic()
                slow = {address for address, sent in self._calls.values() if now - sent >= _SLOW_CALL}
            for address in slow:
                if check_at.get(address, 0) <= now:
                    check_at[address] = time.monotonic() + _PROBE_INTERVAL
                    self._check(address)

    def _check(self, address: str) -> None:
        """Move the calls of a node that is down, if another one is serving."""
        if self._prober.is_serving(address, _PROBE_TIMEOUT) is not False:
            return
        for other in self._nodes.addresses:
            if other != address and self._prober.is_serving(other, _PROBE_TIMEOUT):
                if self._nodes.current == address:
                    self._nodes.current = other
                for sender in self._senders:
                    sender.abandon(address)
                return
