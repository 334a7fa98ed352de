"""admit.flask.limit on every route."""

import contract
from flask import Response, request
from flask_routes import app

import admit
from admit.flask import limit

client = admit.Client()
quiet = limit(client, tenant=lambda: request.headers.get("x-quiet-tenant", admit.EXEMPT), **contract.QUIET_OPTIONS)
rate = limit(client, tenant=lambda: request.headers.get("x-rate-tenant", admit.EXEMPT), **contract.RATE_OPTIONS)
limited = limit(
    client,
    tenant=lambda: contract.tenant(request.headers),
    request_options=lambda: contract.request_options(request.headers),
    on_refusal=lambda refusal: contract.explain(request.headers, refusal, Response),
    **contract.OPTIONS,
)
route = limit(client, tenant=lambda: request.headers.get("x-route-tenant", admit.EXEMPT), **contract.ROUTE_OPTIONS)
app.dispatch_request = quiet(rate(limited(route(app.dispatch_request))))
