"""Refunds when the response is replaced, the cluster forgets the request, or a sidecar or frozen node is in the way."""

import asyncio
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import fastapi
import flask
import pytest
from concurrency import in_event_loop
from programs import until

import admit
import admit.fastapi
import admit.flask
from admit import asgi
from admit._limited_log import flush_logs
from admit.testing import Node

pytestmark = pytest.mark.slow("waits for a frozen node")

POLICY = """
pools:
- name: api
  permit_ttl: 1h
  limits: {ended_permits: 100}
  buckets: [{name: credit, scope: TENANT, capacity: 1000, one_shot: true}]
- name: leased
  buckets: [{name: credit, scope: TENANT, capacity: 1000, refill: 100, period: 1h, share: {max: 10}}]
"""
SCOPE = {"type": "http", "method": "GET", "path": "/", "query_string": b"", "headers": []}


@pytest.fixture(scope="module")
def shared() -> Iterator[Node]:
    with Node(POLICY) as node:
        yield node


@pytest.fixture
def tenant() -> str:
    return os.urandom(8).hex()


def is_5xx(status: int) -> bool:
    return status >= 500


def charged(node: Node, tenant: str) -> int:
    return 1000 - node.client.quota("api", tenant).buckets["credit"].remaining


def flask_app(client: admit.Client, pool: str, tenant: str, view: Callable[[], Any], **options: Any) -> flask.Flask:
    app = flask.Flask(__name__)
    app.get("/")(admit.flask.limit(client, pool, tenant=lambda: tenant, refund_status=is_5xx, **options)(view))
    return app


@pytest.mark.parametrize("form", ["dependency", "rate_only", "middleware", "mounted"])
@pytest.mark.parametrize(("end", "status"), [("hang", 504), ("return", 502), ("raise", 400)])
@in_event_loop
async def test_asgi_refunds_by_the_callers_status(shared: Node, tenant: str, form: str, end: str, status: int) -> None:
    async def route() -> None:
        if end == "raise":
            raise ValueError
        if end == "hang":
            timeout.reschedule(0)
            await asyncio.Event().wait()

    def replacing(app: Any) -> Any:
        async def middleware(scope: Any, receive: Any, send: Any) -> None:
            with suppress(TimeoutError, ValueError):
                async with timeout:
                    await app(scope, receive, asyncio.Queue().put)
            await fastapi.Response(status_code=status)(scope, receive, send)

        return middleware

    async def send(_: object) -> None:
        seen.append((charged(shared, tenant), shared.client.quota("api", tenant).active))

    app, timeout, seen = fastapi.FastAPI(), asyncio.timeout(None), []
    async with admit.AsyncClient(shared.address) as client:
        options = {"client": client, "pool": "api", "refund_status": is_5xx, "timeout": 60}
        if form == "middleware":
            app.get("/")(route)
            app.add_middleware(asgi.AdmitMiddleware, tenant=lambda _: tenant, **options)
        else:
            limited = admit.fastapi.limit(tenant=lambda: tenant, rate_only=form == "rate_only", **options)
            app.get("/", dependencies=[fastapi.Depends(limited)])(route)
        if form == "mounted":
            inner, app = app, fastapi.FastAPI()
            app.mount("/", inner)
        app.add_middleware(replacing)
        await app({**SCOPE}, asyncio.Event().wait, send)
    assert seen[-1] == (0 if is_5xx(status) else 1, 0)


@pytest.mark.parametrize("body", [str, iter])
@pytest.mark.parametrize(
    ("status", "after", "cost"),
    [(200, lambda _: 1 / 0, 0), (200, lambda _: flask.Response(status=502), 0), (500, lambda _: flask.Response(), 1)],
)
def test_flask_sees_after_request(shared: Node, tenant: str, body: Any, status: int, after: Any, cost: int) -> None:
    app = flask_app(shared.client, "api", tenant, lambda: (body("ok"), status))
    app.after_request(after)
    app.test_client().get("/", buffered=True)
    assert (charged(shared, tenant), shared.client.quota("api", tenant).active) == (cost, 0)


@pytest.mark.parametrize("options", [{}, {"settle": True}])
@pytest.mark.parametrize(("status", "cost", "warning"), [(500, 0, "not refunded"), (200, 7, "not charged")])
def test_a_slow_request(
    shared: Node, tenant: str, caplog: Any, options: Any, status: int, cost: int, warning: str
) -> None:
    def slow() -> tuple[str, int]:
        others = flask_app(shared.client, "api", tenant, lambda: "ok", rate_only=True).test_client()
        for _ in range(110):
            others.get("/")
        flask.request.environ["admit.permit"].set_actual_cost(7)
        return "", status

    def warned() -> bool:
        flush_logs()
        return warning in caplog.text

    flask_app(shared.client, "api", tenant, slow, rate_only=True, **options).test_client().get("/")
    if options:
        until(lambda: charged(shared, tenant) == 110 + cost, 20)
    else:
        until(warned, 20)
        assert "limits.ended_permits" in caplog.text and "settle=True" in caplog.text


def test_a_sidecar_grants_no_refundable_request(shared: Node, tenant: str, spawn: Any, free_port: int) -> None:
    def token() -> list[bool]:
        return [bool(flask.request.environ["admit.permit"].token)]

    address = f"127.0.0.1:{free_port}"
    spawn("admitd", "sidecar", "--listen", address, "--upstream", shared.address, "--http-addr=", "--state-dir=state")
    with admit.Client(address) as client:
        until(lambda: client.take("leased", tenant, wait=0).fence == 0, 20)
        app = flask_app(client, "leased", tenant, token, rate_only=True, rate_limit_headers=False)
        response = app.test_client().get("/")
    assert response.json == [True] and "RateLimit" not in response.headers


@pytest.mark.parametrize("blocking", [False, True])
@in_event_loop
async def test_a_frozen_node_does_not_hold_the_response(shared: Node, tenant: str, blocking: bool) -> None:
    def freeze() -> str:
        shared._process.send_signal(signal.SIGSTOP)
        os.waitpid(shared._process.pid, os.WUNTRACED)
        return "ok"

    with admit.Client(shared.address, retry_for=3600) as client:
        async with admit.AsyncClient(shared.address, retry_for=3600) as async_client:
            if blocking:
                response = asyncio.to_thread(flask_app(client, "api", tenant, freeze).test_client().get, "/")
            else:
                app, limited = fastapi.FastAPI(), admit.fastapi.limit(async_client, "api", tenant=lambda: tenant)
                app.get("/", dependencies=[fastapi.Depends(limited)])(freeze)
                response = app({**SCOPE}, asyncio.Event().wait, asyncio.Queue().put)
            done, _ = await asyncio.wait([asyncio.create_task(response)], timeout=20)
            shared._process.send_signal(signal.SIGCONT)
            assert done
            done.pop().result()
            await asyncio.to_thread(until, lambda: client.quota("api", tenant).active == 0)
