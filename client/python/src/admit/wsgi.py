"""WSGI middleware that admits HTTP requests, for Flask, Django and others."""

from collections.abc import Callable, Iterable
from typing import Any, Unpack
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from ._blocking_gate import Body, Hold, admit
from ._client import Client
from ._gate import Gate, Rejected, Tenant, check_functions
from ._limits import Headers, has_own
from ._options import Duration, PermitOptions
from ._outage import Stats as Stats


class AdmitMiddleware:
    """Holds a permit until each response ends, or responds with 429 and Retry-After.

    `tenant` and `request_options` are functions of the WSGI environment, and the permit is `environ["admit.permit"]`.
    The other arguments are those of `admit.asgi.AdmitMiddleware`.
    """

    def __init__(
        self,
        app: WSGIApplication,
        *,
        client: Client,
        pool: str,
        tenant: Callable[[WSGIEnvironment], Tenant],
        request_options: Callable[[WSGIEnvironment], PermitOptions] | None = None,
        rate_only: bool = False,
        fail_open: bool = False,
        rate_limit_headers: bool = True,
        timeout: Duration | None = None,
        stats: Stats | None = None,
        **options: Unpack[PermitOptions],
    ) -> None:
        check_functions("of the WSGI environment", tenant, request_options)
        self._app, self._tenant, self._request_options = app, tenant, request_options
        self._gate = Gate(Client, client, pool, rate_only, fail_open, rate_limit_headers, timeout, stats, options)
        self.stats = self._gate.stats

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        hold = None
        if (tenant := self._tenant(environ)) is not None:
            try:
                hold = admit(
                    self._gate, environ, tenant, self._request_options(environ) if self._request_options else {}
                )
            except Rejected as rejected:
                headers, body = rejected.plain()
                start_response(f"{rejected.status.value} {rejected.status.phrase}", headers)
                return [body]
        return self._serve(hold, environ, start_response) if hold else self._app(environ, start_response)

    def _serve(self, hold: Hold, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        def start_with_headers(
            status: str, headers: Headers, *exc_info: Any, **named: Any
        ) -> Callable[[bytes], object]:
            if status.startswith("101"):  # the connection is upgraded
                hold.end()
            added = [] if has_own(name for name, _ in headers) else hold.headers
            return start_response(status, [*headers, *added], *exc_info, **named)

        try:
            return Body(self._app(environ, start_with_headers), hold)
        except BaseException as error:
            hold.end(error)
            raise
