"""ASGI middleware that admits HTTP requests, for FastAPI, Starlette, Django and others."""

import logging
import math
from collections.abc import Awaitable, Callable, MutableMapping
from http import HTTPStatus
from typing import Any, Unpack

from ._async_client import AsyncClient
from ._errors import AdmitError, RpcError, ShedError
from ._options import PermitOptions, TakeOptions, check_type, parse

Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]
Send = Callable[[MutableMapping[str, Any]], Awaitable[None]]

log = logging.getLogger("admit")


class AdmitMiddleware:
    """Holds a permit during each request, or responds with 429 and Retry-After.

    `tenant` returns the request's tenant, or None to exempt it. With `rate_only`, a request takes
    tokens but no slot. With `fail_open`, requests are served while admit is unreachable.
    """

    def __init__(
        self,
        app: Callable[[Scope, Receive, Send], Awaitable[None]],
        *,
        client: AsyncClient,
        pool: str,
        tenant: Callable[[Scope], str | None],
        rate_only: bool = False,
        fail_open: bool = False,
        **options: Unpack[PermitOptions],
    ) -> None:
        check_type("client", client, AsyncClient)
        check_type("rate_only", rate_only, bool)
        check_type("fail_open", fail_open, bool)
        if not callable(tenant):
            raise TypeError(f"tenant must be a function of the ASGI scope, got {tenant!r}")
        self._fields = parse(TakeOptions if rate_only else PermitOptions, {"wait": 0, **options}, pool=pool)
        self._app, self._client, self._tenant = app, client, tenant
        self._rate_only, self._fail_open = rate_only, fail_open

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        tenant = self._tenant(scope) if scope["type"] == "http" else None
        if tenant is None:
            await self._app(scope, receive, send)
            return
        permit = None
        try:
            if self._rate_only:
                permit = await self._client.take(tenant=tenant, **self._fields)
                await self._app({**scope, "admit.permit": permit}, receive, send)
            else:
                async with self._client.permit(tenant=tenant, **self._fields) as permit:
                    await self._app({**scope, "admit.permit": permit}, receive, send)
        except AdmitError as error:
            if permit is not None:  # the application may already have responded
                raise
            status = _status(error)
            if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
                log.error("admitting a request failed: %s", error)
            if status == HTTPStatus.SERVICE_UNAVAILABLE and self._fail_open:
                await self._app(scope, receive, send)
            else:
                await _reject(send, status, error.retry_after if isinstance(error, ShedError) else None)


def _status(error: AdmitError) -> HTTPStatus:
    match error:
        case ShedError():
            return HTTPStatus.TOO_MANY_REQUESTS
        case RpcError(transient=True):
            return HTTPStatus.SERVICE_UNAVAILABLE
        case RpcError(reason="UNKNOWN_TENANT"):
            return HTTPStatus.FORBIDDEN
        case RpcError(reason="INVALID_FIELD") if "tenant" in error.message:
            return HTTPStatus.BAD_REQUEST
    return HTTPStatus.INTERNAL_SERVER_ERROR


async def _reject(send: Send, status: HTTPStatus, retry_after: float | None) -> None:
    body = f"{status.phrase}\n".encode()
    headers = [(b"content-type", b"text/plain; charset=utf-8"), (b"content-length", b"%d" % len(body))]
    if retry_after is not None:
        headers.append((b"retry-after", b"%d" % max(math.ceil(retry_after), 1)))
    await send({"type": "http.response.start", "status": status.value, "headers": headers})
    await send({"type": "http.response.body", "body": body})
