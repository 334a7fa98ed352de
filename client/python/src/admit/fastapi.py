"""A FastAPI dependency that limits a route or a router. It needs FastAPI 0.118 or later."""

from collections.abc import AsyncIterator, Callable
from typing import Annotated, Unpack

from fastapi import Depends, HTTPException, Response

from ._async_client import AsyncClient
from ._errors import LeaseLost
from ._gate import Gate, Rejected, lost
from ._options import Duration, PermitOptions
from ._outage import Stats
from ._permit import Permit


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

    FastAPI drops a dependency's headers if the route returns a Response of its own, so that has no RateLimit headers.
    """
    if not callable(tenant):
        raise TypeError(f"tenant must be a function that returns the tenant, without Depends(), got {tenant!r}")
    gate = Gate(client, pool, rate_only, fail_open, rate_limit_headers, timeout, stats, options)

    async def dependency(
        response: Response,
        name: Annotated[str | None, Depends(tenant)],
        extra: Annotated[PermitOptions, Depends(request_options or _no_options)],
    ) -> AsyncIterator[Permit | None]:
        try:
            permit = None if name is None else await gate.admit(name, extra)
        except Rejected as rejected:
            raise _exception(rejected) from None
        if permit is None:
            yield None
            return
        for header, value in gate.headers(permit):
            response.headers[header.decode()] = value.decode()
        try:
            async with gate.hold(permit):
                yield permit
        except LeaseLost as error:
            if not permit.lost.is_set():
                raise
            raise _exception(lost(permit, error)) from error

    return dependency


async def _no_options() -> PermitOptions:
    return {}


def _exception(rejected: Rejected) -> HTTPException:
    return HTTPException(rejected.status, rejected.text, {k.decode(): v.decode() for k, v in rejected.headers})
