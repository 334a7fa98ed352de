"""ASGI middleware that admits HTTP requests, for FastAPI, Starlette, Django and others."""

import logging
import math
from collections.abc import Awaitable, Callable, MutableMapping
from http import HTTPStatus
from typing import Any, Unpack

from ._async_client import AsyncClient
from ._errors import AdmitError, RpcError, ShedError
from ._limits import denial_headers, grant_headers
from ._options import PermitOptions, TakeOptions, check_type, parse
from ._permit import Permit

Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]
Send = Callable[[MutableMapping[str, Any]], Awaitable[None]]

log = logging.getLogger("admit")


class AdmitMiddleware:
    """Holds a permit during each request, or responds with 429 and Retry-After.

    `tenant` returns the request's tenant, or None to exempt it. `request_options` returns options that
    depend on the request, such as `keys`. With `rate_only`, a request takes tokens but no slot. With
    `fail_open`, requests are served while admit is unreachable. `rate_limit_headers` adds RateLimit-* to responses.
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
        **options: Unpack[PermitOptions],
    ) -> None:
        check_type("client", client, AsyncClient)
        check_type("rate_only", rate_only, bool)
        check_type("fail_open", fail_open, bool)
        check_type("rate_limit_headers", rate_limit_headers, bool)
        if not (request_options is None or callable(request_options)):
            raise TypeError(f"request_options must be a function of the ASGI scope, got {request_options!r}")
        if not callable(tenant):
            raise TypeError(f"tenant must be a function of the ASGI scope, got {tenant!r}")
        self._fields = parse(TakeOptions if rate_only else PermitOptions, {"wait": 0, **options}, pool=pool)
        self._app, self._client, self._tenant = app, client, tenant
        self._request_options, self._headers = request_options, rate_limit_headers
        self._rate_only, self._fail_open = rate_only, fail_open

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        tenant = self._tenant(scope) if scope["type"] == "http" else None
        if tenant is None:
            await self._app(scope, receive, send)
            return
        fields = {**self._fields, **(self._request_options(scope) if self._request_options else {})}
        if self._headers:
            fields["report_limits"] = True
        permit = None
        try:
            if self._rate_only:
                permit = await self._client.take(tenant=tenant, **fields)
                await self._serve(permit, scope, receive, send)
            else:
                async with self._client.permit(tenant=tenant, **fields) as permit:
                    await self._serve(permit, scope, receive, send)
        except AdmitError as error:
            if permit is not None:  # the application may already have responded
                raise
            status = _status(error)
            if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                log.error("admitting a request failed: %s", error)
            if status == HTTPStatus.SERVICE_UNAVAILABLE and self._fail_open:
                await self._app(scope, receive, send)
            else:
                await _reject(send, status, self._denial_headers(error) if isinstance(error, ShedError) else [])

    async def _serve(self, permit: Permit, scope: Scope, receive: Receive, send: Send) -> None:
        added = grant_headers(permit.limits) if self._headers else []

        async def send_with_headers(message: MutableMapping[str, Any]) -> None:
            if message["type"] == "http.response.start":
                own = list(message.get("headers", ()))
                keep = any(name.lower() == b"ratelimit-limit" for name, _ in own)
                message = {**message, "headers": own if keep else own + added}
            await send(message)

        await self._app({**scope, "admit.permit": permit}, receive, send_with_headers if added else send)

    def _denial_headers(self, shed: ShedError) -> list[tuple[bytes, bytes]]:
        headers = denial_headers(shed.limits) if self._headers else []
        if shed.retry_after is not None:
            headers.append((b"retry-after", b"%d" % max(math.ceil(shed.retry_after), 1)))
        return headers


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


async def _reject(send: Send, status: HTTPStatus, extra: list[tuple[bytes, bytes]]) -> None:
    body = f"{status.phrase}\n".encode()
    headers = [(b"content-type", b"text/plain; charset=utf-8"), (b"content-length", b"%d" % len(body)), *extra]
    await send({"type": "http.response.start", "status": status.value, "headers": headers})
    await send({"type": "http.response.body", "body": body})
