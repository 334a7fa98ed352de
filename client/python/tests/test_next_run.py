"""Snooze and set_next_run."""

import math
import pickle
from collections.abc import Callable
from datetime import UTC, datetime, timedelta, timezone
from typing import Any

import pytest
from fake_cluster import FakeCluster
from test_grouped_errors import group, raising

import admit
from admit.testing import make_claim
from admit.v1.admission_service_pb2 import ReleaseRequest

LATER = datetime(2100, 1, 1, 9, tzinfo=timezone(timedelta(hours=-5)))
MINUTE = timedelta(minutes=1)


@pytest.fixture
def sent(fake_cluster: FakeCluster) -> dict[str, ReleaseRequest]:
    """The releases by job key."""
    requests: dict[str, ReleaseRequest] = {}

    def respond(request: ReleaseRequest) -> str:
        requests[request.token] = request
        return "RELEASED"

    fake_cluster.respond = respond
    return requests


def next_run(request: ReleaseRequest) -> datetime | timedelta | None:
    if request.HasField("next_run_at"):
        return request.next_run_at.ToDatetime(UTC)
    return request.next_run_in.ToTimedelta() if request.HasField("next_run_in") else None


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (admit.Snooze(60), MINUTE),
        (admit.Snooze(0), timedelta()),
        (admit.Snooze(until=LATER), LATER),
        (pickle.loads(pickle.dumps(admit.Snooze(until=LATER))), LATER),  # as from a process pool
        (group(admit.Snooze(until=LATER), admit.Snooze(MINUTE), admit.Snooze(300)), MINUTE),
    ],
)
def test_a_snooze_is_no_failure(fake_cluster: FakeCluster, sent: Any, caplog: Any, error: Any, expected: Any) -> None:
    assert fake_cluster.work_once("work", raising(error)) == "a:SNOOZED"
    assert (next_run(sent["a"]), sent["a"].failure_code, caplog.text) == (expected, "", "")


def test_each_job_of_a_batch_has_its_own_next_run(fake_cluster: FakeCluster, sent: Any) -> None:
    def handler(jobs: list[admit.Claim]) -> None:
        for job in jobs:
            job.set_next_run(LATER)
        jobs[0].set_done()
        jobs[1].fail(admit.NothingFound())
        jobs[2].fail(admit.Snooze(0))
        jobs[3].fail(OSError())
        raise admit.Snooze(60)

    fake_cluster.due = list("abcde")
    assert fake_cluster.work_once("work_batches", handler) == "a:DONE b:DONE c:SNOOZED d:FAILED e:SNOOZED"
    assert [next_run(sent[key]) for key in "abcde"] == [LATER, LATER, timedelta(), None, MINUTE]


@pytest.mark.parametrize(
    ("call", "error", "message"),
    [
        (lambda: admit.Snooze(), TypeError, "exactly one of delay and until"),
        (lambda: admit.Snooze(1, until=LATER), TypeError, "exactly one of delay and until"),
        (lambda: admit.Snooze(LATER), TypeError, "delay must be int or float or timedelta"),
        (lambda: admit.Snooze(until=60), TypeError, "until must be datetime, got 60"),
        (lambda: admit.Snooze(-1), ValueError, "delay must be 0 or more seconds, got -1"),
        (lambda: admit.Snooze(math.nan), ValueError, "got nan"),
        (lambda: admit.Snooze(math.inf), ValueError, "at most 366 days, got inf"),
        (lambda: admit.Snooze(until=datetime(2100, 1, 1)), ValueError, "has no time zone"),
        (lambda: make_claim("a").set_next_run(LATER.timestamp()), ValueError, "give a time as a datetime"),
        (lambda: make_claim("a").set_next_run(LATER.replace(year=1969)), ValueError, "1970 to 9999"),
        (lambda: make_claim("a").set_next_run(datetime.max.replace(tzinfo=LATER.tzinfo)), ValueError, "1970 to 9999"),
        (lambda: make_claim("a").set_next_run(None), TypeError, "when must be datetime or"),
    ],
)
def test_a_bad_value_is_refused_at_once(call: Callable[[], object], error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        call()


def test_against_a_node(client: admit.Client) -> None:
    def run(handler: Callable[[admit.Claim], None]) -> tuple[int, admit.Job]:
        with client.claim("jobs") as claimed:
            [claim] = claimed.claims
            handler(claim)
        return claim.attempt, client.job("jobs", "acme", "a")

    client.schedule("jobs", "acme", "a", max_attempts=1)
    for handler in (lambda claim: claim.fail(admit.Snooze(0)), lambda claim: claim.set_next_run(0)):
        attempt, job = run(handler)
        assert (attempt, job.state) == (1, "QUEUED")
    assert run(lambda claim: claim.set_next_run(LATER))[1].due_at == LATER
    client.run_now("jobs", "acme", "a")
    assert run(lambda claim: claim.fail(admit.Snooze(until=LATER + MINUTE)))[1].due_at == LATER + MINUTE
