"""Retries."""

import math
import os
import random
import time
from typing import Any

import grpc
from google.rpc import error_details_pb2, status_pb2

from ._config import Config
from ._errors import EventsExpired, RpcError
from ._nodes import HealthChecker, Nodes
from ._transport import Transport

ATTEMPT_TIMEOUT = 3.0
LONGEST_RETRY = 600.0  # the cluster remembers no request ID for longer
_RETRY_MARGIN = 15.0  # for an attempt that is still on its way when the client gives up


def new_request_id() -> str:
    """Return a random ID. The time prefix keeps recent IDs together in the cluster's index."""
    return f"{time.time_ns() // 1_000_000:012x}{os.urandom(10).hex()}"


class Rpc:
    def __init__(self, config: Config, nodes: Nodes, transport: Transport, health: HealthChecker | None) -> None:
        self.retry_for, self.credentials = config.retry_for, config.credentials
        self.nodes, self.transport, self._health = nodes, transport, health

    def retry_id(self, wait: float = 0) -> str:
        """Return a request ID that the cluster may forget when its permits or this client's retries have ended."""
        seconds = math.ceil(min(wait + self.retry_for + _RETRY_MARGIN, LONGEST_RETRY))
        return f"admit-retry-{seconds}s-{new_request_id()}"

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
                request.max_wait.FromMilliseconds(int(remaining * 1000))
            try:
                response, trailers = await self._send(address, request, sent, min(remaining + timeout, deadline - sent))
            except RpcError as failure:
                error = failure
            else:
                for name, value in trailers or ():
                    if name == "admit-leader":
                        self.nodes.prefer(value)
                return response, sent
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

    async def _send(self, address: str, request: Any, sent: float, timeout: float) -> tuple[Any, Any]:
        watched = self._health.begin(address, sent) if self._health else None
        try:
            return await self.transport.send(address, request, timeout)
        except grpc.RpcError as failure:
            raise decode(failure) from None
        finally:
            if self._health:
                self._health.end(watched)


def decode(failure: Any) -> RpcError:
    info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
    for name, value in failure.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            for detail in status_pb2.Status.FromString(value).details:
                if not detail.Unpack(info):
                    detail.Unpack(retry)
    if info.reason == "EVENTS_EXPIRED":
        expired = EventsExpired(failure.code().name, info.reason, failure.details())
        expired.offset, expired.first_offset = int(info.metadata["offset"]), int(info.metadata["first_offset"])
        return expired
    return RpcError(failure.code().name, info.reason, failure.details(), retry.retry_delay.ToNanoseconds() / 1e9)
