"""Admits HTTP requests, for the ASGI middleware and the FastAPI dependency."""

import asyncio
import logging
import math
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from http import HTTPStatus
from typing import Any

from ._async_client import AsyncClient
from ._cancel import CancelWhenLost
from ._errors import AdmitError, RpcError, ShedError
from ._limits import denial_headers, grant_headers
from ._options import Duration, PermitOptions, TakeOptions, check_type, parse, seconds
from ._outage import Breaker, LimitedLog, Stats
from ._permit import Permit
from ._rpc import ATTEMPT_TIMEOUT

Headers = list[tuple[bytes, bytes]]

_FAIL_OPEN_TIMEOUT = 0.25
_MAX_TEXT = 1024  # more than admit accepts in any field
# The rule and not the name, which may be an API key.
_TENANT_RULE = ": the tenant must be 1 to 128 bytes of letters, digits and . _ : / - @ + | ="
_SURROGATE = re.compile("[\ud800-\udfff]")

log = logging.getLogger("admit")


class Rejected(Exception):
    """The response to a request that is not served."""

    def __init__(self, status: HTTPStatus, headers: Headers, detail: str = "") -> None:
        self.status, self.headers, self.text = status, headers, status.phrase + detail


class Gate:
    """Decides the requests of one pool, and keeps its circuit breaker."""

    def __init__(
        self,
        client: AsyncClient,
        pool: str,
        rate_only: bool,
        fail_open: bool,
        rate_limit_headers: bool,
        timeout: Duration | None,
        stats: Stats | None,
        options: PermitOptions,
    ) -> None:
        check_type("client", client, AsyncClient)
        check_type("rate_only", rate_only, bool)
        check_type("fail_open", fail_open, bool)
        check_type("rate_limit_headers", rate_limit_headers, bool)
        check_type("stats", stats, Stats, type(None))
        default_timeout = _FAIL_OPEN_TIMEOUT if fail_open else math.inf
        self._timeout = default_timeout if timeout is None else seconds("timeout", timeout)
        if not self._timeout:
            raise ValueError(f"timeout must be more than 0 seconds, got {timeout!r}")
        self._schema = TakeOptions if rate_only else PermitOptions
        self._options = parse(self._schema, {"wait": 0, **options})
        check_type("pool", pool, str)
        self._client, self._pool, self._headers = client, pool, rate_limit_headers
        self._rate_only, self._fail_open = rate_only, fail_open
        self.stats = stats or Stats()
        self._breaker = Breaker(self.stats)
        self._outage_log = LimitedLog(logging.ERROR, "admitting a request failed: %s; %s %d without a decision")
        self._invalid_log = LimitedLog(logging.WARNING, "a request is invalid: %.300s; rejected %d")
        self._releases: set[asyncio.Task[None]] = set()

    async def admit(self, tenant: str, options: PermitOptions) -> Permit | None:
        """Return a permit, or None to fail open. Raises Rejected."""
        outcome = await self._acquire(tenant, {**self._options, **options})
        if isinstance(outcome, Permit):
            return outcome
        status, detail = _status(outcome), ""
        if status == HTTPStatus.SERVICE_UNAVAILABLE:
            self._outage_log.add(outcome, "served" if self._fail_open else "rejected")
            if self._fail_open:
                self.stats.failed_open += 1
                return None
            self.stats.failed_closed += 1
        elif status == HTTPStatus.BAD_REQUEST:
            self._invalid_log.add(outcome)
            if (isinstance(outcome, RpcError) and "tenant" in outcome._fields) or not _can_send({"tenant": tenant}):
                detail = _TENANT_RULE
        elif status == HTTPStatus.INTERNAL_SERVER_ERROR:
            log.error("admitting a request failed: %s", outcome)
        raise Rejected(status, self._denial_headers(outcome) if isinstance(outcome, ShedError) else [], detail)

    def headers(self, permit: Permit) -> Headers:
        return grant_headers(permit.limits) if self._headers else []

    @asynccontextmanager
    async def hold(self, permit: Permit) -> AsyncIterator[None]:
        """Release the permit after the block. If it is lost earlier, cancel the block and raise LeaseLost."""
        if self._rate_only:
            yield
            return
        error = None
        try:
            # When failing open, a permit that expires in an outage does not end its request.
            with CancelWhenLost([permit], partial(self._responds, permit.tenant) if self._fail_open else None):
                yield
        except BaseException as failure:
            error = failure
            raise
        finally:
            release = asyncio.create_task(self._release(permit, error))
            self._releases.add(release)
            release.add_done_callback(self._releases.discard)
            if not permit.lost.is_set():  # otherwise admit may be down, and the caller is waiting for its 503
                await asyncio.wait([release], timeout=self._timeout if self._timeout < math.inf else None)

    async def _acquire(self, tenant: str, options: dict[str, Any]) -> Permit | AdmitError:
        if self._headers:
            options["report_limits"] = True
        fields = parse(self._schema, options, pool=self._pool, tenant=tenant)
        if not _can_send(fields):
            return RpcError(
                "INVALID_ARGUMENT", "INVALID_FIELD", "the tenant or one of the keys is too long, or not text"
            )
        if self._breaker.cause:
            return self._breaker.cause
        try:
            permit = await self._client._connection.aio.acquire(fields, rate_only=self._rate_only, within=self._timeout)
        except AdmitError as error:
            if isinstance(error, ShedError):
                self._breaker.succeeded()
            elif _status(error) == HTTPStatus.SERVICE_UNAVAILABLE:
                self._breaker.failed(error, partial(self._responds, tenant))
            return error
        self._breaker.succeeded()
        return permit

    async def _responds(self, tenant: str) -> bool:
        return await self._client._connection.aio.responds(self._pool, tenant, min(self._timeout, ATTEMPT_TIMEOUT))

    async def _release(self, permit: Permit, error: BaseException | None) -> None:
        try:
            await self._client._connection.aio.release([permit], error)
        except AdmitError as failure:  # it must not fail finished work; the permit expires
            if permit._lost_reason != "CLOSED":
                log.warning("releasing a permit of pool %s failed: %s", permit.pool, failure)

    def _denial_headers(self, shed: ShedError) -> Headers:
        headers = denial_headers(shed.limits) if self._headers else []
        if shed.retry_after is not None:
            headers.append((b"retry-after", b"%d" % max(math.ceil(shed.retry_after), 1)))
        return headers


def _can_send(fields: dict[str, Any]) -> bool:
    """Whether a request is worth sending. A huge one could time out, and so fail open."""
    texts = [value for value in (*fields.values(), *fields.get("keys", {}).values()) if isinstance(value, str)]
    return all(len(text) <= _MAX_TEXT and not _SURROGATE.search(text) for text in texts)


def _status(error: AdmitError) -> HTTPStatus:
    match error:
        case ShedError():
            return HTTPStatus.TOO_MANY_REQUESTS
        case RpcError(transient=True):
            return HTTPStatus.SERVICE_UNAVAILABLE
        case RpcError(reason="UNKNOWN_TENANT"):
            return HTTPStatus.FORBIDDEN
        case RpcError(reason="INVALID_FIELD") if "tenant" in error.message or "keys" in error.message:
            return HTTPStatus.BAD_REQUEST
    return HTTPStatus.INTERNAL_SERVER_ERROR


def lost(permit: Permit, cause: Exception) -> Rejected:
    log.warning("a request of pool %s was cancelled: %s", permit.pool, cause)
    return Rejected(HTTPStatus.SERVICE_UNAVAILABLE, [])
