"""The table of Celery's features in the guide, as a caller sees it."""

import json
import os
import runpy
import signal
import sys
import time
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import celery
import pytest
import redis
from celery.exceptions import NotRegistered, TaskRevokedError
from programs import TESTS, entries, failure_codes, run, until

import admit
from admit.celery import DuplicateTask

pytestmark = pytest.mark.slow("starts Celery workers")


@pytest.fixture
def site(node, start_node, redis_url, spawn):
    site = SimpleNamespace(**runpy.run_path(str(TESTS / "celery_signals_app.py")))

    def worker(*flags):
        command = (
            "-m",
            "celery",
            "-A",
            "celery_signals_app",
            "worker",
            "--without-mingle",
            "--without-gossip",
            "-lINFO",
        )
        spawn(sys.executable, *command, "-c2", *flags, cwd=TESTS).expect(r"ready\.")

    def start(*flags):
        spawn(sys.executable, TESTS / "celery_signals_app.py")
        worker(*flags)

    def enqueue(signature, tenant="acme", **options):
        return site.queue.enqueue(tenant, signature.on_error(site.errback.s()), **options)

    def outcome(key):
        """The first result that a caller gets, with an exception as its type."""
        result = site.app.AsyncResult(key).get(60, propagate=False)
        return type(result) if isinstance(result, Exception) else result

    site.worker, site.start, site.enqueue, site.outcome = worker, start, enqueue, outcome
    site.restart_node = lambda: start_node(f"--grpc-addr={node.address}")
    site.runs = lambda key: site.store.llen(f"ran:{key}")
    site.payloads = lambda: {name.removeprefix("admit:jobs:job:") for name in site.store.keys("admit:jobs:job:*")}
    return site


def assert_failed_once(site, keys):
    until(
        lambda: all(site.store.exists(f"errback:{key}") for key in keys) and set(keys) == set(entries("dead", "jobs"))
    )
    time.sleep(2.5)  # the dispatcher looks at the dead letters
    for callback in ("errback", "on_failure"):
        calls = {name.partition(":")[2]: site.store.llen(name) for name in site.store.keys(f"{callback}:*")}
        assert calls == dict.fromkeys(keys, 1)
    assert site.payloads() == set(keys)


def test_only_the_last_attempt_is_a_failure(site, short_ttl):
    site.start()
    # It goes first: behind busy workers its message would be sent again, and each copy fails in before_start.
    refused = site.enqueue(site.echo.s("refused"))
    site.outcome(refused)
    retried = [site.enqueue(site.fails.s(how)) for how in ("error", "throttled", "not started", "requeue", "crash")]
    retried.append(site.enqueue(site.fails.s("hang").set(time_limit=5)))
    # Each job, what its caller gets, and how often it runs.
    final = {
        site.enqueue(site.fails.s("error", 9), max_attempts=2): (OSError, 2),
        site.enqueue(site.fails.s("crash", 9), max_attempts=2): (admit.Dead, 2),
        site.enqueue(site.fails.s("hang", 9).set(time_limit=5), max_attempts=1): (admit.Dead, 1),
        site.enqueue(site.fails.s("dead")): (admit.Dead, 1),
        site.enqueue(site.fails.s("reject")): (admit.Dead, 1),
        site.enqueue(site.retries.s(0)): (OSError, 3),
        site.enqueue(site.auto.s("error")): (OSError, 7),  # more than the pool's max_attempts
        site.enqueue(site.auto.s("dead")): (admit.Dead, 1),
        site.enqueue(site.auto.s("excluded")): (KeyError, 1),
        site.enqueue(site.auto.s("grouped")): (admit.Dead, 1),
        site.enqueue(site.auto.s("fans out")): (admit.ScheduleError, 1),
        refused: (PermissionError, 0),
    }
    ignored, nothing = site.enqueue(site.fails.s("ignore")), site.enqueue(site.fails.s("nothing"))
    assert [(site.outcome(key), site.runs(key)) for key in retried] == [("sent", 2)] * len(retried)
    assert [(site.outcome(key), site.runs(key)) for key in final] == list(final.values())
    assert_failed_once(site, final)
    assert (site.app.AsyncResult(ignored).state, site.runs(ignored)) == ("PENDING", 1)
    assert (site.outcome(nothing), site.runs(nothing)) == (None, 1)

    keys, codes = list(final), failure_codes("jobs")
    raised = ["OSError", "Dead", "Reject", "OSError", "OSError", "Dead", "KeyError"]
    assert [codes[key] for key in (keys[0], *keys[3:9])] == raised
    for key, runs in ((keys[1], 4), (keys[5], 6)):  # a redrive resets both attempts and retries
        run("admitctl", "dead", "redrive", "jobs", "--key-prefix", key)
        until(lambda key=key: site.store.llen(f"errback:{key}") == 2)
        assert site.runs(key) == runs


def test_job_that_succeeds_during_an_outage_is_over(site, short_ttl, node, monkeypatch):
    monkeypatch.setenv("RETRY_FOR", "0")
    site.start()
    keys = [site.enqueue(site.blocked.s(), max_attempts=attempts) for attempts in (1, 2)]
    until(lambda: all(map(site.runs, keys)))
    node.send_signal(signal.SIGSTOP)
    os.waitpid(node.pid, os.WUNTRACED)
    site.store.rpush("go", 1, 1)
    assert [site.outcome(key) for key in keys] == ["sent"] * 2
    node.kill_group()  # with the releases that it has not read
    site.restart_node()
    until(lambda: not site.payloads())
    assert [site.runs(key) for key in keys] == [1, 1]
    assert not site.store.keys("on_failure:*") and not entries("dead", "jobs") and not entries("due", "jobs")


def test_retry_replace_and_timing(site):
    site.start()
    soon = site.enqueue(site.retries.s(1, 2))
    later = site.enqueue(site.retries.s(600), route="eu", cost=3, max_attempts=4)
    in_queue, outside = site.enqueue(site.replaces.s("echo")), site.enqueue(site.replaces.s("plain"))
    eta = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    tomorrow = site.enqueue(site.echo.s(1).set(eta=eta))
    expired = site.enqueue(site.echo.s(1).set(countdown=2, expires=1))

    assert site.outcome(soon) == ["++", "acme"]
    first, second, third = map(float, site.store.lrange(f"ran:{soon}", 0, -1))
    assert min(second - first, third - second) >= 1
    assert (site.outcome(in_queue), site.runs(in_queue)) == (["replaced", "acme"], 2)
    assert (site.outcome(outside), site.runs(outside)) == ("replaced", 1)
    assert (site.outcome(expired), site.runs(expired)) == (TaskRevokedError, 0)

    assert (site.app.AsyncResult(later).state, site.runs(later)) == ("RETRY", 1)
    waiting = entries("due", "jobs")
    assert set(waiting) == {later, tomorrow}
    assert datetime.fromisoformat(waiting[tomorrow]["due_at"]) == eta
    assert 500 < (datetime.fromisoformat(waiting[later]["due_at"]) - datetime.now(UTC)).total_seconds() < 600
    assert [waiting[later][name] for name in ("route", "cost", "max_attempts")] == ["eu", "3", 4]


def test_dropped_messages_hold_up_no_other_tenant(site, short_ttl, monkeypatch):
    monkeypatch.setenv("OLD_WORKER", "1")
    site.start()
    many = range(8)  # twice the dispatcher's prefetch
    revoked = [f"revoked-{i}" for i in many]
    site.app.control.revoke(revoked, reply=True, limit=1, timeout=30)
    for key in revoked:
        site.enqueue(site.echo.s(1).set(task_id=key))
    unknown = [site.enqueue(site.new.s()) for _ in many]
    unrouted = [site.enqueue(site.echo.s(1).set(queue="reports")) for _ in range(50)]
    undecodable = [site.enqueue(site.echo.s(1).set(serializer="pickle"), max_attempts=1) for _ in range(4)]

    assert {site.outcome(key) for key in unknown} == {NotRegistered}
    assert {site.outcome(key) for key in undecodable} == {admit.Dead}
    assert site.outcome(site.enqueue(site.echo.s("code"), "other")) == ["code", "other"]
    assert set(entries("dead", "jobs")) == {*unknown, *undecodable}
    assert set(entries("due", "jobs")) == set(unrouted)
    assert not site.payloads() & set(revoked)
    assert not any(map(site.runs, revoked))

    monkeypatch.delenv("OLD_WORKER")
    site.worker("-Qreports", "-nreports")
    assert [site.outcome(key) for key in unrouted] == [[1, "acme"]] * 50
    assert set(map(site.runs, unrouted)) == {1}


def test_ordered_jobs_keep_their_place(site, short_ttl):
    order = {"lock_key": "account", "ordered": True}
    site.enqueue(site.in_order.s("retried", 2), **order)
    dead = site.enqueue(site.in_order.s("dead", 9), max_attempts=2, **order)
    site.enqueue(site.in_order.s("unserved").set(queue="reports"), **order)
    last = site.enqueue(site.in_order.s("last"), **order)
    site.start()
    assert site.outcome(dead) is OSError
    until(lambda: failure_codes("jobs") == {dead: "OSError"})
    run("admitctl", "dead", "purge", "jobs", "--tenant", "acme")  # it stops the later jobs
    postponed = site.enqueue(site.echo.s(1).set(queue="reports"))
    due_at = entries("due", "jobs")[postponed]["due_at"]
    until(lambda: entries("due", "jobs")[postponed]["due_at"] != due_at)
    site.worker("-Qreports", "-nreports")
    site.outcome(last)
    assert site.store.lrange("order", 0, -1) == ["retried"] * 3 + ["dead"] * 4 + ["unserved", "last"]


def test_max_hold_and_what_a_retry_keeps(site):
    site.start()
    later = site.enqueue(site.retries.s(600), lock_key="account", max_hold=60)
    until(lambda: site.runs(later) and entries("due", "jobs")[later]["state"] == "ENTRY_STATE_QUEUED")
    assert [entries("due", "jobs")[later].get(name) for name in ("lock_key", "max_hold")] == ["account", "60s"]
    hung = site.enqueue(site.waits.s(), max_hold=3, max_attempts=1)
    until(lambda: site.store.exists(f"errback:{hung}"))
    assert "reached its max_hold" in str(site.app.AsyncResult(hung).result)
    assert failure_codes("jobs") == {hung: "admit.max_hold"}


def test_cancel_and_revoke_a_running_job(site, short_ttl):
    site.start()
    cancelled, terminated = site.enqueue(site.waits.s()), site.enqueue(site.waits.s())
    until(lambda: site.runs(cancelled) and site.runs(terminated))
    assert site.queue.cancel("other", cancelled) == "UNKNOWN"
    assert cancelled in site.payloads()
    assert site.queue.cancel("acme", cancelled) == "RUNNING"
    site.app.control.revoke(terminated, terminate=True)
    until(lambda: not site.payloads() and not entries("due", "jobs"))
    assert [(site.outcome(key), site.runs(key)) for key in (cancelled, terminated)] == [(TaskRevokedError, 1)] * 2
    assert not entries("dead", "jobs")


def test_task_ids_and_dedupe(site):
    def job(value):
        return site.echo.s(value).set(task_id="order-7")

    assert site.queue.enqueue("acme", job("first"), dedupe=True) == "order-7"
    assert site.queue.enqueue("acme", job("second"), dedupe=True) == "order-7"
    for tenant in ("acme", "other"):
        with pytest.raises(DuplicateTask, match="order-7"):
            site.queue.enqueue(tenant, job("third"))
    site.start()
    assert site.outcome("order-7") == ["first", "acme"]
    site.queue.enqueue("acme", job("recently done"), dedupe=True)
    assert not site.payloads() and not entries("due", "jobs")
    site.queue.enqueue("acme", job("again"))
    until(lambda: site.runs("order-7") == 2)


def test_bulk_enqueue_and_sweep(site, client):
    jobs = [{"tenant": f"t{i % 3}", "signature": site.echo.s(i).set(task_id=f"k{i}")} for i in range(1500)]
    jobs[7]["category"] = "typo"
    with pytest.raises(admit.ScheduleError, match="2 of 1501 jobs were refused; the first is 'k7'") as refused:
        site.queue.enqueue_many([*jobs, jobs[1499]])
    results = refused.value.results
    assert (results[7].reason, type(results[1500])) == ("UNKNOWN_CATEGORY", DuplicateTask)
    keys = {f"k{i}" for i in range(1500) if i != 7}
    assert {result for result in results if isinstance(result, str)} == keys == site.payloads()

    client.unschedule("jobs", "t0", "k0")
    client.unschedule("jobs", "t1", "k1")
    site.queue.enqueue("t1", jobs[1]["signature"])  # its ID is free again
    assert site.queue.sweep(older_than=1) == 0
    time.sleep(1)
    assert site.queue.sweep(older_than=1) == 1
    assert site.payloads() == keys - {"k0"}
    assert site.outcome("k0") == TaskRevokedError
    assert not site.store.exists("admit:jobs:missing")


def test_bulk_enqueue_reports_a_part_that_fails(site, monkeypatch):
    def add_once(part):
        monkeypatch.setattr(site.queue._jobs, "add", fail)
        return add(part)

    def fail(_part):
        raise redis.ConnectionError("gone")

    add = site.queue._jobs.add
    monkeypatch.setattr(site.queue._jobs, "add", add_once)
    jobs = [{"tenant": "acme", "signature": site.echo.s(i).set(task_id=f"k{i}")} for i in range(1002)]
    with pytest.raises(admit.ScheduleError, match=r"2 of 1002 .* 'k1000': Redis failed: gone") as refused:
        site.queue.enqueue_many(jobs)
    assert set(refused.value.results[:1000]) == site.payloads()


def test_racing_producers_run_a_task_once(site, client, monkeypatch):
    job = site.echo.s("once").set(task_id="k")
    site.queue.enqueue("acme", job)
    with client.claim("jobs"):
        monkeypatch.setattr(site.queue._jobs, "_is_scheduled", lambda payload: False)  # it looked a moment earlier
        site.queue.enqueue("acme", job)
    assert not entries("due", "jobs")


def test_a_dead_letter_that_succeeded_does_not_stop_its_order(site, client):
    first, second = (site.enqueue(site.echo.s(n), lock_key="order", ordered=True) for n in (1, 2))
    with client.claim("jobs") as claimed:  # as if the release of its last attempt was lost
        claimed.claims[0].fail(admit.Dead())
    store = site.queue._jobs.store
    payload = store.get(first)
    store.swap(payload, payload.encode(first, "acme", payload.signature, done=True))
    site.start()
    assert (site.outcome(second), site.runs(first)) == ([2, "acme"], 0)


def test_payload_of_the_previous_release_runs(site, client):
    site.store.set("admit:jobs:job:old", json.dumps(dict(site.retries.s(0, 1))))
    client.schedule("jobs", "acme", "old")
    assert site.queue.sweep(older_than=0) == 0
    site.start()
    assert site.outcome("old") == ["+", "acme"]
    until(lambda: not site.payloads())


def test_refusals_store_nothing(site):
    job = site.echo.s(1)
    for error, message, signature, options in [
        (TypeError, "chain cannot be enqueued", job | job, {}),
        (TypeError, "group cannot be enqueued", celery.group(job), {}),
        (TypeError, "missing 1 required", site.echo.s(), {}),
        (ValueError, "dedupe needs a task ID", job, {"dedupe": True}),
        (ValueError, "countdown or eta", job.clone().set(countdown=1), {"due_in": 1}),
        (ValueError, "expires", job.clone().set(expires=1), {"deadline_in": 1}),
        (admit.RpcError, "key", job.clone().set(task_id="two\nlines"), {}),
    ]:
        with pytest.raises(error, match=message):
            site.queue.enqueue("acme", signature, **options)
    assert not site.store.keys()
    site.echo.rate_limit = "1/s"
    with pytest.warns(UserWarning, match="use a bucket"):
        site.queue.enqueue("acme", job)


def test_a_return_after_a_request_to_stop_is_done_unless_check_raised(site):
    site.start()
    checked, finished = (site.enqueue(site.returns_after_stop.s(c), max_hold=6, max_attempts=1) for c in (True, False))
    assert site.outcome(finished) == "sent"
    assert until(lambda: failure_codes("jobs")) == {checked: "admit.max_hold"}
