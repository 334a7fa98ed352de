"""A decorator that limits a Django view, and also works as middleware."""

import functools
from collections.abc import Callable
from typing import Any, Unpack

from asgiref.sync import iscoroutinefunction
from django.core.handlers import base, exception
from django.http import HttpRequest, HttpResponse

from ._blocking_gate import Body, Hold, admit
from ._client import Client
from ._gate import Gate, Rejected, Tenant, check_functions
from ._limits import has_own
from ._options import Duration, PermitOptions
from ._outage import Stats
from ._stacked import decorates


def limit(
    client: Client,
    pool: str,
    *,
    tenant: Callable[[HttpRequest], Tenant],
    request_options: Callable[[HttpRequest], PermitOptions] | None = None,
    rate_only: bool = False,
    fail_open: bool = False,
    rate_limit_headers: bool = True,
    timeout: Duration | None = None,
    stats: Stats | None = None,
    **options: Unpack[PermitOptions],
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that holds a permit during a view and its streamed response, or responds with 429.

    Put it below your authentication, or use `method_decorator` in a class. `tenant` and `request_options` are
    functions of the request, so they can use `request.user`. The other arguments are those of
    `admit.asgi.AdmitMiddleware`, which is also the way to limit async views.
    The permit is `request.META["admit.permit"]`.

    To limit every route, assign the decorator to a name, and list that in `MIDDLEWARE` after your authentication.
    """
    check_functions("of the request", tenant, request_options)
    gate = Gate(Client, client, pool, rate_only, fail_open, rate_limit_headers, timeout, stats, options)
    _observe_errors()

    def decorator(view: Callable[..., Any]) -> Callable[..., Any]:
        if iscoroutinefunction(view):
            raise TypeError(f"{view!r} is async; use admit.asgi.AdmitMiddleware")

        @functools.wraps(view)
        def limited(request: HttpRequest, *args: Any, **kwargs: Any) -> Any:
            hold, call = None, functools.partial(view, request, *args, **kwargs)
            if (name := tenant(request)) is not None:
                route = request.resolver_match  # None in middleware
                before_view = route is None or decorates(limited, route.func)
                try:
                    hold = admit(
                        gate, request.META, name, request_options(request) if request_options else {}, before_view
                    )
                except Rejected as rejected:
                    headers, body = rejected.plain()
                    return HttpResponse(body, status=rejected.status.value, headers=dict(headers))
            return _serve(hold, request, call) if hold else call()

        return limited

    return decorator


def _serve(hold: Hold, request: HttpRequest, view: Callable[[], Any]) -> Any:
    request.META.setdefault("admit.holds", []).append(hold)
    try:
        response = view()
        _add_headers(response, hold)
    except BaseException as error:
        hold.end(error)
        raise
    if not getattr(response, "is_rendered", True):  # a template, or Django REST framework's data
        response.add_post_render_callback(lambda _: hold.end())
    elif not getattr(response, "streaming", False):
        hold.end()
    elif response.is_async:
        response._resource_closers.append(hold.end)
    else:
        response.streaming_content = Body(response.streaming_content, hold)
    return response


def _add_headers(response: Any, hold: Hold) -> None:
    if response is not None and not has_own(response.headers):
        for name, value in hold.headers:
            response.headers[name] = value


@functools.cache
def _observe_errors() -> None:
    """Wrap the two functions in which Django makes a response of an exception, which no decorator can see.

    Doing it in the decorator would hide the exception from ATOMIC_REQUESTS and from middleware.
    """

    def observed(respond: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(respond)
        def wrapper(*args: Any) -> Any:
            response, error = respond(*args), next(arg for arg in args if isinstance(arg, BaseException))
            for request in (arg for arg in args if isinstance(arg, HttpRequest)):
                for hold in reversed(request.META.get("admit.holds", ())):
                    _add_headers(response, hold)
                    hold.end(error)
            return response

        return wrapper

    exception.response_for_exception = observed(exception.response_for_exception)
    base.BaseHandler.process_exception_by_middleware = observed(base.BaseHandler.process_exception_by_middleware)
