"""Several limits on one HTTP request."""

import inspect
import math
from collections.abc import Callable, Mapping, MutableMapping
from itertools import takewhile
from typing import Any, NamedTuple

from ._permit import Permit

_KEY = "admit.stacked"
_GRANTS = "admit.grants"
_MAX_EARLIER_GRANTS = 8  # the most that an Acquire may list


class _Grant(NamedTuple):
    limit: object
    permit: Permit
    fields: dict[str, Any]  # of its EarlierGrant

    def held(self) -> bool:
        return self.permit._released_at == math.inf and not self.permit._refunded


type _Grants = dict[tuple[str, str], list[_Grant]]


class Stacked:
    """The permits that one request got before reaching its handler, stored in its ASGI scope or WSGI environment.

    Each limit (a middleware or decorator) makes its own Stacked. `before_view` is false if the view may have done some
    work before it reached this limit. Such a limit's refusal refunds no earlier permit, and its own permit is not
    refunded by a later refusal.
    """

    def __init__(self, request: MutableMapping[str, Any], before_view: bool = True) -> None:
        self._request, self._before_view = request, before_view
        self._path = _path(request)
        path, permits = request.get(_KEY, (None, ()))
        # Ignore permits for another path: a handler can copy its request to call another route.
        self._permits: tuple[Permit, ...] = permits if before_view and path == self._path else ()
        self._earlier: list[_Grant] = []

    def take_earlier_grants(self, limit: object, pool: str, tenant: str) -> list[dict[str, Any]]:
        """Describe the grants that the request has for the same work, so that a shared bucket is charged once.

        A grant pays towards one piece of work. So those before a grant that has ended, or before one of the same
        `limit`, are used up, and no other limit gets any while this one is deciding.
        """
        grants = _grants(self._request).pop((pool, tenant), [])[:_MAX_EARLIER_GRANTS]
        self._earlier = list(takewhile(lambda grant: grant.held() and grant.limit is not limit, grants))
        return [grant.fields for grant in self._earlier]

    def add(self, limit: object, permit: Permit, fields: Mapping[str, Any], rate_only: bool) -> None:
        """Record a grant, and the fields of its request."""
        if self._before_view:
            self._request[_KEY] = self._path, (*self._permits, permit)
        own = {name: fields[name] for name in ("category", "cost", "costs", "keys") if name in fields}
        grant = _Grant(limit, permit, {**own, "rate_only": rate_only})
        _grants(self._request)[permit.pool, permit.tenant] = [grant, *self._earlier]

    def refund(self, pool: str, tenant: str) -> None:
        """Refund the request's earlier permits for this pool and tenant, after a later limit has rejected it.

        Other permits stay charged, because a limit of another pool or tenant may need to count refused requests.
        """
        for permit in self._permits:
            if (permit.pool, permit.tenant) == (pool, tenant):
                permit._refund()


def _path(request: Mapping[str, Any]) -> str:
    """Return the whole path, which stays the same in a mounted application."""
    return str(request.get("path") or request.get("SCRIPT_NAME", "") + request.get("PATH_INFO", ""))


def _grants(request: MutableMapping[str, Any]) -> _Grants:
    """Return the request's grants by pool and tenant, the latest first. Copies of the request share them."""
    grants: _Grants
    path, grants = request.get(_GRANTS, (None, {}))
    if path != _path(request):
        grants = {}
        request[_GRANTS] = _path(request), grants
    return grants


def inherit_limits(environ: MutableMapping[str, Any], scope: Mapping[str, Any]) -> None:
    """Copy the record of limits already charged from an ASGI scope to the environment that was built from it."""
    path, grants = scope.get(_GRANTS, (None, None))
    if path == _path(scope):
        environ.setdefault(_GRANTS, (_path(environ), grants))


def decorates(wrapper: object, view: Callable[..., Any] | None) -> bool:
    """Whether `wrapper` is one of the view's decorators.

    Otherwise the view may have called it after doing some work.
    """
    return view is not None and inspect.unwrap(view, stop=lambda inner: inner is wrapper) is wrapper
