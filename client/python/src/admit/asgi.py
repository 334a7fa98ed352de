"""ASGI middleware that admits HTTP requests, for FastAPI, Starlette, Django and others."""

import asyncio
import logging
import math
import re
from collections.abc import Awaitable, Callable, MutableMapping
from functools import partial
from http import HTTPStatus
from typing import Any, Unpack

from ._async_client import AsyncClient
from ._cancel import CancelWhenLost
from ._errors import AdmitError, LeaseLost, RpcError, ShedError
from ._limits import denial_headers, grant_headers
from ._options import Duration, PermitOptions, TakeOptions, check_type, parse, seconds
from ._outage import Breaker, LimitedLog
from ._outage import Stats as Stats
from ._permit import Permit
from ._rpc import ATTEMPT_TIMEOUT

Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]
Send = Callable[[MutableMapping[str, Any]], Awaitable[None]]

_FAIL_OPEN_TIMEOUT = 0.25
_MAX_TEXT = 1024  # more than admit accepts in any field
# The rule and not the name, which may be an API key.
_TENANT_RULE = ": the tenant must be 1 to 128 bytes of letters, digits and . _ : / - @ + | ="
_SURROGATE = re.compile("[\ud800-\udfff]")

log = logging.getLogger("admit")


class AdmitMiddleware:
    """Holds a permit during each request, or responds with 429 and Retry-After.

    `tenant` returns the request's tenant, or None to exempt it. `request_options` returns options that
    depend on the request, such as `keys`. With `rate_only`, a request takes tokens but no slot.
    `rate_limit_headers` adds the RateLimit headers to responses.

    With `fail_open`, requests are served while admit is unavailable. `timeout` bounds the time that a decision may
    take beyond `wait`: 0.25 s with `fail_open`, otherwise the client's retries. After three requests in a row
    without one, requests pass or fail at once until a background probe gets a response. `stats` counts them.
    """

    def __init__(
        self,
        app: Callable[[Scope, Receive, Send], Awaitable[None]],
        *,
        client: AsyncClient,
        pool: str,
        tenant: Callable[[Scope], str | None],
        request_options: Callable[[Scope], PermitOptions] | None = None,
        rate_only: bool = False,
        fail_open: bool = False,
        rate_limit_headers: bool = True,
        timeout: Duration | None = None,
        stats: Stats | None = None,
        **options: Unpack[PermitOptions],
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
        if not (request_options is None or callable(request_options)):
            raise TypeError(f"request_options must be a function of the ASGI scope, got {request_options!r}")
        if not callable(tenant):
            raise TypeError(f"tenant must be a function of the ASGI scope, got {tenant!r}")
        self._schema = TakeOptions if rate_only else PermitOptions
        self._options = parse(self._schema, {"wait": 0, **options})
        check_type("pool", pool, str)
        self._app, self._client, self._pool, self._tenant = app, client, pool, tenant
        self._request_options, self._headers = request_options, rate_limit_headers
        self._rate_only, self._fail_open = rate_only, fail_open
        self.stats = stats or Stats()
        self._breaker = Breaker(self.stats)
        self._outage_log = LimitedLog(logging.ERROR, "admitting a request failed: %s; %s %d without a decision")
        self._invalid_log = LimitedLog(logging.WARNING, "a request is invalid: %.300s; rejected %d")
        self._releases: set[asyncio.Task[None]] = set()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        tenant = self._tenant(scope) if scope["type"] == "http" else None
        if tenant is None:
            await self._app(scope, receive, send)
            return
        outcome = await self._acquire(tenant, scope)
        if isinstance(outcome, Permit):
            await (self._serve if self._rate_only else self._serve_and_release)(outcome, scope, receive, send)
            return
        status, detail = _status(outcome), ""
        if status == HTTPStatus.SERVICE_UNAVAILABLE:
            self._outage_log.add(outcome, "served" if self._fail_open else "rejected")
            if self._fail_open:
                self.stats.failed_open += 1
                await self._app(scope, receive, send)
                return
            self.stats.failed_closed += 1
        elif status == HTTPStatus.BAD_REQUEST:
            self._invalid_log.add(outcome)
            if (isinstance(outcome, RpcError) and "tenant" in outcome._fields) or not _can_send({"tenant": tenant}):
                detail = _TENANT_RULE
        elif status == HTTPStatus.INTERNAL_SERVER_ERROR:
            log.error("admitting a request failed: %s", outcome)
        await _reject(send, status, self._denial_headers(outcome) if isinstance(outcome, ShedError) else [], detail)

    async def _acquire(self, tenant: str, scope: Scope) -> Permit | AdmitError:
        options = {**self._options, **(self._request_options(scope) if self._request_options else {})}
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

    async def _serve_and_release(self, permit: Permit, scope: Scope, receive: Receive, send: Send) -> None:
        error, responding = None, False

        async def send_noted(message: MutableMapping[str, Any]) -> None:
            nonlocal responding
            responding = True
            await send(message)

        try:
            # When failing open, a permit that expires in an outage does not end its request.
            with CancelWhenLost([permit], partial(self._responds, permit.tenant) if self._fail_open else None):
                await self._serve(permit, scope, receive, send_noted)
        except BaseException as failure:
            error = failure
            if responding or not (isinstance(failure, LeaseLost) and permit.lost.is_set()):
                raise
            log.warning("a request of pool %s was cancelled: %s", permit.pool, failure)
            await _reject(send, HTTPStatus.SERVICE_UNAVAILABLE, [])
        finally:
            release = asyncio.create_task(self._release(permit, error))
            self._releases.add(release)
            release.add_done_callback(self._releases.discard)
            await asyncio.wait([release], timeout=self._timeout if self._timeout < math.inf else None)

    async def _release(self, permit: Permit, error: BaseException | None) -> None:
        try:
            await self._client._connection.aio.release([permit], error)
        except AdmitError as failure:  # it must not fail finished work; the permit expires
            if permit._lost_reason != "CLOSED":
                log.warning("releasing a permit of pool %s failed: %s", permit.pool, failure)

    async def _serve(self, permit: Permit, scope: Scope, receive: Receive, send: Send) -> None:
        added = grant_headers(permit.limits) if self._headers else []

        async def send_with_headers(message: MutableMapping[str, Any]) -> None:
            if message["type"] == "http.response.start":
                own = list(message.get("headers", ()))
                keep = any(name.lower() in (b"ratelimit-limit", b"ratelimit") for name, _ in own)
                message = {**message, "headers": own if keep else own + added}
            await send(message)

        await self._app({**scope, "admit.permit": permit}, receive, send_with_headers if added else send)

    def _denial_headers(self, shed: ShedError) -> list[tuple[bytes, bytes]]:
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


async def _reject(send: Send, status: HTTPStatus, extra: list[tuple[bytes, bytes]], detail: str = "") -> None:
    body = f"{status.phrase}{detail}\n".encode()
    headers = [(b"content-type", b"text/plain; charset=utf-8"), (b"content-length", b"%d" % len(body)), *extra]
    await send({"type": "http.response.start", "status": status.value, "headers": headers})
    await send({"type": "http.response.body", "body": body})
