"""Celery's retry settings in a pool that states no max_attempts, and calls that would go around admit."""

import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import celery
import pytest
from celery.exceptions import TaskRevokedError, TimeLimitExceeded
from programs import entries, failure_codes, run, until
from test_celery_signals import assert_failed_once
from test_celery_signals import site as site

import admit
from admit.celery import DuplicateTask

pytestmark = pytest.mark.slow("starts Celery workers")


@pytest.fixture
def node(start_node: Any, tmp_path: Path) -> Any:
    (tmp_path / "policy.yaml").write_text("pools: [{name: jobs, retry: {base: 1s, max: 1s}}]")
    return start_node("--policy-file", "policy.yaml")


@pytest.mark.usefixtures("short_ttl")
def test_celery_decides_about_errors_and_admit_about_crashes(site: Any) -> None:
    site.start()
    ways = "crash", "requeue", "snooze", "throttled", "returns a snooze", "deleted tenant", "outage"
    retried = [site.enqueue(site.fails.s(how)) for how in ways]
    # Each job, what its caller gets, and how often it runs.
    final = {
        site.enqueue(site.fails.s("error")): (OSError, 1),
        site.enqueue(site.fails.s("error", 9), max_attempts=3): (OSError, 3),
        site.enqueue(site.retries.s(0)): (OSError, 3),
        site.enqueue(site.auto.s("error")): (OSError, 7),
        site.enqueue(site.fails_after_a_retry.s()): (KeyError, 2),
        site.enqueue(site.fails.s("refused job")): (admit.RpcError, 1),
    }
    assert [(site.outcome(key), site.runs(key)) for key in retried] == [("sent", 2)] * len(retried)
    assert [(site.outcome(key), site.runs(key)) for key in final] == list(final.values())
    assert_failed_once(site, final)
    assert list(map(failure_codes("jobs").get, final)) == ["OSError"] * 4 + ["KeyError", "RpcError"]


@pytest.mark.usefixtures("short_ttl")
@pytest.mark.parametrize("pool", ["prefork", "gevent"])
def test_a_time_limit_is_an_error_of_the_task(site: Any, pool: str) -> None:
    site.start(f"--pool={pool}")
    key = site.enqueue(site.fails.s("hang").set(time_limit=5))
    assert site.outcome(key) is TimeLimitExceeded
    until(lambda: key in entries("dead", "jobs"))
    assert site.runs(key) == 1
    run("admitctl", "dead", "redrive", "jobs", "--key-prefix", key)
    until(lambda: site.runs(key) == 2)


@pytest.mark.usefixtures("short_ttl")
def test_a_crash_before_a_time_limit_is_retried(site: Any) -> None:
    site.start()
    key = site.enqueue(site.fails.s("crash").set(time_limit=3))
    assert site.outcome(key) == "sent"


@pytest.mark.usefixtures("short_ttl")
@pytest.mark.parametrize("limit", ["time_limit", "soft_time_limit"])
def test_a_time_limit_that_passes_in_an_outage_ends_no_job(site: Any, node: Any, limit: str) -> None:
    site.start()
    key = site.enqueue(site.blocked.s().set(**{limit: 5}))
    until(lambda: site.runs(key))
    node.kill_group()
    site.store.rpush("go", 1, 1)
    time.sleep(7)  # its release is still being retried at the limit
    site.restart_node()
    assert site.outcome(key) == "sent"


def test_only_an_invalid_job_spends_celerys_retries(site: Any) -> None:
    site.start()
    keys = [site.enqueue(site.auto.s(how)) for how in ("deleted tenant", "refused job")]
    assert [(site.outcome(key), site.runs(key)) for key in keys] == [("sent", 8), (admit.RpcError, 7)]


def test_an_error_after_a_request_to_stop_is_retried(site: Any) -> None:
    site.start()
    key = site.enqueue(site.waits.s(), max_hold=3)
    until(lambda: site.runs(key) == 2 or entries("dead", "jobs"))
    assert site.runs(key) == 2


@pytest.mark.usefixtures("short_ttl")
def test_an_outage_stops_only_a_task_with_a_lock_key(site: Any, node: Any) -> None:
    site.start()
    plain, locked = site.enqueue(site.waits.s()), site.enqueue(site.waits.s(), lock_key="account")
    until(lambda: site.runs(plain) and site.runs(locked))
    node.kill_group()
    assert site.store.blpop("stopped", 30) == ("stopped", locked)
    assert site.store.blpop("stopped", 4) is None


def test_a_postponed_job_states_no_attempts(site: Any) -> None:
    site.start()
    key = site.enqueue(site.fails.s("error").set(queue="reports"))
    soon = timedelta(seconds=5)
    until(lambda: datetime.fromisoformat(entries("due", "jobs")[key]["due_at"]) > datetime.now(UTC) + soon)
    site.worker("-Qreports", "-nreports")
    assert (site.outcome(key), site.runs(key)) == (OSError, 1)


def test_a_postponed_job_keeps_its_dedupe(site: Any) -> None:
    site.start()
    task = site.echo.s(1).set(queue="reports", task_id="once")
    site.enqueue(task, dedupe=True)
    soon = timedelta(seconds=5)
    until(lambda: datetime.fromisoformat(entries("due", "jobs")["once"]["due_at"]) > datetime.now(UTC) + soon)
    site.worker("-Qreports", "-nreports")
    run("admitctl", "due", "run", "jobs", "--tenant", "acme", "--key", "once")
    site.outcome("once")
    until(lambda: not site.payloads())
    site.enqueue(task, dedupe=True)
    assert (entries("due", "jobs"), site.runs("once")) == ({}, 1)


def test_a_retry_can_expire(site: Any) -> None:
    site.start()
    key = site.enqueue(site.fails_after_a_retry.s(countdown=2, expires=1))
    assert (site.outcome(key), site.runs(key)) == (TaskRevokedError, 1)
    until(lambda: not site.payloads() and not entries("due", "jobs"))


def test_a_call_that_would_bypass_admit_fails(site: Any) -> None:
    job = site.fails.s("error", 0)
    for call in (
        lambda: site.fails.delay("error"),
        job.apply_async,
        (job.clone() | job.clone()).delay,
        lambda: site.queue.enqueue("acme", site.echo.s(1).set(link=job)),
        lambda: site.queue.enqueue("acme", site.echo.s(1).on_error(job)),
        celery.group(job.clone()).delay,
    ):
        with pytest.raises(TypeError, match="fails would bypass admit"):
            call()
    assert not site.store.exists("celery") and not site.payloads()

    site.worker()
    by_name = site.app.send_task("fails", ["error", 0]).id
    assert (site.outcome(by_name), site.runs(by_name)) == (TypeError, 0)

    site.app.conf.task_always_eager = True  # as in an application's own tests
    assert [job(), job.apply().get(), job.delay().get()] == ["sent"] * 3


@pytest.mark.parametrize("dedupe", [False, True])
def test_another_tenants_task_id_is_refused(site: Any, client: admit.Client, dedupe: bool) -> None:
    jobs = [{"tenant": t, "signature": site.echo.s(t).set(task_id="k"), "dedupe": dedupe} for t in ("acme", "other")]
    with pytest.raises(admit.ScheduleError, match=r"1 of 2 .* in use by another tenant"):
        site.queue.enqueue_many(jobs)
    with pytest.raises(DuplicateTask, match="in use by another tenant"):
        site.queue.enqueue(**jobs[1])
    client.unschedule("jobs", "acme", "k")  # as if its producer had stored it, but not yet scheduled it
    with pytest.raises(DuplicateTask, match="in use by another tenant"):
        site.queue.enqueue(**jobs[1])
    assert site.queue._jobs.store.get("k").tenant == "acme"
