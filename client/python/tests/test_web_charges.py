"""Refunds, corrected costs and the moment of the release. e2e/middleware has the cases that all adapters share."""

import asyncio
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
from admit import asgi, wsgi

POLICY = "pools: [{name: api, permit_ttl: 1h, buckets: [{name: credit, scope: TENANT, capacity: 10, one_shot: true}]}]"
OPTIONS: dict[str, Any] = {"pool": "api", "refund_status": lambda status: status >= 500}
SCOPE = {"type": "http", "method": "GET", "path": "/", "query_string": b"", "headers": []}
LARGE = 100_000


def charged(client: admit.Client) -> int:
    return 10 - client.quota("api", "acme").buckets["credit"].remaining


def active(client: admit.Client) -> int:
    return client.quota("api", "acme").active


@pytest.mark.parametrize("in_handler", [False, True])
def test_a_rate_only_cost_is_corrected(admit_node: Any, in_handler: bool) -> None:
    def app(environ: Any, start_response: Any) -> list[bytes]:
        if in_handler:
            environ["admit.permit"].set_actual_cost(3)
        start_response("200 OK", [])
        return []

    client, environ = admit_node(POLICY).client, {}
    middleware = wsgi.AdmitMiddleware(app, client=client, tenant=lambda _: "acme", rate_only=True, **OPTIONS)
    list(middleware(environ, lambda *_: None))
    until(lambda: charged(client) == (3 if in_handler else 1), 20)
    environ["admit.permit"].set_actual_cost(5)
    until(lambda: charged(client) == 5, 20)


@pytest.mark.parametrize("rate_only", [False, True])
def test_flask_refunds_by_the_final_status(admit_node: Any, rate_only: bool) -> None:
    client, app = admit_node(POLICY).client, flask.Flask(__name__)
    app.register_error_handler(ValueError, lambda _: ("not a number", 400))

    @app.get("/<number>")
    @admit.flask.limit(client, tenant=lambda: "acme", rate_only=rate_only, **OPTIONS)
    def divide(number: str) -> str:
        flask.request.environ["admit.permit"].set_actual_cost(3)
        return str(1 / int(number))

    for propagate in (False, True):
        app.config["PROPAGATE_EXCEPTIONS"] = propagate
        with suppress(ZeroDivisionError):
            assert app.test_client().get("/0").status_code == 500
        assert charged(client) == 0
    assert app.test_client().get("/x").status_code == 400
    until(lambda: charged(client) == 3, 20)


@pytest.mark.parametrize("dependency", [False, True])
@in_event_loop
async def test_a_crash_is_refunded_before_its_response(admit_node: Any, dependency: bool) -> None:
    async def send(_: object) -> None:
        seen.append(charged(node.client))

    node, app, seen = admit_node(POLICY), fastapi.FastAPI(), []
    async with admit.AsyncClient(node.address) as client:
        limited = admit.fastapi.limit(client, tenant=lambda: "acme", rate_only=True, **OPTIONS)
        app.get("/", dependencies=[fastapi.Depends(limited)] if dependency else [])(lambda: 1 / 0)
        if not dependency:
            app.add_middleware(asgi.AdmitMiddleware, client=client, tenant=lambda _: "acme", **OPTIONS)
        with pytest.raises(ZeroDivisionError):
            await app({**SCOPE}, asyncio.Event().wait, send)
    assert seen == [0, 0]


@pytest.mark.parametrize(
    ("method", "expected"),
    [("GET", [(0, 1), (LARGE - 1, 1), (0, 1), (1, 0), (0, 0)]), ("HEAD", [(0, 0), (LARGE, 0), (0, 0)])],
)
@in_event_loop
async def test_asgi_holds_the_slot_until_the_last_byte(admit_node: Any, method: str, expected: object) -> None:
    async def send(message: Any) -> None:
        seen.append((len(message.get("body", b"")), active(node.client)))

    node, seen = admit_node(POLICY), []
    app = fastapi.responses.StreamingResponse([b"." * LARGE], headers={"content-length": str(LARGE)})
    async with admit.AsyncClient(node.address) as client:
        middleware = asgi.AdmitMiddleware(app, client=client, tenant=lambda _: "acme", **OPTIONS)
        await middleware({**SCOPE, "method": method}, asyncio.Event().wait, send)
    assert seen == expected


@pytest.mark.parametrize(("method", "expected"), [("GET", [(LARGE - 1, 1), (1, 0)]), ("HEAD", [(LARGE, 0)])])
def test_wsgi_holds_the_slot_until_the_last_byte(admit_node: Any, method: str, expected: object) -> None:
    def app(_: object, start_response: Any) -> list[bytes]:
        start_response("200 OK", [("Content-Length", str(LARGE))])
        return [b"." * LARGE]

    client = admit_node(POLICY).client
    # A predicate that raises must not keep the slot.
    limited = wsgi.AdmitMiddleware(app, client=client, pool="api", tenant=lambda _: "acme", refund_status=len)
    assert [(len(chunk), active(client)) for chunk in limited({"REQUEST_METHOD": method}, lambda *_: None)] == expected


@pytest.mark.parametrize(("first_tenant", "want"), [("acme", 3), ("address", 2)])
def test_flask_charges_stacked_limits_once(admit_node: Any, first_tenant: str, want: int) -> None:
    client, app = admit_node(POLICY).client, flask.Flask(__name__)

    def inner() -> str:
        return "ok"

    for _ in range(10):  # more than an Acquire may list
        inner = admit.flask.limit(client, "api", tenant=lambda: "acme", cost=2)(inner)
    app.add_url_rule("/", "view", lambda: inner())  # the limits are inside the view
    app.dispatch_request = admit.flask.limit(client, "api", tenant=lambda: first_tenant, cost=3)(app.dispatch_request)
    assert (app.test_client().get("/").status_code, charged(client)) == (200, want)


def test_a_function_that_a_view_calls_twice_is_charged_twice(admit_node: Any) -> None:
    client, app = admit_node(POLICY).client, flask.Flask(__name__)
    limited = admit.flask.limit(client, "api", tenant=lambda: "acme")(lambda: "ok")
    app.add_url_rule("/", "view", lambda: limited() and limited())
    assert (app.test_client().get("/").status_code, charged(client)) == (200, 2)


@pytest.mark.parametrize("rate_only", [False, True])
def test_a_limit_on_every_route_pays_for_one_call_of_a_function(admit_node: Any, rate_only: bool) -> None:
    client, app = admit_node(POLICY).client, flask.Flask(__name__)
    limited = admit.flask.limit(client, "api", tenant=lambda: "acme", rate_only=rate_only)(lambda: "ok")
    app.add_url_rule("/", "view", lambda: limited() and limited() and limited())
    app.dispatch_request = admit.flask.limit(client, "api", tenant=lambda: "acme")(app.dispatch_request)
    assert (app.test_client().get("/").status_code, charged(client)) == (200, 3)


@in_event_loop
async def test_an_outer_limit_pays_for_one_of_several_calls_at_once(admit_node: Any) -> None:
    node = admit_node(POLICY)

    async def look_up(_scope: Any, _receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body"})

    async with admit.AsyncClient(node.address) as client:
        inner = asgi.AdmitMiddleware(look_up, client=client, pool="api", tenant=lambda _: "acme")

        async def bulk(scope: Any, receive: Any, send: Any) -> None:
            await asyncio.gather(*(inner(scope, asyncio.Event().wait, asyncio.Queue().put) for _ in range(3)))
            await look_up(scope, receive, send)

        outer = asgi.AdmitMiddleware(bulk, client=client, pool="api", tenant=lambda _: "acme")
        await outer(dict(SCOPE), asyncio.Event().wait, asyncio.Queue().put)
    assert charged(node.client) == 3


@pytest.mark.parametrize("dependency", [False, True])
@in_event_loop
async def test_fastapi_charges_stacked_limits_once(admit_node: Any, dependency: bool) -> None:
    async with admit.AsyncClient(admit_node(POLICY).address) as client:
        every, own = (fastapi.Depends(admit.fastapi.limit(client, "api", tenant=lambda: "acme")) for _ in range(2))
        app = fastapi.FastAPI(dependencies=[every] if dependency else [])
        if not dependency:
            app.add_middleware(asgi.AdmitMiddleware, client=client, pool="api", tenant=lambda _: "acme")
        app.get("/")(lambda: "ok")
        app.get("/own", dependencies=[own])(lambda: "ok")
        for path, left in (("/", 9), ("/own", 8), ("/own", 7)):
            await app({**SCOPE, "path": path}, asyncio.Event().wait, asyncio.Queue().put)
            assert (await client.quota("api", "acme")).buckets["credit"].remaining == left
