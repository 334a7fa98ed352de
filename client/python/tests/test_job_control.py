"""Locks, order, max_hold, revocation, catch_up and failure codes."""

import asyncio
import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import grpc
import pytest
from programs import entries, failure_codes, until

import admit
from admit._renewer import Renewer
from admit._rpc import Rpc
from admit.v1.admission_service_pb2 import ReleaseRequest

pytestmark = pytest.mark.slow("waits for time limits")

POOL = "control"


@contextmanager
def working(work, handler, concurrency=4, pool=POOL, **options):
    stop = threading.Event()
    thread = threading.Thread(target=work, args=(pool, handler, concurrency), kwargs={"stop": stop, **options})
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def revoke(node, worker_id):
    """The SDK has no call for this, so this encodes the fields pool and worker_id itself."""
    request = b"".join(bytes([n << 3 | 2, len(text)]) + text.encode() for n, text in ((1, POOL), (3, worker_id)))
    with grpc.insecure_channel(node.address) as channel:
        channel.unary_unary("/admit.v1.PolicyService/RevokePermits")(request, timeout=30)


def test_order_and_keys(client):
    runs = []

    def handler(claim):
        runs.append(claim.key)
        if claim.key == "first" and claim.attempt == 1:
            raise OSError

    for key in ("first", "second"):
        client.schedule(POOL, "acme", key, lock_key="account", ordered=True, max_attempts=2)
    client.take(POOL, "acme", keys={"user": "u7"})
    client.schedule(POOL, "acme", "limited", keys={"user": "u7"})
    with working(client.work, handler):
        until(lambda: set(entries("due", POOL)) == {"limited"})
    assert runs == ["first", "first", "second"]


def test_catch_up_latest(client):
    began, runs = datetime.now(UTC) - timedelta(hours=10, minutes=1), []
    with pytest.raises(ValueError, match="catch_up must be 'OLDEST' or 'LATEST', got 'newest'"):
        client.schedule(POOL, "acme", "sync", every=3600, catch_up="newest")
    client.schedule(POOL, "acme", "sync", due_at=began, every=3600, catch_up="LATEST")
    with working(client.work, lambda claim: runs.append(claim.due_at)):
        until(lambda: runs)
    assert runs == [began + timedelta(hours=10)]


def test_failure_codes(client):
    def caused(wrapper, cause):
        wrapper.__cause__ = cause
        return wrapper

    cycle = admit.Dead()
    # The code that the handler sets, what it raises, and the code of the dead letter.
    cases = {
        "plain": ("", TimeoutError("secret"), "TimeoutError"),
        "cause": ("", caused(admit.Dead(), KeyError()), "KeyError"),
        "argument": ("", admit.Dead(ValueError()), "ValueError"),
        "bare": ("", admit.Dead("no such user"), "Dead"),
        "exit": ("", SystemExit(2), "RuntimeError"),
        "cycle": ("", caused(cycle, cycle), "Dead"),
        "own": ("", admit.RpcError("UNKNOWN", "", ""), "RpcError"),
        "class": ("", type("Größe<T>", (Exception,), {})(), "Gr__e_T_"),
        "given": ("smtp/550", OSError(), "smtp/550"),
        "reserved": ("admit.revoked", OSError(), "admit_revoked"),
        "long": ("a b\n\ud800" + "é" * 200, OSError(), "a_b" + "_" * 125),
        "done": ("unused", None, None),
        "miss": ("unused", admit.NothingFound(), None),
    }

    def handler(claim):
        code, error, _ = cases[claim.key]
        claim.set_failure_code(code)
        if error:
            raise error

    client.schedule_many(POOL, [{"tenant": "acme", "key": key} for key in cases])
    with working(client.work, handler, worker_id="w1"):
        until(lambda: not entries("due", POOL))
    expected = {key: code for key, (_, _, code) in cases.items() if code}
    assert failure_codes(POOL) == expected
    event = next(client.events(POOL, types=["admit.entry.dead"], from_start=True))
    assert (event.worker_id, event.failure_code) == ("w1", expected[event.key])


def test_failure_codes_in_a_batch(client):
    def handler(claims):
        claims[0].fail(KeyError())
        raise OSError

    client.schedule_many("batches", [{"tenant": "acme", "key": key, "max_attempts": 1} for key in "abc"])
    with working(client.work_batches, handler, pool="batches"):
        until(lambda: not entries("due", "batches"))
    assert failure_codes("batches") == {"a": "KeyError", "b": "OSError", "c": "OSError"}


@pytest.mark.parametrize(("ttl", "most_renewals"), [(3, 4), (30, 3)])
def test_max_hold_ends_a_permit_without_extra_renewals(client, monkeypatch, ttl, most_renewals):
    renewals, renew = [], Renewer._renew
    monkeypatch.setattr(Renewer, "_renew", lambda self, permits: renewals.append(renew(self, permits)))
    with pytest.raises(admit.LeaseLost) as lost, client.permit(POOL, "acme", ttl=ttl, max_hold=4) as permit:
        assert permit.lost.wait(60)
        permit.check()
    assert lost.value.reason == "MAX_HOLD"
    assert 1 <= len(renewals) <= most_renewals


def test_work_gets_its_whole_hold(client, monkeypatch):
    monkeypatch.setattr(Renewer, "_renew", lambda *_: None)  # it must not depend on a late renewal
    client.schedule(POOL, "acme", "slow", max_hold=10)
    with working(client.work, lambda claim: time.sleep(8.7), ttl=30):
        until(lambda: not entries("due", POOL))
    assert not entries("dead", POOL)


def test_a_hung_handler_keeps_its_lock_and_is_reported(client, caplog):
    unblock, claims = threading.Event(), []

    def handler(claim):
        claims.append(claim)
        if claim.key == "hung":
            unblock.wait(90)

    for key in ("hung", "next"):
        client.schedule(POOL, "acme", key, lock_key="account", ordered=True)
    with working(client.work, handler, 1, max_hold=6):  # its renewal may be 4 s late
        until(lambda: "1 handlers are hung" in caplog.text)
        assert len(claims) == 1
        unblock.set()
        until(lambda: not entries("due", POOL))
    with pytest.raises(admit.LeaseLost, match="MAX_HOLD"):
        claims[0].check()
    assert failure_codes(POOL) == {}
    assert caplog.text.count("handlers are hung") == 1


@pytest.mark.parametrize("mode", ["threads", "asyncio"])
def test_hung_handlers_make_room_until_the_worker_exits(node, client, mode):
    command = [sys.executable, Path(__file__).with_name("hanging_worker.py"), node.address, POOL, mode]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.stdout.splitlines() == ["first False", "healthy False", "second False"]
    assert result.returncode == 1
    assert "too many handlers are hung (2)" in result.stderr


def test_a_worker_at_its_hung_limit_leaves_a_long_job(client, monkeypatch):
    for name, value in {"_GRACE": 0.2, "_HUNG_DRAIN": 0.2, "_HUNG_PER_SLOT": 1}.items():
        monkeypatch.setattr(f"admit._worker.{name}", value)
    unblock, running = threading.Event(), {}

    def handler(claim):
        running[claim.key] = claim
        unblock.wait(30)
        del running[claim.key]

    client.schedule(POOL, "good", "long")
    client.schedule_many(POOL, [{"tenant": "bad", "key": key, "max_hold": 2} for key in "ab"])
    with pytest.raises(admit.AdmitError, match="too many handlers are hung"):
        client.work(POOL, handler, 2)
    with pytest.raises(admit.LeaseLost, match="DRAINED"):
        running["long"].check()
    unblock.set()


@pytest.mark.parametrize(("failures", "limit", "left"), [(2, 30, 0), (1000, 0.2, 1)])
def test_a_stopping_worker_waits_for_background_releases(client, monkeypatch, failures, limit, left):
    call, outage, stop = Rpc.call, iter([True] * failures), threading.Event()

    async def flaky(rpc, request, **options):
        if isinstance(request, ReleaseRequest) and next(outage, False):
            raise admit.RpcError("UNAVAILABLE", "", "down")
        return await call(rpc, request, **options)

    monkeypatch.setattr(Rpc, "call", flaky)
    monkeypatch.setattr("admit._worker._AWAIT_RELEASES", limit)
    client.schedule(POOL, "acme", "job")
    client.work(POOL, lambda claim: stop.set(), stop=stop, ttl=60)
    assert len(entries("due", POOL)) == left


def test_asyncio_work_is_cancelled_and_expires(node):
    async def main():
        async with admit.AsyncClient(node.address) as client:
            with pytest.raises(admit.LeaseLost, match="MAX_HOLD"):
                async with client.permit(POOL, "acme", max_hold=1):
                    await asyncio.sleep(60)
            await client.schedule_many(POOL, [{"tenant": "acme", "key": key, "max_hold": 1} for key in keys])
            worker = asyncio.create_task(client.work(POOL, lambda claim: asyncio.sleep(600), 4))
            await asyncio.to_thread(until, lambda: not entries("due", POOL))
            worker.cancel()
            await asyncio.wait([worker])

    keys = "abcdefgh"
    asyncio.run(main())
    assert failure_codes(POOL) == dict.fromkeys(keys, "admit.max_hold")


@pytest.mark.parametrize("options", [{"ttl": 6}, {"ttl": 30, "max_hold": 9}])
def test_a_renewal_learns_of_a_revocation(node, client, options):
    with pytest.raises(admit.LeaseLost, match="REVOKED"), client.permit(POOL, "a", worker_id="w1", **options) as permit:
        revoke(node, "w1")
        assert permit.lost.wait(60)


def test_a_release_learns_of_a_revocation(node, client):
    with pytest.raises(admit.LeaseLost, match="REVOKED"), client.permit(POOL, "acme", worker_id="w1", ttl=60):
        revoke(node, "w1")


def test_a_misspelt_key_is_an_invalid_argument_in_every_call(client):
    keys = {"usr": "ada"}
    for call in (
        lambda: client.take("control", "acme", keys=keys),
        lambda: client.schedule("control", "acme", "a", keys=keys),
    ):
        with pytest.raises(admit.RpcError, match="usr") as raised:
            call()
        assert (raised.value.code, raised.value.reason) == ("INVALID_ARGUMENT", "INVALID_FIELD")
