"""Provider calls that tenants share. e2e/shared_calls_test.go has the faults."""

import asyncio
import threading
from pathlib import Path

import pytest

import admit

POLICY = (Path(__file__).parents[2] / "testdata/shared-calls.yaml").read_text()


@pytest.mark.slow("waits for a pause")
@pytest.mark.parametrize("blocking", [True, False])
def test_each_job_has_its_own_result_and_only_a_429_spares_a_started_call(admit_node, blocking):
    node, stop, calls = admit_node(POLICY), threading.Event(), []
    client = node.client
    client.schedule_many("jobs", [{"tenant": tenant, "key": "k", "max_attempts": 1} for tenant in "ab"])

    def send(batch):
        jobs = {job.tenant: job for job in batch}
        calls.append("".join(sorted(jobs)))
        if len(calls) == 1:
            raise admit.NotStarted
        if len(calls) == 2:
            jobs["b"].fail(admit.Dead())
            raise admit.Throttled
        if len(calls) == 3:
            jobs["a"].fail(admit.Throttled())  # concerns only the job, so the call is charged
        else:
            stop.set()

    async def send_async(batch):
        send(batch)

    async def work_async():
        async with admit.AsyncClient(node.address) as worker:
            await worker.work_batches("jobs", send_async, **options)

    options = {"lanes": ["default"], "call_pool": "calls", "stop": stop}
    if blocking:
        client.work_batches("jobs", send, **options)
    else:
        asyncio.run(work_async())
    assert calls == ["ab", "ab", "a", "a"]
    assert [client.job("jobs", tenant, "k").state for tenant in "ab"] == ["DONE", "DEAD"]
    accounts = [("jobs", "a"), ("jobs", "b"), ("calls", "jobs")]
    assert [client.quota(*account).buckets["quota"].remaining for account in accounts] == [99, 99, 97]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"call_pool": "calls"}, "exactly one lane"),
        ({"call_pool": "calls", "lanes": ["a", "b"]}, "exactly one lane"),
        ({"call_pool": "jobs", "lanes": ["a"]}, "a pool of its own"),
    ],
)
def test_wrong_options(options, message):
    with admit.Client("127.0.0.1:1") as client, pytest.raises(ValueError, match=message):
        client.work_batches("jobs", print, **options)
