import asyncio
import os
import socket
import sys
import threading
from datetime import UTC, datetime, timedelta

import pytest
from programs import TESTS

import admit


@pytest.fixture
def node(start_node):
    return start_node("--policy-file", TESTS / "plans.yaml")


def run_one(client, handler=lambda claim: None, pool="jobs", **options):
    stop = threading.Event()

    def once(claim):
        stop.set()
        handler(claim)

    client.work(pool, once, stop=stop, **options)


def die(claim):
    raise admit.Dead


def test_states_of_a_key_that_runs_twice(client):
    seen = []
    assert client.job("jobs", "acme", "a") == admit.Job("UNKNOWN")
    client.schedule("jobs", "acme", "a")
    run_one(client, lambda claim: seen.append(client.job("jobs", "acme", "a")))
    name = f"{socket.gethostname()[:64]}:{os.getpid()}"
    assert seen == [admit.Job("RUNNING", 1, name)]
    done = client.wait_for_job("jobs", "acme", "a")
    assert (done.state, done.attempts, done.worker_id, bool(done.finished_at)) == ("DONE", 1, name, True)
    assert list(client.job("jobs", "acme", "forgotten").records_since.values()) == [done.finished_at]
    assert client.job("jobs", "other", "forgotten").records_since == {}

    client.schedule("jobs", "acme", "a", due_in=3600)
    assert client.job("jobs", "acme", "a").due_at > done.finished_at
    with pytest.raises(TimeoutError, match="job 'a' of tenant 'acme' is still QUEUED"):
        client.wait_for_job("jobs", "acme", "a", timeout=0.1)
    client.unschedule("jobs", "acme", "a")
    assert client.wait_for_job("jobs", "acme", "a").state == "CANCELLED"


def test_a_finished_job_reports_its_delays(client):
    def throttled(claim):
        raise admit.Throttled(0.01)

    def failed(claim):
        raise KeyError

    client.schedule("jobs", "acme", "a", due_at=datetime.now(UTC) - timedelta(hours=1))
    run_one(client, throttled)
    assert client.job("jobs", "acme", "a").throttles is None
    run_one(client, die)
    dead = client.job("jobs", "acme", "a")
    assert (dead.state, dead.throttles, dead.last_failure_code, dead.waited > 3600) == ("DEAD", 1, "Dead", True)
    client.redrive("jobs", "acme", "a")
    run_one(client, failed)
    client.run_now("jobs", "acme", "a")
    run_one(client)
    done = client.job("jobs", "acme", "a")
    assert (done.state, done.throttles, done.failure_code, done.last_failure_code) == ("DONE", 1, "", "KeyError")
    assert done.waited > dead.waited


def test_a_cancel_reports_what_it_found(client):
    found = [client.unschedule("jobs", "acme", "a")]
    client.schedule("jobs", "acme", "a")
    found.append(client.unschedule("jobs", "acme", "a"))
    client.schedule("jobs", "acme", "a")
    run_one(client, lambda claim: found.append(client.unschedule("jobs", "acme", "a")))
    client.schedule("jobs", "acme", "a")
    run_one(client)
    found.append(client.unschedule("jobs", "acme", "a"))
    assert found == ["UNKNOWN", "CANCELLED", "RUNNING", "DONE"]


def test_a_pool_without_records_does_not_guess(client):
    client.schedule("unrecorded", "acme", "a")
    run_one(client, pool="unrecorded")
    assert client.wait_for_job("unrecorded", "acme", "a").state == "UNKNOWN"


def test_redrive_takes_only_its_key(client):
    client.schedule("jobs", "acme", "order-10")
    run_one(client, die)
    for key in ("order-1", "ship"):
        client.schedule("jobs", "acme", key, lock_key="order", ordered=True)
    run_one(client, die, worker_id="mine")
    dead = client.wait_for_job("jobs", "acme", "order-1")
    assert (dead.state, dead.worker_id, dead.failure_code, bool(dead.finished_at)) == ("DEAD", "mine", "Dead", True)
    with pytest.raises(TimeoutError, match="behind the dead letter 'order-1'"):
        client.wait_for_job("jobs", "acme", "ship", timeout=0)
    for tenant, key in (("", "order-1"), ("acme", "")):
        with pytest.raises(ValueError, match="must not be empty"):
            client.redrive("jobs", tenant, key)
    assert [client.redrive("jobs", "acme", "order-1") for _ in range(2)] == [True, False]
    assert [client.job("jobs", "acme", key).state for key in ("order-1", "order-10")] == ["QUEUED", "DEAD"]


def test_async_wait(node):
    async def main():
        stop = asyncio.Event()

        async def fail_once(claim):
            if not runs:
                runs.append(claim.key)
                raise admit.Dead

        async with admit.AsyncClient() as client:
            await client.schedule("jobs", "acme", "a", due_in=0.1)
            worker = asyncio.create_task(client.work("jobs", fail_once, stop=stop))
            assert (await client.wait_for_job("jobs", "acme", "a", timeout=90)).state == "DEAD"
            assert await client.redrive("jobs", "acme", "a")
            assert (await client.wait_for_job("jobs", "acme", "a", timeout=90)).state == "DONE"
            assert (await client.job("jobs", "acme", "a")).state == "DONE"
            stop.set()
            await worker

    runs = []
    asyncio.run(main())


def test_a_forked_worker_has_its_own_name(node, spawn, client):
    for key in ("parent", "child"):
        client.schedule("jobs", "acme", key)
    process = spawn(sys.executable, TESTS / "forking_worker.py")
    assert process.wait(90) == 0, process.log.read_text()
    pids = [client.job("jobs", "acme", key).worker_id.rpartition(":")[2] for key in ("parent", "child")]
    assert pids == [str(process.pid), process.expect(r"child (\d+)")[1]]


def test_run_now_passes_a_node_that_is_down(node, client, free_port):
    client.schedule("jobs", "acme", "a", due_in=3600)
    with admit.Client(f"127.0.0.1:{free_port},{node.address}") as other:
        assert other.run_now("jobs", "acme", "a") == "QUEUED"


@pytest.mark.slow("outlasts a lease")
def test_claim_renews_its_jobs_and_gives_each_its_outcome(client):
    async def main():
        async with admit.AsyncClient() as dispatcher, dispatcher.claim("jobs", ttl=3) as claimed:
            await asyncio.sleep(4)
            by_tenant = {claim.tenant: claim for claim in claimed.claims}
            by_tenant["done"].set_done()
            by_tenant["dead"].fail(admit.Dead())
            raise KeyError

    with client.claim("jobs") as idle:
        assert (idle.claims, len(idle.shedding.lanes)) == ((), 1)
    tenants = ("done", "dead", "failed")
    client.schedule_many("jobs", [{"tenant": tenant, "key": "a"} for tenant in tenants])
    with pytest.raises(KeyError):
        asyncio.run(main())
    jobs = [client.job("jobs", tenant, "a") for tenant in tenants]
    assert [f"{job.state} {job.failure_code}" for job in jobs] == ["DONE ", "DEAD Dead", "QUEUED KeyError"]
    with pytest.raises(ValueError, match="size must be from 1 to 1000, got 0"), client.claim("jobs", 0):
        pass


@pytest.mark.parametrize("error", [admit.NothingFound(), ExceptionGroup("polls", [admit.NothingFound()])])
def test_nothing_found_completes_no_job_of_a_claim_block(client, error):
    client.schedule("jobs", "unreached", "a")
    with pytest.raises(type(error)), client.claim("jobs"):
        raise error
    assert client.job("jobs", "unreached", "a").state == "QUEUED"
