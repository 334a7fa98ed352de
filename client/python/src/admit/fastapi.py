"""A FastAPI dependency that limits a route or a router."""

from collections.abc import AsyncIterator, Callable
from contextlib import nullcontext
from typing import Annotated, Unpack

from fastapi import Depends, HTTPException
from fastapi.requests import HTTPConnection
from fastapi.routing import APIRoute

from ._async_client import AsyncClient
from ._errors import LeaseLost
from ._exchange import Exchange, Hold, lost
from ._gate import Gate, Rejected
from ._options import Duration, PermitOptions
from ._outage import Stats
from ._permit import Permit
from ._stacked import Stacked
from ._starlette import IN_APP, IN_ROUTE, observe, observe_applications


def limit(
    client: AsyncClient,
    pool: str,
    *,
    tenant: Callable[..., object],
    request_options: Callable[..., object] | None = None,
    rate_only: bool = False,
    fail_open: bool = False,
    rate_limit_headers: bool = True,
    timeout: Duration | None = None,
    stats: Stats | None = None,
    **options: Unpack[PermitOptions],
) -> Callable[..., AsyncIterator[Permit | None]]:
    """Return a dependency that holds a permit until the response ends, or raises HTTPException with 429.

    `tenant` and `request_options` are dependencies too, so they can use your authentication. The first returns
    the tenant, or None to exempt the request. The other arguments are those of `admit.asgi.AdmitMiddleware`.
    The dependency's value is the permit, or None if the request is exempt or fails open.

    Background tasks run without the permit. A WebSocket's handshake is admitted, and the connection holds no slot.
    """
    if not callable(tenant):
        raise TypeError(f"tenant must be a function that returns the tenant, without Depends(), got {tenant!r}")
    gate = Gate(AsyncClient, client, pool, rate_only, fail_open, rate_limit_headers, timeout, stats, options)
    observe_applications()
    observe(APIRoute, "handle", IN_ROUTE)

    async def dependency(
        connection: HTTPConnection,
        name: Annotated[object, Depends(tenant)],
        extra: Annotated[PermitOptions, Depends(request_options or _no_options)],
    ) -> AsyncIterator[Permit | None]:
        exchanges: list[Exchange] = [connection.scope[key] for key in (IN_ROUTE, IN_APP) if key in connection.scope]
        try:
            caller_left = exchanges[0].caller_left if exchanges else None
            permit = None if name is None else await gate.admit(name, extra, caller_left, Stacked(connection.scope))
        except Rejected as rejected:
            raise _exception(rejected) from None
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

    return dependency


async def _no_options() -> PermitOptions:
    return {}


def _exception(rejected: Rejected) -> HTTPException:
    return HTTPException(rejected.status, rejected.text, dict(rejected.headers))
