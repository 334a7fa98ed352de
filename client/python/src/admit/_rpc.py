"""Retries."""

import math
import os
import random
import time
from typing import Any

import grpc

from ._config import Config
from ._errors import RpcError
from ._nodes import HealthChecker, Nodes
from ._status import decode
from ._transport import Sender, Transport

ATTEMPT_TIMEOUT = 3.0
LONGEST_RETRY = 600.0  # the cluster remembers no request ID for longer
_RETRY_MARGIN = 15.0  # for an attempt that is still on its way when the client gives up
_ID_BYTES = 10
_IDS_PER_READ = 128


class Rpc:
    def __init__(
        self, config: Config, nodes: Nodes, transport: Transport, sender: Sender, health: HealthChecker | None
    ) -> None:
        self.retry_for, self.credentials = config.retry_for, config.credentials
        self.nodes, self.transport, self._sender, self._health = nodes, transport, sender, health
        self._random: list[str] = []  # a forked child has its own Rpc

    def new_id(self) -> str:
        """Return a random ID. The time prefix keeps recent IDs together in the cluster's index."""
        try:
            suffix = self._random.pop()
        except IndexError:  # in bulk, because each read is a system call that releases the GIL
            suffix, *self._random = os.urandom(_ID_BYTES * _IDS_PER_READ).hex(" ", _ID_BYTES).split()
        return f"{time.time_ns() // 1_000_000:012x}{suffix}"

    def retry_id(self, wait: float = 0) -> str:
        """Return a request ID that the cluster may forget when its permits or this client's retries have ended."""
        seconds = math.ceil(min(wait + self.retry_for + _RETRY_MARGIN, LONGEST_RETRY))
        return f"admit-retry-{seconds}s-{self.new_id()}"

    async def call(
        self,
        request: Any,
        *,
        wait: float = 0,
        timeout: float = ATTEMPT_TIMEOUT,
        retry: bool = True,
        within: float = math.inf,
    ) -> tuple[Any, float]:
        """Return the response, and the time at which the successful attempt was sent.

        `wait` is the request's max_wait over all attempts. Each attempt may take `timeout` longer,
        and the whole call `within` longer. Retries also end `within` after the first failure.
        """
        wait_until = time.monotonic() + wait
        backoff = 0.05
        give_up: float | None = None
        deadline, reloaded = wait_until + within, False
        while True:
            address, sent = self.nodes.current, time.monotonic()
            remaining = max(wait_until - sent, 0)
            if wait:
                max_wait = request.max_wait  # FromMilliseconds is slower
                max_wait.seconds, max_wait.nanos = divmod(int(remaining * 1000) * 1_000_000, 1_000_000_000)
            limit = min(remaining + timeout, deadline - sent)
            watched = self._health.begin(address, sent) if self._health else None
            try:
                response, trailers = await self._sender.send(address, request, limit)
            except grpc.RpcError as failure:
                error = decode(failure)
            except RpcError as failure:
                error = failure
            else:
                for name, value in trailers or ():
                    if name == "admit-leader":
                        self.nodes.prefer(value)
                return response, sent
            finally:
                if self._health:
                    self._health.end(watched)
            if not reloaded and self.credentials.may_fix(error):
                reloaded = True
                continue
            if not error.transient:
                raise error
            self.nodes.avoid(address)
            delay = error.retry_after + random.uniform(0, backoff)
            now = time.monotonic()
            if give_up is None or now - sent > timeout:  # an attempt that was queued ends a run of failures
                give_up = min(now, wait_until) + min(self.retry_for, within)
            if not retry or now + delay > give_up:
                raise error
            await self.transport.sleep(delay)
            backoff = min(backoff * 2, 1)
