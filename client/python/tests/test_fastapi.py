"""The FastAPI dependency, under a real server."""

import asyncio
from contextlib import asynccontextmanager
from http.client import HTTPConnection
from typing import Annotated

import pytest
import uvicorn
from concurrency import eventually, in_event_loop
from fastapi import Depends, FastAPI
from fastapi.responses import StreamingResponse

import admit
from admit.fastapi import limit

POLICY = """
pools:
- {name: rate, buckets: [{name: hourly, scope: TENANT, capacity: 10, refill: 1, period: 1h}]}
- {name: slot, max_active: 1, permit_ttl: 1h}
"""


def tenant(who: str | None = None):
    return who


@asynccontextmanager
async def serve(node, pool, route=lambda permit: asyncio.sleep(0), **options):
    def get(query):
        connection = HTTPConnection(*server.servers[0].sockets[0].getsockname(), timeout=60)
        connection.request("GET", f"/?{query}")
        return connection.getresponse()

    async with admit.AsyncClient(node.address) as client:
        app = FastAPI()

        @app.get("/")
        async def handle(permit: Annotated[object, Depends(limit(client, pool, tenant=tenant, **options))]):
            return await route(permit)

        server = uvicorn.Server(uvicorn.Config(app, port=0, log_level="critical", timeout_graceful_shutdown=1))
        running = asyncio.create_task(server.serve())
        await eventually(lambda: server.started)
        try:
            yield lambda query="who=acme": asyncio.to_thread(get, query)
        finally:
            server.should_exit = True
            await running


@in_event_loop
async def test_a_burst_limits_only_its_tenant(admit_node):
    def cost(pages: int = 1):
        return {"cost": pages}

    async with serve(admit_node(POLICY), "rate", request_options=cost) as get:
        burst = await asyncio.gather(*(get("who=acme&pages=2") for _ in range(40)))
        assert sorted(response.status for response in burst) == [200] * 5 + [429] * 35
        assert int((await get()).headers["Retry-After"]) > 3000
        assert (await get("who=globex")).headers["RateLimit-Remaining"] == "9"
        assert [(await get(query)).status for query in ("", "who=a%20b")] == [200, 400]


@in_event_loop
async def test_a_stream_holds_its_slot_until_the_caller_leaves(admit_node):
    async def chunks():
        while True:
            yield await asyncio.sleep(0.05, b".")

    async def route(permit):
        assert permit.tenant == "acme"
        return StreamingResponse(chunks())

    node = admit_node(POLICY)
    async with serve(node, "slot", route) as get, admit.AsyncClient(node.address) as other:
        for query, status in (("who=failing", 500), ("who=acme", 200)):
            with await get(query) as response:
                assert response.status == status
                assert status == 500 or (await get()).status == 429
            async with other.permit("slot", "globex", wait=30):
                pass


@pytest.mark.parametrize(("fail_open", "status"), [(True, 200), (False, 503)])
@in_event_loop
async def test_outage_during_and_before_a_request(admit_node, fail_open, status):
    async def route(permit):
        node.stop()
        if permit:
            await eventually(permit.lost.is_set)
            await asyncio.sleep(0.5)

    node = admit_node(POLICY)
    async with serve(node, "slot", route, fail_open=fail_open, timeout=1, ttl=2) as get:
        assert [(await get()).status for _ in range(2)] == [status] * 2
