import asyncio
import multiprocessing
import random
import sys
from contextlib import suppress

import pytest
from concurrency import in_event_loop
from programs import TESTS, entries, run

import admit
from admit.asgi import AdmitMiddleware


@in_event_loop
async def test_decorator_serializes_calls(node):
    async with admit.AsyncClient() as client:
        events = []

        @client.permit("single", "acme")
        async def job():
            events.append("start")
            await asyncio.sleep(0.05)
            events.append("end")

        await asyncio.gather(job(), job(), job())
        assert events == ["start", "end"] * 3


@in_event_loop
async def test_lost_lease_cancels_the_block(node):
    async with admit.AsyncClient() as client:
        with pytest.raises(admit.LeaseLost):
            async with client.permit("jobs", "acme", ttl=6) as permit:
                run("admitctl", "release", permit.token)
                await asyncio.Event().wait()
        assert not asyncio.current_task().cancelling()


@in_event_loop
async def test_cancelled_wait_leaves_no_permit(node):
    async with admit.AsyncClient() as client:
        async with client.permit("single", "acme"):
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.2), client.permit("single", "acme", ttl=600):
                    pass
        async with client.permit("single", "acme", wait=20) as permit:
            assert permit.tenant == "acme"


@in_event_loop
async def test_waiters_cancelled_as_the_slot_frees_leave_no_permit(node):
    async with admit.AsyncClient() as client:

        async def caller(rng):
            for _ in range(25):
                with suppress(TimeoutError):
                    async with asyncio.timeout(rng.uniform(0, 0.03)), client.permit("single", "acme", ttl=600):
                        pass

        await asyncio.gather(*(caller(random.Random(seed)) for seed in range(8)))
        async with client.permit("single", "acme", wait=20) as permit:
            assert permit.tenant == "acme"


@in_event_loop
async def test_cancelled_worker_drains(node):
    async def handle(_):
        worker.cancel()
        await asyncio.sleep(0.3)

    async with admit.AsyncClient() as client:
        for key in "ab":
            await client.schedule("jobs", "acme", key)
        worker = asyncio.create_task(client.work("jobs", handle))
        with pytest.raises(asyncio.CancelledError):
            await worker
    assert list(entries("due", "jobs")) == ["b"]


@in_event_loop
async def test_child_of_a_running_loop_gets_a_clear_error(node):
    def use_admit():
        with pytest.raises(admit.AdmitError, match="forkserver"):
            admit.Client().take("jobs", "child")

    async with admit.AsyncClient() as client, client.permit("jobs", "parent"):
        child = multiprocessing.get_context("fork").Process(target=use_admit, daemon=True)
        child.start()
        child.join(30)
        assert child.exitcode == 0


@pytest.mark.nightly("gRPC must end its calls within 50 ms, which needs an idle machine")
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_a_process_pool_in_a_running_loop(node, spawn, loop):
    process = spawn(sys.executable, TESTS / "forking_pool.py", loop)
    assert process.wait(120) == 0, process.log.read_text()


@in_event_loop
async def test_middleware(node):
    async def app(scope, receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})

    async def get(pool, tenant, **options):
        sent = asyncio.Queue()
        middleware = AdmitMiddleware(app, client=client, pool=pool, tenant=lambda _: tenant, **options)
        await middleware({"type": "http"}, None, sent.put)
        start = sent.get_nowait()
        return start["status"], int(dict(start["headers"]).get(b"retry-after", 0))

    async with admit.AsyncClient(retry_for=0) as client:
        assert await get("single", "acme") == await get("single", "acme") == (200, 0)
        assert await get("tokens", "acme", rate_only=True, cost=10) == (200, 0)
        assert await get("tokens", "acme", rate_only=True) == (429, pytest.approx(3600, abs=60))
        assert await get("tokens", admit.EXEMPT) == (200, 0)
        assert await get("single", "bad\n", fail_open=True, timeout=60) == (400, 0)
        assert await get("typo", "acme", fail_open=True, timeout=60) == (500, 0)
        node.kill_group()
        assert await get("single", "acme") == (503, 0)
        assert await get("single", "acme", fail_open=True) == (200, 0)
