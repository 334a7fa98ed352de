"""One Flask route under each limiter. Both send rate limit headers."""

import os
from collections.abc import Iterable
from wsgiref.types import StartResponse, WSGIEnvironment

from flask import Flask, request
from flask_limiter import Limiter

import admit
from admit.flask import limit


def tenant() -> str:
    return request.headers["x-tenant"]


def ok() -> str:
    return "ok"


def redis_app(route: str, url: str) -> Flask:
    """Flask-Limiter has its own application, because its hooks run for every route."""
    limited = Flask("with_redis")
    limiter = Limiter(tenant, app=limited, storage_uri=url, headers_enabled=True)
    limited.add_url_rule(route, "redis", limiter.limit("1000000/minute")(ok))
    return limited


stores = {"/redis": os.environ["REDIS_URL"], "/redis-fsync": os.environ["FSYNC_REDIS_URL"]}
with_redis = {route: redis_app(route, url) for route, url in stores.items()}
plain, client = Flask("plain"), admit.Client()
plain.add_url_rule("/none", "none", ok)
plain.add_url_rule("/rate", "rate", limit(client, "api", tenant=tenant, rate_only=True)(ok))
plain.add_url_rule("/slot", "slot", limit(client, "api", tenant=tenant)(ok))


def app(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    return with_redis.get(environ["PATH_INFO"], plain)(environ, start_response)
