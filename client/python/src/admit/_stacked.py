"""Several limits on one HTTP request."""

import inspect
from collections.abc import Callable, MutableMapping
from typing import Any

from ._permit import Permit

_KEY = "admit.stacked"


class Stacked:
    """The permits that a request got on the way to its handler. They are kept in its ASGI scope or WSGI environment."""

    def __init__(self, request: MutableMapping[str, Any]) -> None:
        self._request = request
        self._path = request.get("path") or request.get("PATH_INFO")
        path, permits = request.get(_KEY, (None, ()))
        # A handler can copy its request to call another route.
        self._permits: tuple[Permit, ...] = permits if path == self._path else ()

    def add(self, permit: Permit) -> None:
        self._request[_KEY] = self._path, (*self._permits, permit)

    def refund(self, pool: str, tenant: str) -> None:
        """Have the permits released as NOT_STARTED. A limit of another pool or tenant may need to count refusals."""
        for permit in self._permits:
            if (permit.pool, permit.tenant) == (pool, tenant):
                permit._refund()


def decorates(wrapper: object, view: Callable[..., Any] | None) -> bool:
    """Whether a wrapper is around the view. Otherwise the view may have called it, after doing some work."""
    return view is not None and inspect.unwrap(view, stop=lambda inner: inner is wrapper) is wrapper
