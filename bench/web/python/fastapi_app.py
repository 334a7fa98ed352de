"""One FastAPI route under each limiter. Both send rate limit headers."""

import os

from fastapi import Depends, FastAPI, Request, Response
from slowapi import Limiter

import admit
from admit.fastapi import limit

app, client = FastAPI(), admit.AsyncClient()


async def tenant(request: Request) -> str:
    return request.headers["x-tenant"]


async def ok(request: Request) -> Response:
    return Response("ok")


app.get("/none")(ok)
for route, url in {"/redis": os.environ["REDIS_URL"], "/redis-fsync": os.environ["FSYNC_REDIS_URL"]}.items():
    limiter = Limiter(lambda request: request.headers["x-tenant"], storage_uri=url, headers_enabled=True)
    app.get(route)(limiter.limit("1000000/minute")(ok))
app.get("/rate", dependencies=[Depends(limit(client, "api", tenant=tenant, rate_only=True))])(ok)
app.get("/slot", dependencies=[Depends(limit(client, "api", tenant=tenant))])(ok)
