"""admit.flask.limit on every route."""

import contract
from flask import request
from flask_routes import app

import admit
from admit.flask import limit

client = admit.Client()
rate = limit(client, tenant=lambda: request.headers.get("x-rate-tenant"), **contract.RATE_OPTIONS)
limited = limit(
    client,
    tenant=lambda: contract.tenant(request.headers),
    request_options=lambda: contract.request_options(request.headers),
    **contract.OPTIONS,
)
app.dispatch_request = rate(limited(app.dispatch_request))
