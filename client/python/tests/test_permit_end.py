"""What e2e/conformance cannot show of docs/reference/permits.md."""

import asyncio
import pickle
import runpy
import threading
import time
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest
from programs import entries, save_examples

import admit
from admit._late_costs import LateCosts
from admit._limited_log import flush_logs
from admit._outcome import outcome_fields
from admit.testing import make_claim
from admit.v1 import permit_pb2 as pb
from admit.v1.admission_service_pb2 import BatchReleaseResponse, ReleaseResponse, RenewResult

pytestmark = pytest.mark.slow("waits for time limits")


def test_a_block_that_finishes_after_max_hold_raises_nothing(client: admit.Client) -> None:
    with client.permit("jobs", "acme", max_hold=4):
        time.sleep(4.2)


def test_a_request_to_stop_on_one_claim_keeps_the_whole_batch(client: admit.Client) -> None:
    stop = threading.Event()

    def handler(claims: list[admit.Claim]) -> None:
        stop.set()
        claims[0].lost.wait(60)
        claims[1].set_done()

    client.schedule_many("batches", [{"tenant": "acme", "key": key, "max_attempts": 1} for key in "abc"])
    client.work_batches("batches", handler, stop=stop, drain_timeout=0)
    assert set(entries("due", "batches")) == {"a", "c"}


def test_max_hold_counts_after_an_earlier_request_to_stop() -> None:
    claim = make_claim("job")
    claim._ask_to_stop("DRAINED")
    renewal = RenewResult(result=pb.LEASE_RESULT_RENEWED, hold_left={"seconds": 1})
    claim._renewed(renewal, time.monotonic() - 2)
    with pytest.raises(admit.LeaseLost, match="DRAINED"):
        claim.check()
    claim._outcome = outcome_fields(claim, None, None)
    assert claim._outcome["stop_reason"] == pb.STOP_REASON_MAX_HOLD
    assert claim._grace_from <= time.monotonic()


def test_only_the_late_costs_that_fail_are_reported(client: admit.Client, caplog: pytest.LogCaptureFixture) -> None:
    permits = []
    for _ in range(5):
        with client.permit("jobs", "acme") as permit:
            permits.append(permit)
    permits[2].token = "unknown"
    for permit in permits:
        permit.set_actual_cost(7)
    client.close()
    flush_logs()
    assert caplog.text.count("was not charged") == 1
    permit._released_at -= 601
    with pytest.raises(admit.AdmitError, match="set it within 600 s"):
        permit.set_actual_cost(8)


@pytest.mark.parametrize("raises", [False, True])
def test_seeing_one_cancel_keeps_the_unmarked_claims(
    client: admit.Client, caplog: pytest.LogCaptureFixture, raises: bool
) -> None:
    stop = threading.Event()

    def handler(claims: list[admit.Claim]) -> None:
        stop.set()
        claims[0].set_done()
        client.unschedule("batches", "acme", "b")
        claims[1].lost.wait(60)
        if raises:
            claims[1].check()

    client.schedule_many("batches", [{"tenant": "acme", "key": key} for key in "abc"])
    client.work_batches("batches", handler, stop=stop, ttl=6)
    assert set(entries("due", "batches")) == {"c"}
    assert ("has called set_done()" in caplog.text) != raises


def test_a_cancelled_task_keeps_only_the_unmarked_claims(client: admit.Client) -> None:
    stop = threading.Event()

    async def handler(claims: list[admit.Claim]) -> None:
        stop.set()
        claims[0].set_done()
        await asyncio.sleep(60)

    async def main() -> None:
        async with admit.AsyncClient() as worker:
            await worker.work_batches("batches", handler, stop=stop, drain_timeout=0)

    client.schedule_many("batches", [{"tenant": "acme", "key": key} for key in "abc"])
    asyncio.run(main())
    assert set(entries("due", "batches")) == {"b", "c"}


def test_a_block_that_counts_as_stopped_is_told_of_set_done(client: admit.Client) -> None:
    with pytest.raises(admit.LeaseLost, match="set_done"), client.permit("jobs", "acme", max_hold=2) as permit:
        permit.lost.wait(60)


def test_the_thread_recipe_holds_its_claim(client: admit.Client, tmp_path: Path) -> None:
    stop, states = threading.Event(), []

    def charge(claim: admit.Claim) -> None:
        stop.set()
        claim.lost.wait(60)
        time.sleep(1)  # for a release that must not come
        states.append(client.job("jobs", "acme", "order").state)

    async def main() -> None:
        recipe = runpy.run_path(str(tmp_path / "threaded.py"), {"charge": charge})
        async with admit.AsyncClient() as worker:
            await worker.work("jobs", recipe["handle"], stop=stop, drain_timeout=0)

    save_examples("docs/reference/permits.md", tmp_path)
    client.schedule("jobs", "acme", "order")
    asyncio.run(main())
    assert (states, entries("due", "jobs")) == (["RUNNING"], {})


def test_a_cost_after_take_warns_once_for_each_pool(client: admit.Client, caplog: pytest.LogCaptureFixture) -> None:
    for pool in ("tokens", "tokens", "jobs"):
        client.take(pool, "acme").set_actual_cost(500)
    assert caplog.text.count("a rate-only grant") == 2


@pytest.mark.parametrize("count", [1, 3])
def test_a_late_cost_with_a_wrong_meter_warns(caplog: pytest.LogCaptureFixture, count: int) -> None:
    ignored = ReleaseResponse(settled_late=True, bucket_ignored=True)
    response = ignored if count == 1 else BatchReleaseResponse(results=[{"response": ignored}] * count)
    claim = make_claim("job")
    claim.set_actual_costs({"typo": 1})
    asyncio.run(LateCosts(Mock(call=AsyncMock(return_value=(response, 0))))._send([claim] * count))
    assert caplog.text.count("cannot affect one of ['typo']") == count


def test_reporting_one_name_keeps_the_others() -> None:
    claim = make_claim("job")
    for report in (claim.set_actual_costs, claim.set_observed):
        report({"input": 100, "output": 1})
        report({"output": 50})
        with pytest.raises(ValueError, match="together must have at most 32 names, got 33"):
            report({f"m{i}": 1 for i in range(31)})
    request = claim._release_request()
    assert dict(request.actual_costs) == dict(request.observed) == {"input": 100, "output": 50}


def test_an_empty_report_withdraws_the_earlier_ones() -> None:
    claim = make_claim("job")
    for report in (claim.set_actual_costs, claim.set_observed):
        report({"input": 0})
        report({})
    request = claim._release_request()
    assert dict(request.actual_costs) == dict(request.observed) == {}


def test_a_claim_with_reported_costs_can_go_to_a_process_pool() -> None:
    claim = make_claim("job")
    claim.set_actual_costs({"input": 100})
    assert pickle.loads(pickle.dumps(claim)).key == "job"
