"""A job's request to stop, or a refusal of what it schedules, concerns only that job."""

import asyncio
import copy
import multiprocessing
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from multiprocessing.pool import ThreadPool

import pytest
from concurrency import in_event_loop
from fake_cluster import FakeCluster

import admit
from admit._schedule import _result
from admit.testing import make_claim, shed_error
from admit.v1 import permit_pb2 as pb
from admit.v1.admission_service_pb2 import ReleaseRequest
from admit.v1.due_work_service_pb2 import ScheduleResult
from admit.v1.shedding_pb2 import Shedding

Step = Callable[[admit.Claim], object]


def releases(cluster: FakeCluster, handler: Callable[[list[admit.Claim]], object], in_block: bool = False) -> str:
    """Handle the due jobs as one batch. Return each job's stop reason, or else its outcome."""
    seen = []

    def respond(request: ReleaseRequest) -> str:
        how = pb.StopReason.Name(request.stop_reason) if request.stop_reason else pb.Outcome.Name(request.outcome)
        seen.append(f"{request.token}:{how.removeprefix('STOP_REASON_').removeprefix('OUTCOME_')}")
        return "RELEASED"

    cluster.respond = respond
    if in_block:
        cluster.claim_once(handler)
    else:
        cluster.work_once("work_batches", handler)
    return " ".join(sorted(seen))


def skip(job: admit.Claim) -> None:
    with suppress(admit.LeaseLost):
        job.check()


def fail(job: admit.Claim) -> None:
    try:
        job.check()
    except admit.LeaseLost as lost:
        job.fail(lost)


def catch_errors(job: admit.Claim) -> None:
    with suppress(Exception):
        job.check()


def in_thread_pool(job: admit.Claim) -> None:
    with ThreadPoolExecutor() as pool:
        pool.submit(job.check).result()


def in_multiprocessing_thread(job: admit.Claim) -> None:
    with ThreadPool(1) as pool:
        pool.apply_async(job.check).get(timeout=10)


def in_forgotten_thread(job: admit.Claim) -> None:
    with ThreadPoolExecutor() as pool:
        pool.submit(job.check)


def in_queue_consumer(job: admit.Claim) -> None:
    survived = threading.Event()

    def consume() -> None:
        catch_errors(job)
        survived.set()

    threading.Thread(target=consume).start()
    assert survived.wait(10)


def in_task_group(job: admit.Claim) -> None:
    async def main() -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(asyncio.to_thread(job.check))

    with ThreadPoolExecutor() as pool:
        pool.submit(asyncio.run, main()).result()


def with_an_error(job: admit.Claim) -> None:
    try:
        job.check()
    except admit.LeaseLost as lost:
        raise BaseExceptionGroup("sending failed", [lost, OSError()]) from None


@pytest.mark.parametrize(
    ("step", "other"),
    [
        (skip, "DONE"),
        (fail, "DONE"),
        (in_forgotten_thread, "DONE"),
        (in_queue_consumer, "DONE"),
        (catch_errors, "CANCELLED"),
        (in_thread_pool, "CANCELLED"),
        (in_multiprocessing_thread, "CANCELLED"),
        (in_task_group, "CANCELLED"),
        (with_an_error, "FAILED"),
    ],
)
def test_one_job_of_a_batch_is_stopped(fake_cluster: FakeCluster, step: Step, other: str) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0]._ask_to_stop("MAX_HOLD")
        for job in batch:
            step(job)

    assert releases(fake_cluster, handler) == f"a:MAX_HOLD b:{other}"


@pytest.mark.parametrize("step", [skip, fail, in_forgotten_thread, catch_errors])
def test_a_deploy_loses_no_job(fake_cluster: FakeCluster, step: Step) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        for job in batch:
            job._ask_to_stop("DRAINED")
        for job in batch:
            step(job)

    assert releases(fake_cluster, handler) == "a:SHUTDOWN b:SHUTDOWN"


@pytest.mark.parametrize("in_block", [False, True])
@pytest.mark.parametrize(
    ("reason", "stopped", "expected"),
    [
        ("DRAINED", "abcde", "b:SHUTDOWN c:SHUTDOWN"),
        ("CANCELLED", "b", "b:CANCELLED c:CANCELLED"),
        ("MAX_HOLD", "b", "b:MAX_HOLD c:CANCELLED"),
        ("MAX_HOLD", "abcde", "b:MAX_HOLD c:CANCELLED"),
    ],
)
def test_a_check_caught_outside_the_loop_loses_no_job(
    fake_cluster: FakeCluster, reason: str, stopped: str, expected: str, in_block: bool
) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[3].set_done()
        batch[4].fail(admit.Dead())
        with suppress(admit.LeaseLost):
            for job in batch:
                job.check()
                for each in batch:
                    if each.key in stopped:
                        each._ask_to_stop(reason)

    fake_cluster.due = list("abcde")
    assert releases(fake_cluster, handler, in_block) == f"a:DONE {expected} d:DONE e:DEAD"


def test_a_handler_that_gives_the_stopped_job_a_result_completes_the_others(fake_cluster: FakeCluster) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0]._ask_to_stop("MAX_HOLD")
        fail(batch[0])

    assert releases(fake_cluster, handler) == "a:MAX_HOLD b:DONE"


def test_a_check_in_another_process_spends_only_its_jobs_attempt(fake_cluster: FakeCluster) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        stale = copy.copy(batch[0])
        stale._hold_ends = 0  # only the other process sees that max_hold has passed
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            pool.apply_async(stale.check).get(timeout=30)

    assert releases(fake_cluster, handler) == "a:FAILED b:CANCELLED"


def test_a_stopped_job_can_be_checked_in_another_process(fake_cluster: FakeCluster) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0]._ask_to_stop("MAX_HOLD")
        assert copy.copy(batch[0]).lost.is_set()
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            pool.map_async(admit.Claim.check, batch).get(timeout=30)

    assert releases(fake_cluster, handler) == "a:MAX_HOLD b:CANCELLED"


def test_a_batch_that_reaches_its_max_hold_spends_every_attempt(fake_cluster: FakeCluster) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        for job in batch:
            job._hold_ends = 0
        batch[0].check()

    assert releases(fake_cluster, handler) == "a:MAX_HOLD b:MAX_HOLD"


def test_the_stop_of_a_job_outside_the_batch_spends_attempts(fake_cluster: FakeCluster) -> None:
    other = make_claim("other")
    other._ask_to_stop("CANCELLED")
    assert releases(fake_cluster, lambda _: other.check()) == "a:FAILED b:FAILED"


@in_event_loop
async def test_only_the_handlers_own_task_passes_except_exception() -> None:
    job = make_claim("a")
    job._start_job()
    job._ask_to_stop("CANCELLED")

    async def send() -> None:
        job.check()

    assert [isinstance(error, Exception) for error in await asyncio.gather(send(), return_exceptions=True)] == [True]
    with pytest.raises(admit.LeaseLost), suppress(Exception):
        await send()


def test_an_acquired_permit_raises_an_ordinary_error(client: admit.Client) -> None:
    with pytest.raises(admit.LeaseLost), client.permit("jobs", "acme") as permit:
        permit._ask_to_stop("MAX_HOLD")
        with pytest.raises(admit.AdmitError):
            permit.check()


@pytest.mark.parametrize(("step", "raised"), [(admit.Claim.check, admit.AdmitError), (in_task_group, ExceptionGroup)])
def test_a_claim_block_raises_an_ordinary_error(client: admit.Client, step: Step, raised: type[Exception]) -> None:
    client.schedule("jobs", "acme", "job")
    with pytest.raises(raised), client.claim("jobs") as claimed:
        claimed.claims[0]._ask_to_stop("CANCELLED")
        step(claimed.claims[0])


def refusal(**fields: object) -> admit.AdmitError:
    error = _result(ScheduleResult(**fields), Shedding())
    assert isinstance(error, admit.AdmitError)
    return error


def bulk(*errors: admit.AdmitError) -> admit.ScheduleError:
    return admit.ScheduleError(["key"] * (len(errors) + 1), ["SCHEDULED", *errors])


OVERSIZED = refusal(status="STATUS_SHED", reason="REASON_NEVER_GRANTABLE")
FULL = refusal(status="STATUS_SHED", reason="REASON_QUEUE_FULL")
*INVALID, MOVED = (
    refusal(status="STATUS_ERROR", error={"reason": reason})
    for reason in ("INVALID_FIELD", "UNKNOWN_CATEGORY", "UNKNOWN_TENANT", "POOL_MOVED")
)


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (OVERSIZED, "DEAD"),
        (bulk(*INVALID), "DEAD"),
        (ExceptionGroup("fan out", [bulk(OVERSIZED), OVERSIZED]), "DEAD"),
        (FULL, "FAILED"),
        (bulk(OVERSIZED, FULL), "FAILED"),
        (bulk(MOVED), "FAILED"),
        (ExceptionGroup("fan out", [OVERSIZED, OSError()]), "FAILED"),
        (shed_error("NEVER_GRANTABLE"), "FAILED"),  # of a permit
    ],
)
def test_a_permanent_refusal_ends_only_its_job(fake_cluster: FakeCluster, error: Exception, outcome: str) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0].fail(error)
        raise error

    assert releases(fake_cluster, handler) == f"a:{outcome} b:FAILED"


def test_a_refused_single_call_is_explained(client: admit.Client, caplog: pytest.LogCaptureFixture) -> None:
    stop = threading.Event()

    def handler(_: admit.Claim) -> None:
        stop.set()
        client.schedule("jobs", "globex", "invoice", category="typo")

    client.schedule("jobs", "acme", "fan-out")
    client.work("jobs", handler, stop=stop)
    assert client.job("jobs", "acme", "fan-out").state == "DEAD"
    assert "'fan-out' of tenant 'acme' is dead, because a retry would be refused too" in caplog.text
