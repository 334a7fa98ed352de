"""Which lone calls of an ASGI application use a session."""

import asyncio

import pytest
from concurrency import POLICY, in_event_loop, metric, session_calls

import admit
from admit.asgi import AdmitMiddleware


@pytest.fixture
def node(start_node):
    return start_node(*POLICY)


async def respond(scope, receive, send):
    await send({"type": "http.response.start", "status": 200, "headers": []})


async def get(client):
    sent = asyncio.Queue()
    app = AdmitMiddleware(respond, client=client, pool="open", tenant=lambda _: "acme", timeout=30)
    await app({"type": "http"}, asyncio.Event().wait, sent.put)
    assert sent.get_nowait()["status"] == 200


@in_event_loop
async def test_one_request_after_another_uses_a_session(node):
    async with admit.AsyncClient() as client:
        while session_calls(node) == 0:
            await get(client)


def test_no_stream_is_opened_for_a_single_request(node, monkeypatch):
    client = admit.AsyncClient()
    for _ in range(3):
        asyncio.run(get(client))
    monkeypatch.setattr("admit._session.aio.MAX_IDLE", 0)  # requests are now too far apart
    with asyncio.Runner() as runner:
        for _ in range(3):
            runner.run(get(client))
    assert metric(node, "grpc_server_started_total", '"Session"') == 0
