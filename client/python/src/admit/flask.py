"""A decorator that limits a Flask view."""

import functools
from collections.abc import Callable
from typing import Any, Unpack

from flask import Response, abort, after_this_request, current_app, request, request_finished, request_tearing_down
from flask.typing import ResponseReturnValue
from werkzeug.exceptions import default_exceptions

from ._blocking_gate import Body, Hold, admit
from ._client import Client
from ._gate import Gate, Tenant, check_functions
from ._limits import Headers, missing_headers
from ._options import Duration, PermitOptions
from ._outage import Stats
from ._rejection import Refusal, Rejected
from ._stacked import decorates


def limit(
    client: Client,
    pool: str,
    *,
    tenant: Callable[[], Tenant],
    request_options: Callable[[], PermitOptions] | None = None,
    rate_only: bool = False,
    settle: bool = False,
    fail_open: bool = False,
    rate_limit_headers: bool = True,
    timeout: Duration | None = None,
    stats: Stats | None = None,
    on_refusal: Callable[[Refusal], ResponseReturnValue | None] | None = None,
    refund_status: Callable[[int], bool] | None = None,
    **options: Unpack[PermitOptions],
) -> Callable[[Callable[..., Any]], Callable[..., Response]]:
    """Return a decorator that holds a permit during a view and its streamed response, or aborts with 429.

    Put it below `@app.route` and your authentication. `tenant` and `request_options` take no arguments, and can use
    `request` and `g`. The other arguments are those of `admit.asgi.AdmitMiddleware`.
    The permit is `request.environ["admit.permit"]`.
    `on_refusal` gets an `admit.Refusal`. It returns what a view can, or None to leave the 429 to your error handlers.

    To limit every route, after the `before_request` functions, use this instead of the views' decorators:
    `app.dispatch_request = limit(...)(app.dispatch_request)`.
    A view that keeps its own limit should make it rate-only, or the request takes two slots.
    """
    check_functions("without arguments", tenant, request_options, on_refusal)
    gate = Gate(
        Client, client, pool, rate_only, settle, fail_open, rate_limit_headers, timeout, stats, refund_status, options
    )
    if refund_status:
        request_finished.connect(_end_finished)
        request_tearing_down.connect(_end_unhandled)

    def enter(wrapper: object) -> Hold | None:
        name = tenant()
        if not gate.applies_to(name):
            return None
        views = current_app.dispatch_request, current_app.view_functions.get(request.endpoint or "")
        before_view = any(decorates(wrapper, view) for view in views)
        try:
            return admit(gate, request.environ, name, request_options() if request_options else {}, before_view)
        except Rejected as rejected:
            _add_later(rejected.headers)
            if on_refusal and rejected.refusal:
                response = current_app.ensure_sync(on_refusal)(rejected.refusal)
                if response is not None:
                    abort(current_app.make_response(response))
            headers, body = rejected.plain()
            raise default_exceptions[rejected.status](rejected.text, Response(body, rejected.status, headers)) from None

    def decorator(view: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(view)
        def limited(*args: Any, **kwargs: Any) -> Any:
            call = functools.partial(current_app.ensure_sync(view), *args, **kwargs)
            return _serve(hold, call) if (hold := enter(limited)) else call()

        return limited

    return decorator


def _serve(hold: Hold, view: Callable[[], Any]) -> Any:
    _add_later(hold.headers)
    if request.url_rule and request.url_rule.websocket:
        hold.end()
        return view()
    try:
        response = current_app.make_response(view())
    except BaseException as error:
        hold.fail(error)
        if hold.needs_status:
            _await_final_response(hold, streamed=False)
        raise
    if hold.needs_status:
        _await_final_response(hold, response.is_streamed)
    else:
        _end_with(hold, response, response.is_streamed)
    return response


def _end_with(hold: Hold, response: Response, streamed: bool) -> None:
    if not streamed:
        hold.end(status=response.status_code)
        return
    hold.start_response(request.method, response.status_code, response.headers.get("content-length"))
    if hold.unsent:
        response.response = Body(response.response, hold)
    else:  # Flask may never read the body
        hold.end()


def _await_final_response(hold: Hold, streamed: bool) -> None:
    """Delay the release until the response is final. Error handlers and `after_request` can still change the status."""
    request.environ.setdefault("admit.pending", []).append((hold, streamed))


def _end_finished(_app: object, response: Response, **_: object) -> None:
    for hold, streamed in request.environ.pop("admit.pending", ()):
        _end_with(hold, response, streamed and response.is_streamed)


def _end_unhandled(_app: object, exc: BaseException | None = None, **_: object) -> None:
    for hold, _streamed in request.environ.pop("admit.pending", ()):
        hold.end(status=500 if exc else None)


def _add_later(headers: Headers) -> None:
    """Add headers to the request's response, which may come from an error handler. The last limit's are used."""

    def add(response: Response) -> Response:
        response.headers.extend(missing_headers(request.environ["admit.headers"], response.headers.keys()))
        return response

    if headers:
        request.environ["admit.headers"] = headers
        after_this_request(add)
