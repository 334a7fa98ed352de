"""admit.wsgi.AdmitMiddleware around a whole application."""

import contract
import flask_routes
from werkzeug.datastructures import EnvironHeaders

import admit
from admit.wsgi import AdmitMiddleware

app = AdmitMiddleware(
    flask_routes.app,
    client=admit.Client(),
    tenant=lambda environ: contract.tenant(EnvironHeaders(environ)),
    request_options=lambda environ: contract.request_options(EnvironHeaders(environ)),
    **contract.OPTIONS,
)
