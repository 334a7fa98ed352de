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


# Flask-Limiter has its own application, because its hooks run for every route.
plain, with_redis, client = Flask("plain"), Flask("with_redis"), admit.Client()
limiter = Limiter(tenant, app=with_redis, storage_uri=os.environ["REDIS_URL"], headers_enabled=True)
with_redis.add_url_rule("/redis", "redis", limiter.limit("1000000/minute")(ok))
plain.add_url_rule("/none", "none", ok)
plain.add_url_rule("/rate", "rate", limit(client, "api", tenant=tenant, rate_only=True)(ok))
plain.add_url_rule("/slot", "slot", limit(client, "api", tenant=tenant)(ok))


def app(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    return (with_redis if environ["PATH_INFO"] == "/redis" else plain)(environ, start_response)
