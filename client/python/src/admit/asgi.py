"""ASGI middleware that admits HTTP requests, for FastAPI, Starlette, Django and others."""

from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any, Unpack

from ._async_client import AsyncClient
from ._errors import LeaseLost
from ._exchange import Exchange, OnRefusal, encode, flush_after_lifespan, hook_response, lost
from ._gate import Gate, Tenant, check_functions
from ._options import Duration, PermitOptions
from ._outage import Stats as Stats
from ._rejection import Rejected
from ._stacked import Stacked
from ._starlette import IN_APP, observe_applications
from ._tenant import EXEMPT

Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]
Send = Callable[[MutableMapping[str, Any]], Awaitable[None]]


class AdmitMiddleware:
    """Holds a permit until each response ends, or responds with 429, with Retry-After if a retry can succeed.

    `tenant` returns the request's tenant as a string, an integer or a UUID, or `admit.EXEMPT`. None or an empty
    string raises ValueError, and the application does not run.
    `request_options` returns options that depend on the request, such as `keys`.
    With `rate_only`, a request takes tokens but no slot. With `settle` too, it keeps a live permit and makes a
    second call, so that even a slow request can be refunded or have its cost corrected.
    `rate_limit_headers` adds the RateLimit headers to responses, unless the application sets its own.
    `on_refusal` gets the scope and an `admit.Refusal`, and may be async. It returns an ASGI application, such as a
    Starlette response, or None for the default 429. Either gets the same Retry-After and RateLimit headers.
    `refund_status` returns whether to refund a request whose response has that status. An uncaught exception is 500.
    The permit is `scope["admit.permit"]`. WebSockets pass through.

    With `fail_open`, a request is served once admit has been silent for `timeout` (0.25 s) beyond `wait`, or sooner if
    calls to admit are failing. It is still rejected if one with the same tenant, category and keys was recently refused
    and must still wait. Without `fail_open`, `timeout` limits how long a decision may take beyond `wait`; by default,
    that is as long as the client retries. After three requests in a row get no response, a circuit breaker opens:
    requests pass or fail at once until admit responds again. `stats` counts the requests that got no decision.
    """

    def __init__(
        self,
        app: Callable[[Scope, Receive, Send], Awaitable[None]],
        *,
        client: AsyncClient,
        pool: str,
        tenant: Callable[[Scope], Tenant],
        request_options: Callable[[Scope], PermitOptions] | None = None,
        rate_only: bool = False,
        settle: bool = False,
        fail_open: bool = False,
        rate_limit_headers: bool = True,
        timeout: Duration | None = None,
        stats: Stats | None = None,
        on_refusal: OnRefusal | None = None,
        refund_status: Callable[[int], bool] | None = None,
        **options: Unpack[PermitOptions],
    ) -> None:
        check_functions("of the ASGI scope", tenant, request_options, on_refusal)
        self._app, self._tenant, self._request_options = app, tenant, request_options
        self._gate = Gate(
            AsyncClient,
            client,
            pool,
            rate_only,
            settle,
            fail_open,
            rate_limit_headers,
            timeout,
            stats,
            refund_status,
            options,
        )
        self._on_refusal = on_refusal
        self.stats = self._gate.stats
        observe_applications()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        tenant = self._tenant(scope) if scope["type"] == "http" else EXEMPT
        if not self._gate.applies_to(tenant):
            await self._app(scope, receive, send)
            flush_after_lifespan(scope)
            return
        exchange = Exchange(scope, receive, send, scope.get(IN_APP))
        try:
            await self._serve(tenant, scope, exchange)
        except Rejected as rejected:
            exchange.set_status(rejected.status)
            response = await hook_response(self._on_refusal, scope, rejected)
            if response:
                await response(scope, exchange.receive, send)
                return
            headers, body = rejected.plain()
            await send({"type": "http.response.start", "status": rejected.status.value, "headers": encode(headers)})
            await send({"type": "http.response.body", "body": body})
        except Exception:
            exchange.set_status(500)
            raise
        finally:
            await exchange.close()

    async def _serve(self, tenant: Tenant, scope: Scope, exchange: Exchange) -> None:
        gate, options = self._gate, self._request_options(scope) if self._request_options else {}
        inner = {**scope}
        if (permit := await gate.admit(tenant, options, exchange.caller_left, Stacked(inner))) is None:
            await self._app(scope, exchange.receive, exchange.send)
            return
        exchange.headers = gate.headers(permit)
        if exchange.headers and IN_APP in scope:
            scope[IN_APP].headers = exchange.headers
        try:
            with exchange.hold(gate, permit):
                await self._app({**inner, "admit.permit": permit}, exchange.receive, exchange.send)
        except LeaseLost as error:
            if exchange.responding or not permit._stop_reason:
                raise
            raise lost(permit, error) from error
