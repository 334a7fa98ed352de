"""admit.flask.limit on every route."""

import contract
from flask import request
from flask_routes import app

import admit
from admit.flask import limit

limited = limit(
    admit.Client(),
    tenant=lambda: contract.tenant(request.headers),
    request_options=lambda: contract.request_options(request.headers),
    **contract.OPTIONS,
)
app.dispatch_request = limited(app.dispatch_request)
