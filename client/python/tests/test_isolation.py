"""A job's request to stop, or a refusal of what it schedules, concerns only that job."""

import asyncio
import copy
import math
import multiprocessing
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from multiprocessing.pool import ThreadPool

import pytest
from concurrency import in_event_loop
from fake_cluster import FakeCluster

import admit
from admit._outcome import caused_by_admit
from admit._schedule import _result, all_accepted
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


@pytest.mark.parametrize("in_block", [False, True])
def test_one_jobs_stop_ends_no_batch(fake_cluster: FakeCluster, in_block: bool) -> None:
    sent = []

    def handler(batch: list[admit.Claim]) -> None:
        batch[1]._ask_to_stop("MAX_HOLD")
        for job in batch:
            job.check()
            if job.lost.is_set():
                job.fail(admit.LeaseLost())
            else:
                sent.append(job.key)

    fake_cluster.due = list("abc")
    assert (releases(fake_cluster, handler, in_block), sent) == ("a:DONE b:MAX_HOLD c:DONE", ["a", "c"])


@pytest.mark.parametrize("in_block", [False, True])
@pytest.mark.parametrize("checked", [0, 3])
def test_jobs_that_have_a_result_do_not_silence_check(fake_cluster: FakeCluster, checked: int, in_block: bool) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0].set_done()
        batch[1].fail(admit.NothingFound())
        batch[2].fail(OSError())
        batch[3]._ask_to_stop("MAX_HOLD")
        skip(batch[checked])

    fake_cluster.due = list("abcd")
    assert releases(fake_cluster, handler, in_block) == "a:DONE b:DONE c:FAILED d:MAX_HOLD"


@pytest.mark.parametrize("in_block", [False, True])
@pytest.mark.parametrize(
    ("state", "stop"),
    [
        ({"_confirm_by": 0}, "UNCONFIRMED"),
        ({"_confirm_by": 0, "_stop_reason": "CANCELLED"}, "CANCELLED"),
        ({"_confirm_by": math.inf, "_hold_ends": 0}, "MAX_HOLD"),
        ({"_loss_reason": "REVOKED", "_stop_reason": "REVOKED"}, "UNCONFIRMED"),
    ],
)
def test_a_lost_lock_ends_its_batch(
    fake_cluster: FakeCluster, state: dict[str, object], stop: str, in_block: bool
) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0].set_done()
        batch[1].fail(admit.NothingFound())
        vars(batch[2]).update(state, _has_lock=True, _stops_in_outage=True)
        skip(batch[2])

    fake_cluster.due = list("abcd")
    assert releases(fake_cluster, handler, in_block) == f"a:DONE b:DONE c:{stop} d:UNCONFIRMED"


def test_a_cancel_keeps_the_lock_and_ends_no_batch(fake_cluster: FakeCluster) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0]._has_lock = True
        batch[0]._ask_to_stop("CANCELLED")
        batch[0].check()
        batch[0].fail(admit.LeaseLost())
        batch[1].set_done()
        batch[0].check()
        checked.set()

    checked = threading.Event()
    assert (releases(fake_cluster, handler), checked.is_set()) == ("a:CANCELLED b:DONE", True)


def test_a_copy_of_a_job_ignores_the_jobs_that_have_a_result(fake_cluster: FakeCluster) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0].set_done()
        batch[2]._ask_to_stop("DRAINED")
        copy.copy(batch[2]).check()
        batch[1].set_done()
        copy.copy(batch[2]).check()

    fake_cluster.due = list("abc")
    assert releases(fake_cluster, handler) == "a:DONE b:DONE c:SHUTDOWN"


@pytest.mark.parametrize(
    "step",
    [
        *(skip, fail, catch_errors),
        *(in_thread_pool, in_multiprocessing_thread, in_forgotten_thread, in_queue_consumer, in_task_group),
    ],
)
def test_a_deploy_loses_no_job(fake_cluster: FakeCluster, step: Step) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        for job in batch:
            job._ask_to_stop("DRAINED")
        for job in batch:
            step(job)

    assert releases(fake_cluster, handler) == "a:SHUTDOWN b:SHUTDOWN"


@pytest.mark.parametrize("in_block", [False, True])
@pytest.mark.parametrize(("reason", "released"), [("DRAINED", "SHUTDOWN"), ("MAX_HOLD", "MAX_HOLD")])
def test_a_check_caught_outside_the_loop_loses_no_job(
    fake_cluster: FakeCluster, reason: str, released: str, in_block: bool
) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[3].set_done()
        batch[4].fail(admit.Dead())
        with suppress(admit.LeaseLost):
            for job in batch:
                job.check()
                for each in batch:
                    each._ask_to_stop(reason)

    fake_cluster.due = list("abcde")
    assert releases(fake_cluster, handler, in_block) == f"a:{released} b:{released} c:{released} d:DONE e:DEAD"


@pytest.mark.parametrize(("stopped", "expected"), [(1, "a:DONE b:DONE"), (2, "a:SHUTDOWN b:SHUTDOWN")])
def test_a_batch_can_be_checked_in_another_process(fake_cluster: FakeCluster, stopped: int, expected: str) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        for job in batch[:stopped]:
            job._ask_to_stop("DRAINED")
        assert copy.copy(batch[0]).lost.is_set()
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            pool.map_async(admit.Claim.check, batch).get(timeout=30)

    assert releases(fake_cluster, handler) == expected


@pytest.mark.parametrize(
    ("result", "outcome"),
    [(admit.Snooze(1), "SNOOZED"), (admit.Dead, "DEAD"), (OSError(), "FAILED"), ("sent", "DONE")],
)
def test_a_returned_error_is_a_raised_one(fake_cluster: FakeCluster, result: object, outcome: str) -> None:
    assert releases(fake_cluster, lambda _: result) == f"a:{outcome} b:{outcome}"


def test_exit_fails_only_its_jobs(fake_cluster: FakeCluster) -> None:
    assert releases(fake_cluster, lambda _: sys.exit(2)) == "a:FAILED b:FAILED"


@pytest.mark.parametrize(
    ("other", "outcome"), [(admit.Snooze(9, refund=True), "NOT_STARTED"), (admit.Snooze(9), "SNOOZED")]
)
def test_a_group_is_refunded_only_if_no_part_used_anything(
    fake_cluster: FakeCluster, other: admit.Snooze, outcome: str
) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0].fail(ExceptionGroup("polls", [admit.Snooze(1, refund=True), other]))

    assert releases(fake_cluster, handler) == f"a:{outcome} b:DONE"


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


def bulk(*errors: admit.AdmitError, dedupe: bool = False) -> admit.ScheduleError:
    with pytest.raises(admit.ScheduleError) as raised:
        all_accepted([{"dedupe": dedupe}, *({} for _ in errors)], ["SCHEDULED", *errors])
    return raised.value


OVERSIZED = refusal(status="STATUS_SHED", reason="REASON_NEVER_GRANTABLE")
FULL = refusal(status="STATUS_SHED", reason="REASON_QUEUE_FULL")
*INVALID, MOVED = (
    refusal(status="STATUS_ERROR", error={"reason": reason})
    for reason in ("INVALID_FIELD", "UNKNOWN_CATEGORY", "UNKNOWN_TENANT", "POOL_MOVED")
)


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (bulk(OVERSIZED), "DEAD"),
        (bulk(*INVALID), "DEAD"),
        (ExceptionGroup("fan out", [bulk(OVERSIZED), bulk(OVERSIZED)]), "DEAD"),
        (OVERSIZED, "FAILED"),
        (bulk(*INVALID, dedupe=True), "FAILED"),
        (FULL, "FAILED"),
        (bulk(OVERSIZED, FULL), "FAILED"),
        (bulk(MOVED), "FAILED"),
        (ExceptionGroup("fan out", [bulk(OVERSIZED), OSError()]), "FAILED"),
        (shed_error("NEVER_GRANTABLE"), "FAILED"),  # of a permit
    ],
)
def test_a_permanent_refusal_ends_only_its_job(fake_cluster: FakeCluster, error: Exception, outcome: str) -> None:
    def handler(batch: list[admit.Claim]) -> None:
        batch[0].fail(error)
        raise error

    assert releases(fake_cluster, handler) == f"a:{outcome} b:FAILED"


def test_admit_causes_only_the_refusals_that_pass() -> None:
    assert all(map(caused_by_admit, [FULL, bulk(FULL, dedupe=True)]))
    assert not any(map(caused_by_admit, [OVERSIZED, *INVALID, MOVED, bulk(FULL), bulk(FULL, OVERSIZED, dedupe=True)]))


def test_a_refusal_that_ends_a_job_is_explained(client: admit.Client, caplog: pytest.LogCaptureFixture) -> None:
    stop = threading.Event()

    def handler(_: admit.Claim) -> None:
        stop.set()
        client.schedule_many("jobs", [{"tenant": "a", "key": "ok"}, {"tenant": "b", "key": "bad", "category": "typo"}])

    client.schedule("jobs", "acme", "fan-out")
    client.work("jobs", handler, stop=stop)
    assert client.job("jobs", "acme", "fan-out").state == "DEAD"
    assert "'fan-out' of tenant 'acme' is dead, because a retry would repeat the accepted jobs" in caplog.text
