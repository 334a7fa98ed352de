"""ASGI middleware that admits HTTP requests, for FastAPI, Starlette, Django and others."""

import logging
from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any, Unpack

from ._async_client import AsyncClient
from ._errors import LeaseLost
from ._gate import Gate, Rejected, lost
from ._options import Duration, PermitOptions
from ._outage import Stats as Stats
from ._permit import Permit

Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]
Send = Callable[[MutableMapping[str, Any]], Awaitable[None]]

log = logging.getLogger("admit")  # unused here, but a released name


class AdmitMiddleware:
    """Holds a permit during each request, or responds with 429 and Retry-After.

    `tenant` returns the request's tenant, or None to exempt it. `request_options` returns options that
    depend on the request, such as `keys`. With `rate_only`, a request takes tokens but no slot.
    `rate_limit_headers` adds the RateLimit headers to responses, unless the application sets its own.
    The permit is `scope["admit.permit"]`. WebSockets pass through.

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
        if not (request_options is None or callable(request_options)):
            raise TypeError(f"request_options must be a function of the ASGI scope, got {request_options!r}")
        if not callable(tenant):
            raise TypeError(f"tenant must be a function of the ASGI scope, got {tenant!r}")
        self._app, self._tenant, self._request_options = app, tenant, request_options
        self._gate = Gate(client, pool, rate_only, fail_open, rate_limit_headers, timeout, stats, options)
        self.stats = self._gate.stats

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        permit = None
        if scope["type"] == "http" and (tenant := self._tenant(scope)) is not None:
            try:
                permit = await self._gate.admit(tenant, self._request_options(scope) if self._request_options else {})
            except Rejected as rejected:
                await _respond(send, rejected)
                return
        await (self._serve(permit, scope, receive, send) if permit else self._app(scope, receive, send))

    async def _serve(self, permit: Permit, scope: Scope, receive: Receive, send: Send) -> None:
        added, responding = self._gate.headers(permit), False

        async def send_with_headers(message: MutableMapping[str, Any]) -> None:
            nonlocal responding
            responding = True
            if added and message["type"] == "http.response.start":
                own = list(message.get("headers", ()))
                keep = any(name.lower() in (b"ratelimit-limit", b"ratelimit") for name, _ in own)
                message = {**message, "headers": own if keep else own + added}
            await send(message)

        try:
            async with self._gate.hold(permit):
                await self._app({**scope, "admit.permit": permit}, receive, send_with_headers)
        except LeaseLost as error:
            if responding or not permit.lost.is_set():
                raise
            await _respond(send, lost(permit, error))


async def _respond(send: Send, rejected: Rejected) -> None:
    body = f"{rejected.text}\n".encode()
    headers = [(b"content-type", b"text/plain; charset=utf-8"), (b"content-length", b"%d" % len(body))]
    await send({"type": "http.response.start", "status": rejected.status.value, "headers": headers + rejected.headers})
    await send({"type": "http.response.body", "body": body})
