"""admit.wsgi.AdmitMiddleware around a whole application."""

import contract
import flask_routes
from werkzeug import Response
from werkzeug.datastructures import EnvironHeaders

import admit
from admit.wsgi import AdmitMiddleware

client = admit.Client()
app = AdmitMiddleware(
    flask_routes.app,
    client=client,
    tenant=lambda env: env.get("HTTP_X_ROUTE_TENANT", admit.EXEMPT),
    **contract.ROUTE_OPTIONS,
)
app = AdmitMiddleware(
    app,
    client=client,
    tenant=lambda environ: contract.tenant(EnvironHeaders(environ)),
    request_options=lambda environ: contract.request_options(EnvironHeaders(environ)),
    on_refusal=lambda environ, refusal: contract.explain(EnvironHeaders(environ), refusal, Response),
    **contract.OPTIONS,
)
app = AdmitMiddleware(
    app, client=client, tenant=lambda env: env.get("HTTP_X_RATE_TENANT", admit.EXEMPT), **contract.RATE_OPTIONS
)
app = AdmitMiddleware(
    app, client=client, tenant=lambda env: env.get("HTTP_X_QUIET_TENANT", admit.EXEMPT), **contract.QUIET_OPTIONS
)
