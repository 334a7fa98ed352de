"""A FastAPI dependency that limits a route or a router."""

import inspect
from collections.abc import AsyncIterator, Callable
from contextlib import nullcontext
from typing import Annotated, Unpack

from fastapi import Depends, HTTPException
from fastapi.requests import HTTPConnection
from fastapi.routing import APIRoute

from ._async_client import AsyncClient
from ._errors import LeaseLost
from ._exchange import App, Exchange, Hold, OnRefusal, hook_response, lost
from ._gate import Gate, check_optional
from ._options import Duration, PermitOptions
from ._outage import Stats
from ._permit import Permit
from ._rejection import Rejected
from ._stacked import Stacked
from ._starlette import IN_APP, IN_ROUTE, observe, observe_applications


def limit(
    client: AsyncClient,
    pool: str,
    *,
    tenant: Callable[..., object],
    request_options: Callable[..., object] | None = None,
    rate_only: bool = False,
    settle: bool = False,
    fail_open: bool = False,
    rate_limit_headers: bool = True,
    timeout: Duration | None = None,
    stats: Stats | None = None,
    on_refusal: OnRefusal | None = None,
    refund_status: Callable[[int], bool] | None = None,
    **options: Unpack[PermitOptions],
) -> Callable[..., AsyncIterator[Permit | None]]:
    """Return a dependency that holds a permit until the response ends, or raises HTTPException with 429.

    `tenant` and `request_options` are dependencies too, so they can use your authentication. The first returns
    the tenant, or `admit.EXEMPT`. `on_refusal` gets the request and an `admit.Refusal`, and returns a Response or None.
    The other arguments are those of `admit.asgi.AdmitMiddleware`.
    The dependency's value is the permit, or None if the request is exempt or fails open.

    If the application or router has a limit too, make the route's own rate-only, or the request takes two slots.

    Background tasks run without the permit. A WebSocket's handshake is admitted, and the connection holds no slot.
    """
    if not callable(tenant):
        raise TypeError(f"tenant must be a function that returns the tenant, without Depends(), got {tenant!r}")
    check_optional("that returns a response", on_refusal=on_refusal)
    gate = Gate(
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
    observe_applications()
    observe(APIRoute, "handle", IN_ROUTE)

    async def dependency(
        connection: HTTPConnection,
        name: Annotated[object, Depends(tenant)],
        extra: Annotated[PermitOptions | None, Depends(request_options)] = None,
    ) -> AsyncIterator[Permit | None]:
        if not gate.applies_to(name):
            yield None
            return
        exchanges: list[Exchange] = [connection.scope[key] for key in (IN_ROUTE, IN_APP) if key in connection.scope]
        try:
            caller_left = exchanges[0].caller_left if exchanges else None
            permit = await gate.admit(name, extra or {}, caller_left, Stacked(connection.scope))
        except Rejected as rejected:
            for exchange in exchanges:  # keep the headers even if on_refusal raises
                exchange.headers = rejected.headers or exchange.headers
            response = await hook_response(on_refusal, connection, rejected)
            if not response:
                raise _exception(rejected) from None
            handlers, _ = connection.scope["starlette.exception_handlers"]
            handlers[_Refused] = _response_of
            raise _Refused(response) from None
        if permit is None:
            yield None
            return
        for exchange in exchanges:
            exchange.headers = gate.headers(permit) or exchange.headers
        if not exchanges and permit.token:  # a WebSocket
            await Hold(gate, permit).close()
        try:
            with exchanges[0].hold(gate, permit) if exchanges else nullcontext():
                yield permit
        except LeaseLost as error:
            if not permit._stop_reason:
                raise
            raise _exception(lost(permit, error)) from error

    if not request_options:  # drop the `extra` parameter, because FastAPI is slow to resolve even an empty dependency
        signature = inspect.signature(dependency)
        vars(dependency)["__signature__"] = signature.replace(parameters=list(signature.parameters.values())[:-1])
    return dependency


class _Refused(Exception):
    """Carries the hook's response, since a dependency cannot return one."""

    def __init__(self, response: App) -> None:
        self.response = response


async def _response_of(_: HTTPConnection, refused: _Refused) -> App:
    return refused.response


def _exception(rejected: Rejected) -> HTTPException:
    return HTTPException(rejected.status, rejected.text, dict(rejected.headers))
