"""Which calls use a session, and that callers cannot tell the difference."""

import asyncio
import sys
import threading

import grpc
import pytest
from concurrency import (
    POLICY,
    both_clients,
    burst,
    busy,
    eventually,
    in_event_loop,
    metric,
    open_session,
    session_calls,
    use_slot,
)
from programs import TESTS

import admit
from admit._session.calls import Call, CallTable
from admit._session.result import Relay, Result
from admit.v1.admission_service_pb2 import RenewRequest
from admit.v1.session_service_pb2 import SessionRequest
from admit.v1.shedding_pb2 import Shedding

pytestmark = pytest.mark.slow("sends thousands of calls")


@pytest.fixture
def node(start_node):
    return start_node(*POLICY)


@both_clients
@in_event_loop
async def test_only_concurrent_calls_use_a_session(node, connect):
    async with connect(session=False) as client:
        for _ in range(5):
            await burst(client)
    async with connect() as client:
        for _ in range(5):
            await use_slot(client)
        assert metric(node, "admit_sessions_open") == session_calls(node) == 0

        async with busy(client, node):
            before = session_calls(node)
            await burst(client)
            async with client.permit("open", "acme", ttl=600):
                await eventually(lambda: metric(node, "admit_permits_active", '"open"') == 1)
            assert session_calls(node) - before == 16 + 2

        before = session_calls(node)
        await use_slot(client)
        assert (metric(node, "admit_sessions_open"), session_calls(node)) == (1, before)


@both_clients
@in_event_loop
async def test_errors_are_those_of_unary_calls(node, connect):
    async def outcomes(client):
        calls = [("typo", "acme", 1), ("open", "bad\n", 1), ("counted", "acme", 2**40), ("open", "x" * 200_000, 1)]
        calls = [client.take(pool, tenant, cost=cost) for pool, tenant, cost in calls]
        *errors, permit = await asyncio.gather(*calls, client.take("open", "acme"), return_exceptions=True)
        return [(type(e), str(e), getattr(e, "code", ""), e.retry_after) for e in errors], permit.tenant

    async with connect() as client, connect(session=False) as unary, busy(client, node):
        before = session_calls(node)
        assert await outcomes(client) == await outcomes(unary)
        assert session_calls(node) - before == 4  # not the large one


@both_clients
@in_event_loop
async def test_grants_and_denials_carry_their_shedding(node, connect):
    async with connect() as client, busy(client, node):
        before = session_calls(node)
        permit = await client.take("counted", "acme", cost=1_000_000)
        assert isinstance(permit._shedding, bytes) and permit.shedding is permit.shedding
        denials = await asyncio.gather(
            *(client.take("counted", "acme", wait=w) for w in (0, 0.3)), return_exceptions=True
        )
        assert session_calls(node) - before == 3
    for outcome in (permit, *denials):
        assert isinstance(outcome.shedding, Shedding) and outcome.shedding.log_index


@in_event_loop
async def test_cancelled_calls_leave_no_waiter_or_permit(node):
    async with admit.AsyncClient() as client, busy(client, node):
        async with client.permit("single", "acme"):
            waiters = [asyncio.create_task(use_slot(client)) for _ in range(4)]
            waiters.append(asyncio.create_task(client.take("counted", "acme", cost=1_000_000)))
            waiters.append(asyncio.create_task(client.take("counted", "acme")))
            await eventually(lambda: metric(node, "admit_session_calls_open") == 5 and waiters[4].done())
            for waiter in waiters:
                waiter.cancel()
            await asyncio.wait(waiters)
            await eventually(lambda: metric(node, "admit_acquires_open") == 1)

        for turns in range(20):  # before the call is sent, and while it is being granted
            racing = asyncio.create_task(use_slot(client, f"racing-{turns}"))
            for _ in range(turns):
                await asyncio.sleep(0)
            racing.cancel()
            await asyncio.wait([racing])
        await eventually(lambda: metric(node, "admit_permits_active") == 1)


@both_clients
@in_event_loop
async def test_a_full_stream_is_replaced(node, connect, monkeypatch):
    async with connect() as client, busy(client, node), asyncio.TaskGroup() as tasks:
        monkeypatch.setattr("admit._session.calls.MAX_CALLS", 2)
        async with client.permit("single", "acme"):
            for _ in range(5):
                tasks.create_task(use_slot(client))
            await eventually(lambda: metric(node, "admit_acquires_open") == 1 + 5)
            assert metric(node, "admit_session_calls_open") == 5
            assert metric(node, "admit_sessions_open") >= 3


@pytest.mark.parametrize(("calls", "size", "expected"), [(4100, 1, [1000] * 4 + [100]), (5, 100_000, [2, 2, 1])])
def test_message_limits(calls, size, expected):
    table, request = CallTable(), RenewRequest(tokens=["x" * size])
    for _ in range(calls):
        table.add(Call(request, "renew", 12.5, Result()))
    sizes = []
    while envelope := table.next_message(now=10):
        message = SessionRequest.FromString(envelope.SerializeToString())
        sizes.append(len(message.calls))
        assert message.calls[0].timeout.ToMilliseconds() == 2500
    assert sizes == expected


def test_an_overdue_call_still_has_a_timeout():
    table = CallTable()
    table.add(Call(RenewRequest(), "renew", 9, Result()))
    [call] = SessionRequest.FromString(table.next_message(now=10).SerializeToString()).calls
    assert call.HasField("renew") and call.HasField("timeout") and call.timeout.ToMilliseconds() == 0


@both_clients
@in_event_loop
async def test_interceptors_see_every_call(node, connect, monkeypatch):
    monkeypatch.setattr("admit._nodes._SLOW_CALL", 600)  # a slow call adds a health check
    seen, blocking, aio = [], grpc.insecure_channel, grpc.aio.insecure_channel

    class Blocking(grpc.UnaryUnaryClientInterceptor):
        def intercept_unary_unary(self, proceed, details, request):
            seen.append(request)
            return proceed(details, request)

    class Aio(grpc.aio.UnaryUnaryClientInterceptor):
        async def intercept_unary_unary(self, proceed, details, request):
            seen.append(request)
            return await proceed(details, request)

    # OpenTelemetry's instrumentation patches the same functions.
    monkeypatch.setattr(grpc, "insecure_channel", lambda *args: grpc.intercept_channel(blocking(*args), Blocking()))
    monkeypatch.setattr(grpc.aio, "insecure_channel", lambda *args: aio(*args, interceptors=[Aio()]))
    async with connect() as client:
        for _ in range(5):
            await burst(client)
        assert (len(seen), metric(node, "admit_sessions_open")) == (5 * 16, 0)


def test_threads_are_woken_a_few_at_a_time() -> None:
    relay = Relay()
    results = [Result(relay) for _ in range(50)]
    assert not any(result.wait(0) for result in results[:20])  # these time out, and must not hold up the others
    for result in results:
        result.set_result(None)
    assert sum(result._pending.locked() for result in results) == 30 - 16
    assert results[20].wait(0) and not results[36]._pending.locked()


def session_workers():
    threads = [t.name for t in threading.enumerate() if t.name == "admit-session"]
    return threads + [t.get_name() for t in asyncio.all_tasks() if t.get_name().startswith("admit-session")]


@both_clients
@in_event_loop
async def test_old_and_idle_streams_are_closed(node, connect, monkeypatch):
    async with connect() as client:
        async with busy(client, node):
            before = session_calls(node)
            monkeypatch.setattr("admit._session.session.MAX_IDLE", 0.3)  # any earlier, the first stream could close
            with monkeypatch.context() as patch:
                patch.setattr("admit._session.session.MAX_AGE", 0)
                await burst(client, 1)
            assert session_calls(node) == before + 1
            await eventually(lambda: metric(node, "grpc_server_handled_total", '"OK",grpc_method="Session"') >= 1)
        await eventually(lambda: not session_workers() and not metric(node, "admit_sessions_open"))
        await open_session(client, node)


@both_clients
@in_event_loop
async def test_close_ends_calls_in_flight(node, connect):
    async with connect() as client, admit.AsyncClient() as holder, holder.permit("single", "acme"):
        waiters = [asyncio.create_task(use_slot(client))]
        await open_session(client, node)
        waiters += [asyncio.create_task(use_slot(client)) for _ in range(3)]
        await eventually(lambda: metric(node, "admit_session_calls_open") >= 3)
        await client.close()
        assert not session_workers()
        errors = await asyncio.gather(*waiters, return_exceptions=True)
        assert {type(e) for e in errors} == {
            asyncio.CancelledError if connect is admit.AsyncClient else admit.AdmitError
        }
        await eventually(lambda: metric(node, "admit_sessions_open") == metric(node, "admit_acquires_open") == 0)


def test_a_session_ends_with_its_event_loop(node, caplog):
    client = admit.AsyncClient()
    for _ in range(15):
        asyncio.run(open_session(client, node))
    assert not caplog.records


@pytest.mark.parametrize("parent", ["threads", "finished loop", "stopped loop"])
def test_fork_and_exit_with_an_open_session(node, spawn, parent):
    process = spawn(sys.executable, TESTS / "forking_session.py", parent)
    assert (process.wait(120), process.log.read_text()) == (0, "")
    assert session_calls(node) > 0
