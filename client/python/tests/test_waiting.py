"""Long waits, waiting in the client, closing, and frozen nodes."""

import asyncio
import signal
import sys
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any

import grpc
import pytest
from concurrency import POLICY, both_clients, eventually, in_event_loop, metric, open_session, use_slot
from programs import TESTS, Process, run

import admit
from admit._transport import _CHANNEL_OPTIONS, BlockingTransport
from admit.asgi import AdmitMiddleware
from admit.v1.admission_service_pb2 import AcquireRequest

pytestmark = pytest.mark.slow("keeps many calls waiting")

Connect = Callable[..., Any]
Start = Callable[..., Process]


@pytest.fixture
def node(start_node: Start) -> Process:
    return start_node(*POLICY)


@pytest.fixture
def two_places(monkeypatch: pytest.MonkeyPatch) -> None:
    """For a lone tenant of a client without sessions."""
    monkeypatch.setattr("admit._connection.UNARY_WAITS", 6)


@pytest.fixture
def patient_pings(monkeypatch: pytest.MonkeyPatch) -> None:
    """gRPC pings after a response, and would itself leave a node that freezes just then."""
    options = dict(_CHANNEL_OPTIONS) | {"grpc.http2.ping_timeout_ms": 60_000, "grpc.keepalive_timeout_ms": 60_000}
    monkeypatch.setattr("admit._transport._CHANNEL_OPTIONS", tuple(options.items()))


def hold_slot() -> str:
    return run("admitctl", "acquire", "single", "--tenant=acme", "--ttl=10m").strip()


async def queue(client: Any, node: Process, count: int, calls: int) -> list[asyncio.Task[None]]:
    tasks = [asyncio.create_task(use_slot(client)) for _ in range(count)]
    await eventually(lambda: metric(node, "admit_acquires_open") == calls)
    return tasks


@asynccontextmanager
async def balancer(nodes: list[Process]) -> AsyncIterator[tuple[str, list[asyncio.StreamWriter]]]:
    """Forward TCP connections to the last of the nodes. Yields the address and the connections."""
    accepted: list[asyncio.StreamWriter] = []

    async def pipe(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)
        writer.close()

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        accepted.append(writer)
        with suppress(asyncio.CancelledError):
            responses, requests = await asyncio.open_connection(*nodes[-1].address.split(":"))
            await asyncio.gather(pipe(reader, requests), pipe(responses, writer))

    server = await asyncio.start_server(forward, "127.0.0.1", 0)
    yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}", accepted
    server.close()


@in_event_loop
async def test_a_long_wait_keeps_its_position(node: Process, monkeypatch: pytest.MonkeyPatch) -> None:
    async def fence() -> int:
        async with client.permit("single", "acme") as permit:
            return permit.fence

    token = hold_slot()
    async with admit.AsyncClient() as client:
        with monkeypatch.context() as patch:
            patch.setattr("admit._wait.CALL", 1)
            first = asyncio.create_task(fence())
            await eventually(lambda: metric(node, "admit_acquires_open") == 1)
        second = asyncio.create_task(fence())
        await asyncio.sleep(1.2)  # the first call ends
        await eventually(lambda: metric(node, "admit_acquires_open") == 2)
        run("admitctl", "release", token)
        assert await first < await second


@both_clients
@in_event_loop
async def test_waiting_in_the_client(node: Process, connect: Connect, two_places: None) -> None:
    hold_slot()
    async with connect(session=False) as client:
        waiters = await queue(client, node, 8, calls=2)
        await client.take("single", "acme")  # has no place, but needs no slot
        with pytest.raises(admit.ShedError, match="TENANT_CAP"):
            async with client.permit("single", "acme", wait=0.1):
                pass
        assert metric(node, "admit_acquires_open") == 2
    errors = await asyncio.gather(*waiters, return_exceptions=True)
    assert {type(e) for e in errors} == {asyncio.CancelledError if connect is admit.AsyncClient else admit.AdmitError}


@in_event_loop
async def test_an_outage_is_not_retried_anew_for_each_place(free_port: int, two_places: None) -> None:
    async with admit.AsyncClient(f"127.0.0.1:{free_port}", session=False, retry_for=1) as client:
        errors = await asyncio.gather(*(use_slot(client) for _ in range(400)), return_exceptions=True)
    assert {error.code for error in errors} == {"UNAVAILABLE"}


@in_event_loop
async def test_few_waits_of_a_broken_session_become_unary(node: Process, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("admit._session.multiplexer.UNARY_WAITS", 12)
    monkeypatch.setattr("admit._rpc._NO_ROOM_PAUSE", (0.1, 0.3))
    monkeypatch.setattr("admit._session.session.RETRY_BROKEN", 600)
    token = hold_slot()
    async with balancer([node]) as (address, connections), admit.AsyncClient(address) as client:
        waiters = await queue(client, node, 30, calls=30)
        connections[0].close()
        await eventually(lambda: metric(node, "admit_acquires_open") == 12)
        await asyncio.sleep(0.6)  # the others try again
        assert metric(node, "admit_acquires_open") == 12
        run("admitctl", "release", token)
        await asyncio.gather(*waiters)


@in_event_loop
async def test_a_wait_without_room_collects_a_lost_grant(node: Process, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("admit._rpc._NO_ROOM_PAUSE", (0.1, 0.3))
    monkeypatch.setattr("admit._session.session.RETRY_BROKEN", 600)
    token = hold_slot()
    async with balancer([node]) as (address, connections), admit.AsyncClient(address) as client:
        await open_session(client, node)
        waiters = await queue(client, node, 8, calls=8)
        monkeypatch.setattr("admit._session.multiplexer.UNARY_WAITS", 0)
        for connection in connections:
            monkeypatch.setattr(connection, "write", lambda _: None)
        run("admitctl", "release", token)
        for connection in connections:
            connection.close()
        done, _ = await asyncio.wait(waiters, return_when=asyncio.FIRST_COMPLETED)
        assert [task.result() for task in done] == [None]


@both_clients
@in_event_loop
async def test_long_calls_overflow(node: Process, connect: Connect, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("admit._overflow.LONG_CALLS", 2)
    monkeypatch.setattr("admit._nodes._SLOW_CALL", 600)  # a health check can open a connection too
    async with balancer([node]) as (address, connections), connect(address, session=False) as client:
        for _ in range(2):
            async with client.permit("single", "acme"):
                waiters = await queue(client, node, 5, calls=5)
            await asyncio.gather(*waiters)
        assert [connection.is_closing() for connection in connections] == [False] * 3


@pytest.mark.usefixtures("patient_pings")
@both_clients
@in_event_loop
async def test_a_frozen_node_is_left_only_for_another(node: Process, start_node: Start, connect: Connect) -> None:
    hold_slot()
    nodes, other = [node], start_node(*POLICY, "--data=other")
    async with balancer(nodes) as (address, connections), connect(address) as client:
        waiters = await queue(client, node, 16, calls=16)
        node.send_signal(signal.SIGSTOP)
        await eventually(lambda: len(connections) >= 3)
        assert not connections[0].is_closing()
        nodes.append(other)
        await asyncio.gather(*waiters)
        assert getattr(client, "_client", client)._connection.blocking.rpc.transport.disconnects  # not by keepalive


@in_event_loop
async def test_an_idle_channel_stays_open(node: Process, monkeypatch: pytest.MonkeyPatch) -> None:
    connect, default = grpc.aio.insecure_channel, {"grpc.client_idle_timeout_ms": 500}  # instead of 30 minutes
    monkeypatch.setattr(grpc.aio, "insecure_channel", lambda to, given: connect(to, (default | dict(given)).items()))
    async with admit.AsyncClient() as client:
        await use_slot(client)
        await asyncio.sleep(2)
        [channel] = client._connection.aio.rpc.transport.channels(node.address)
        assert channel.get_state() == grpc.ChannelConnectivity.READY


@in_event_loop
async def test_a_blocked_event_loop_is_not_a_silent_node(node: Process) -> None:
    async with admit.AsyncClient() as client:
        await use_slot(client)
        transport = client._connection.aio.rpc.transport
        probe = asyncio.create_task(transport.probe(transport.channels(node.address)[0], 0.7))
        while not probe.done():
            await asyncio.sleep(0)
            time.sleep(0.15)
        assert probe.result() == "SERVING"


@pytest.mark.nightly("a burst of calls needs an idle machine")
@in_event_loop
async def test_close_releases_the_grants_of_cancelled_calls(node: Process) -> None:
    async with admit.AsyncClient() as client:
        token = hold_slot()
        waiters = await queue(client, node, 2000, calls=1000)  # the default waiting_per_tenant
        run("admitctl", "release", token)  # the loop is blocked, so the grant is not received
        for waiter in waiters:
            waiter.cancel()
    assert "acme" not in run("admitctl", "permit", "list", "single")


def test_an_invalid_request_does_not_hide_a_grant(client: admit.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    send = BlockingTransport.send

    async def interrupted(self: BlockingTransport, address: str, request: Any, timeout: float) -> Any:
        response = await send(self, address, request, timeout)
        if isinstance(request, AcquireRequest):
            client._connection._orphans.add(AcquireRequest(pool="single", tenant="not valid"))
            raise KeyboardInterrupt
        return response

    monkeypatch.setattr(BlockingTransport, "send", interrupted)
    with pytest.raises(KeyboardInterrupt), client.permit("single", "acme"):
        pass
    assert "acme" not in run("admitctl", "permit", "list", "single")


@pytest.mark.parametrize("transport", ["session", "unary"])
@pytest.mark.parametrize("ending", ["return", "close", "interrupt"])
def test_exiting_prints_nothing(node: Process, spawn: Start, ending: str, transport: str) -> None:
    process = spawn(sys.executable, TESTS / "exiting.py", ending, transport)
    assert (process.wait(60), process.log.read_text()) == (0, "")
    if ending != "close":  # which loses the permits that are held
        assert len(run("admitctl", "permit", "list", "single").splitlines()) <= 1


def test_a_session_that_opens_during_shutdown_ends_with_its_loop(node: Process) -> None:
    client, holders = admit.AsyncClient(), []

    async def hold(held: asyncio.Event) -> None:
        async with client.permit("open", "acme"):
            held.set()
            await asyncio.sleep(600)

    async def main() -> asyncio.AbstractEventLoop:
        for _ in range(4):  # one by one, so that only their releases are concurrent
            holders.append(asyncio.create_task(hold(held := asyncio.Event())))
            await held.wait()
        return asyncio.get_running_loop()

    assert not asyncio.all_tasks(asyncio.run(main()))


@in_event_loop
async def test_middleware_explains_an_invalid_tenant(node: Process, caplog: pytest.LogCaptureFixture) -> None:
    async def body(tenant: str, key: str = "k") -> bytes:
        sent: asyncio.Queue[Any] = asyncio.Queue()
        await middleware({"type": "http", "tenant": tenant, "options": {"keys": {"tenant": key}}}, None, sent.put)
        assert sent.get_nowait()["status"] == 400
        return sent.get_nowait()["body"]

    async with admit.AsyncClient() as client:
        middleware = AdmitMiddleware(
            None, client=client, pool="open", tenant=lambda s: s["tenant"], request_options=lambda s: s["options"]
        )
        rule = b"Bad Request: the tenant must be 1 to 254 bytes of letters, digits and . _ : / - @ + | = ' & # % ! ~\n"
        assert [await body(tenant) for tenant in ("a b", "x" * 2000)] == [rule] * 2
        assert await body("acme", "k" * 500) == b"Bad Request\n"
    assert ["tenant" in record.message for record in caplog.records if record.name == "admit"] == [True, True]
