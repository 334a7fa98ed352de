"""Sends a call with retries and failover."""

import math
import random
import time
from collections.abc import Awaitable, Callable
from typing import Any

import grpc

from ._config import Config
from ._errors import RpcError
from ._ids import Ids
from ._nodes import HealthChecker, Nodes
from ._pulse import Pulse
from ._reconnect import Reconnector
from ._status import decode
from ._transport import NoRoom, Sender, Transport
from ._wait import MAX_WAIT, Wait

ATTEMPT_TIMEOUT = 3.0
_NO_ROOM_PAUSE = (1.0, 3.0)  # seconds after NoRoom; a disconnected request keeps its queue position for 5 s


class Rpc:
    def __init__(
        self,
        config: Config,
        nodes: Nodes,
        transport: Transport,
        sender: Sender,
        health: HealthChecker,
        replaced: Callable[[], None],
        pulse: Pulse,
    ) -> None:
        self.pulse = pulse
        self.retry_for, self.credentials = config.retry_for, config.credentials
        self.nodes, self.transport, self._sender, self._health = nodes, transport, sender, health
        self._reconnector = Reconnector(transport, sender, replaced)
        self._failing_since = math.inf  # time of the first transient error since the last success
        self.ids = Ids(config.retry_for)

    def suspect(self, address: str) -> None:
        """Fail over from a node after the caller gave up on a call, even if the call did not yet count as slow."""
        self.nodes.avoid(address)
        self._reconnector.suspect(address)

    async def call(
        self,
        request: Any,
        *,
        wait: Wait | None = None,
        timeout: float = ATTEMPT_TIMEOUT,
        retry: bool = True,
        repeatable: bool = True,
        within: float = math.inf,
        since: float = math.inf,
        collect: Callable[[float], Awaitable[tuple[Any, float] | None]] | None = None,
    ) -> tuple[Any, float]:
        """Return the response, and the time at which the successful attempt was sent.

        Each attempt may take `timeout` longer than its part of `wait`, and the whole call `within` longer than `wait`.
        Retries also end `within` after the first failure.

        A request that is not `repeatable` is retried only if the failed attempt is known to have had no effect.

        `since` is when the request began to queue in the client. Failures of other calls from then on count against its
        retry period.

        If the limit on waiting calls (NoRoom) still blocks an attempt after a pause, `collect` is called, and may
        return the result of an earlier attempt.
        """
        called = time.monotonic()
        wait_until = wait.until if wait and wait.until > called else called
        backoff = 0.05
        give_up: float | None = None
        deadline, reloaded, unsent = wait_until + within, False, 0
        while True:
            await self.nodes.check.verify(request, self.transport.sleep, deadline)
            address, sent = self.nodes.current, time.monotonic()
            limit = wait.prepare(request, sent) + timeout if wait else timeout
            if sent + limit > deadline:
                limit = deadline - sent
            watched = self._health.begin(address, sent, self._reconnector)
            try:
                response, trailers = await self._sender.send(address, request, limit)
            except NoRoom:
                unsent += 1
                looks = unsent > 1 and unsent.bit_count() == 1  # at 2, 4, 8...: one lookup may precede the grant
                if looks and collect and (collected := await collect(wait_until)):
                    return collected
                await self.transport.sleep(min(random.uniform(*_NO_ROOM_PAUSE), wait.call if wait else 0))
                continue
            except grpc.RpcError as failure:
                error = decode(failure)
            except RpcError as failure:
                error = failure
            else:
                for name, value in trailers or ():
                    if name == "admit-leader":
                        self.nodes.prefer(value)
                self._failing_since = math.inf
                self.pulse.responded(request)
                return response, sent
            finally:
                self._health.end(watched)
            unsent = 0
            if not reloaded and self.credentials.may_fix(error):
                reloaded = True
                continue
            if not error.transient:
                self.pulse.refused(request, error)
                raise error
            self.nodes.avoid(address)
            if error.code == "DEADLINE_EXCEEDED":  # a short timeout ends before the call counts as slow
                self._reconnector.suspect(address)
            delay = error.retry_after + random.uniform(0, backoff)
            self.pulse.failed(error, delay)
            now = time.monotonic()
            self._failing_since = min(self._failing_since, now)
            if give_up is None or now - sent > timeout:  # an attempt that waited in the queue restarts the period
                queued = now - sent > timeout and error.code != "DEADLINE_EXCEEDED"
                began = now if queued else min(now, max(since, self._failing_since))
                give_up = min(began, wait_until, called + MAX_WAIT) + min(self.retry_for, within)
            if not retry or not (repeatable or error._had_no_effect) or now + delay > give_up:
                raise error
            await self.transport.sleep(delay)
            backoff = min(backoff * 2, 1)
