import json
import pickle
import sys
import threading
import time
from datetime import UTC, datetime, timedelta, timezone

import pytest
from programs import TESTS, entries, run, until

import admit
from admit._rpc import Rpc
from admit.v1.admission_service_pb2 import NextDueResponse


def test_permit_is_renewed_and_released(client):
    @client.permit("jobs", "acme", lock_key="report", wait=0)
    def double(n):
        return 2 * n

    with client.permit("jobs", "acme", lock_key="report", ttl=2):
        time.sleep(2.5)
        with pytest.raises(admit.ShedError, match="LOCK_BUSY"):
            double(1)
    assert [double(1), double(2)] == [2, 4]


def test_generated_request_ids_end_with_their_permits(client):
    def request_ids() -> int:
        [pool] = json.loads(run("admitctl", "health", "jobs", "-o", "json"))["pools"]
        return next(int(limit.get("used", 0)) for limit in pool["limits"] if limit["limit"] == "request_ids")

    with client.permit("jobs", "acme"):
        assert request_ids() == 1
    assert request_ids() == 0


def test_denial_has_details(client):
    with client.permit("tokens", "acme", cost=10) as permit:
        permit.set_actual_cost(4)
    client.take("tokens", "acme", cost=5, wait=0)
    with pytest.raises(admit.ShedError) as denied:
        client.take("tokens", "acme", cost=2, wait=timedelta(milliseconds=50))
    shed = pickle.loads(pickle.dumps(denied.value))
    assert (shed.reason, shed.limits[0].name, len(shed.shedding.lanes)) == ("POOL_RATE", "provider", 1)
    assert 3000 < shed.retry_after <= 3600
    with pytest.raises(admit.ShedError, match="NEVER_GRANTABLE"):
        client.take("tokens", "acme", cost=11)


def test_wait_spans_several_calls(client, monkeypatch):
    monkeypatch.setattr("admit._wait.CALL", 0.2)
    run("admitctl", "acquire", "single", "--tenant=acme", "--ttl=1s")
    with client.permit("single", "acme", wait=3600) as permit:
        assert permit.fence == 2


def test_throttled_pauses_the_pool_unless_it_names_a_wrong_bucket(client):
    for bucket in ["typo", "not a name", ""]:
        with pytest.raises(admit.Throttled), client.permit("tokens", "acme", wait=0):
            raise admit.Throttled(60, bucket=bucket)
    with pytest.raises(admit.ShedError, match="PROVIDER_PAUSED"):
        client.take("tokens", "other", wait=0)


def test_lost_lease_is_reported(client):
    with pytest.raises(admit.LeaseLost), client.permit("jobs", "acme", ttl=2) as permit:
        run("admitctl", "release", permit.token)
        assert permit.lost.wait(30)


def test_schedule(client):
    tomorrow = datetime.now(timezone(timedelta(hours=9))) + timedelta(days=1)
    assert [client.schedule("jobs", "acme", "a", due_at=tomorrow) for _ in range(2)] == ["SCHEDULED", "UNCHANGED"]
    assert abs(datetime.fromisoformat(entries("due", "jobs")["a"]["due_at"]) - tomorrow) < timedelta(minutes=1)
    with pytest.raises(admit.RpcError, match="UNKNOWN_CATEGORY"):
        client.schedule("jobs", "acme", "b", category="typo")
    client.unschedule("jobs", "acme", "a")
    client.unschedule("jobs", "acme", "a")
    assert not entries("due", "jobs")


def test_bad_input(client):
    async def coroutine(_):
        pass

    for message, call in {
        "unknown option 'lockKey'": lambda: client.permit("jobs", "a", lockKey="k"),
        "tenant must be str": lambda: client.permit("jobs", 7),
        "cost must be int": lambda: client.take("jobs", "a", cost=True),
        "cost_if_lost must be from 1 to 2.53, got 0": lambda: client.permit("jobs", "a", cost_if_lost=0),
        "wait must be 0 or more": lambda: client.take("jobs", "a", wait=float("nan")),
        "due_at must be datetime": lambda: client.schedule("jobs", "a", "k", due_at=time.time()),
        "no time zone": lambda: client.schedule("jobs", "a", "k", due_at=datetime.now()),
        "not both": lambda: client.schedule("jobs", "a", "k", due_at=datetime.now(UTC), due_in=1),
        "lanes must be list": lambda: client.work("jobs", print, lanes="bulk"),
        "categories must be list": lambda: client.work("jobs", print, categories="export"),
        "concurrency must be at least 1": lambda: client.work("jobs", print, 0),
        "use AsyncClient": lambda: client.work("jobs", coroutine),
        "is async": lambda: client.permit("jobs", "a")(coroutine),
        "invalid address": lambda: admit.Client("localhost"),
        "requires TLS": lambda: admit.Client(token="secret"),
    }.items():
        with pytest.raises((TypeError, ValueError), match=message):
            call()
    with pytest.raises(admit.RpcError, match="POOL_NOT_FOUND"):
        client.work("typo", print)


def test_worker_outcomes(client):
    errors = {"done": None, "failed": OSError(), "dead": admit.Dead(), "throttled": admit.Throttled(60)}
    client.schedule_many("jobs", [{"tenant": "acme", "key": key, "max_attempts": 1} for key in errors])
    stop = threading.Event()
    together = threading.Barrier(len(errors), stop.set, timeout=30)

    def handle(claim):
        together.wait()
        if error := errors[claim.key]:
            raise error

    client.work("jobs", handle, len(errors), stop=stop)
    assert list(entries("due", "jobs")) == ["throttled"]
    outcomes = {key: entry["history"][0]["outcome"] for key, entry in entries("dead", "jobs").items()}
    assert outcomes == {"failed": "OUTCOME_FAILED", "dead": "OUTCOME_DEAD"}


def test_job_interrupted_by_drain_is_kept(client):
    client.schedule("jobs", "acme", "slow")
    stop = threading.Event()
    client.work("jobs", lambda claim: (stop.set(), claim.lost.wait(30), claim.check()), stop=stop, drain_timeout=0)
    assert entries("due", "jobs")["slow"]["state"] == "ENTRY_STATE_QUEUED"


def test_batches(client):
    client.schedule_many("batches", [{"tenant": "acme", "key": key} for key in "abcdef"])
    stop, seen = threading.Event(), []

    def handle(claims):
        seen.append("".join(claim.key for claim in claims))
        claims[1].fail(admit.Dead())
        if len(seen) == 2:
            stop.set()

    client.work_batches("batches", handle, stop=stop)
    assert (seen, list(entries("dead", "batches")), entries("due", "batches")) == (["abc", "def"], ["b", "e"], {})


def test_credentials(start_node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run("admitctl", "certs", "init", "node=127.0.0.1", "--client=app", "--dir=.")
    (tmp_path / "token").write_text(run("admitctl", "token", "new", "app", "--role=admin", "--file=tokens"))
    run("admitctl", "token", "new", "app", "--certificate", "--file=tokens")
    start_node("--tls-cert=node.crt", "--tls-key=node.key", "--tls-client-ca=ca.crt", "--tokens-file=tokens")
    monkeypatch.setenv("ADMIT_CA_CERT", "ca.crt")
    for options in ({"token_file": tmp_path / "token"}, {"cert": "app.crt", "cert_key": "app.key"}):
        with admit.Client(**options) as client:
            assert client.take("email", "acme").tenant == "acme"
    with admit.Client(token="wrong") as client, pytest.raises(admit.RpcError, match="UNAUTHENTICATED"):
        client.take("email", "acme")


def test_a_worker_logs_each_rejection(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    stop, polls = threading.Event(), []

    async def call(_: Rpc, request: object, **__: object) -> tuple[NextDueResponse, float]:
        polls.append(request)
        if len(polls) == 3:
            stop.set()
        if len(polls) > 1:
            raise admit.RpcError("UNAUTHENTICATED", "UNAUTHENTICATED", "authentication failed")
        return NextDueResponse(), 0

    monkeypatch.setattr(Rpc, "call", call)
    with admit.Client("127.0.0.1:1") as client:
        client.work("jobs", print, stop=stop)
    assert caplog.text.count("admit rejected the credential") == 2


def test_unix_socket(node, spawn, tmp_path):
    path = tmp_path / "s"
    spawn("admitd", "sidecar", f"--listen=unix:{path}", f"--upstream={node.address}", "--http-addr=")
    until(path.exists)
    with admit.Client(f"unix:{path}") as client, client.permit("jobs", "acme") as permit:
        assert permit.fence == 1


@pytest.mark.parametrize("parent", ["idle", "polling", "asyncio"])
def test_fork(node, spawn, parent):
    process = spawn(sys.executable, TESTS / "forking.py", parent)
    assert process.wait(120) == 0, process.log.read_text()
    assert "skipping fork() handlers" not in process.log.read_text()


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_closing_a_client_keeps_the_runtime_for_forks(node, spawn):
    process = spawn(sys.executable, TESTS / "closing.py")
    assert process.wait(120) == 0, process.log.read_text()


def test_outage_ends_an_unlimited_wait(free_port, monkeypatch):
    sleep, slept = time.sleep, []

    def counting_sleep(seconds):
        if threading.current_thread() is threading.main_thread():
            slept.append(seconds)
        assert sum(slept) <= 0.5, "still retrying after retry_for"
        sleep(seconds)

    monkeypatch.setattr(time, "sleep", counting_sleep)
    client = admit.Client(f"127.0.0.1:{free_port}", retry_for=0.5)
    with client, pytest.raises(admit.RpcError, match="UNAVAILABLE"):
        client.take("jobs", "acme")
