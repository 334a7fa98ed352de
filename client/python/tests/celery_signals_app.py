"""A Celery app whose tasks use Celery's control signals. As a script, it runs the dispatcher."""

import os
import signal
import time
import uuid
from contextlib import suppress

import redis
from celery import Celery
from celery.exceptions import Ignore, Reject

import admit
from admit.celery import FairQueue

url = os.environ["REDIS_URL"]
app = Celery(broker=url, backend=url)
queue = FairQueue(app, admit.Client(retry_for=int(os.environ.get("RETRY_FOR", 15))), "jobs", url)
store = redis.Redis.from_url(url, decode_responses=True)


class Task(queue.Task):
    shared = False

    def before_start(self, task_id, args, kwargs):
        if args == ["refused"]:
            raise PermissionError("refused before it started")

    def on_failure(self, error, task_id, *_):
        store.rpush(f"on_failure:{task_id}", type(error).__name__)


def task(function=None, **options):
    def declare(function):
        return app.task(**{"base": Task, "bind": True, "name": function.__name__, "shared": False, **options})(function)

    return declare(function) if function else declare


def ran(self):
    return store.rpush(f"ran:{self.request.id}", time.time())


@task(base=app.Task)
def errback(self, task_id):
    store.rpush(f"errback:{task_id}", 1)


@task(base=app.Task)
def plain(self, value):
    return value


@task
def echo(self, value):
    ran(self)
    return [value, self.request.admit_permit.tenant]


def enqueue_during_deletion() -> None:
    tenant = uuid.uuid4().hex
    with admit.Client() as client, client.permit("jobs", tenant):  # the deletion waits for this permit
        client.delete_tenant("jobs", tenant)
        queue.enqueue(tenant, echo.s(1))


@task
def fails(self, how, times=1):
    if ran(self) > times:
        return "sent"
    if how == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if how == "hang":
        time.sleep(60)
    if how == "returns a snooze":
        return admit.Snooze(0.1, refund=True)
    if how == "refused job":
        queue.enqueue("acme", echo.s(1), category="typo")
    if how == "deleted tenant":
        enqueue_during_deletion()
    if how == "outage":
        with admit.Client("127.0.0.1:1", retry_for=0) as unreachable:
            unreachable.take("jobs", "acme", wait=0)
    raise {
        "error": OSError("try again"),
        "throttled": admit.Throttled(0.1),
        "snooze": admit.Snooze(0.1),
        "not started": admit.NotStarted(),
        "nothing": admit.NothingFound(),
        "dead": admit.Dead("no such user"),
        "ignore": Ignore(),
        "requeue": Reject(requeue=True),
        "reject": Reject("bad input"),
    }[how]


@task(max_retries=2)
def retries(self, countdown, succeed_after=9, note=""):
    ran(self)
    if self.request.retries == succeed_after:
        return [note, self.request.admit_permit.tenant]
    raise self.retry((countdown, succeed_after, note + "+"), exc=OSError("down"), countdown=countdown)


@task
def fails_after_a_retry(self, countdown=0, expires=None):
    if ran(self) == 1:
        raise self.retry(countdown=countdown, expires=expires)
    raise KeyError


@task(autoretry_for=(Exception,), dont_autoretry_for=(KeyError,), max_retries=6, default_retry_delay=0)
def auto(self, how):
    if ran(self) > 7:
        return "sent"
    if how == "refused job":
        queue.enqueue("acme", echo.s(1), category="typo")
    if how == "deleted tenant":
        enqueue_during_deletion()
    if how == "fans out":
        queue.enqueue_many([{"tenant": "acme", "signature": echo.s(1), "category": name} for name in ("", "typo")])
    raise {
        "error": OSError(),
        "dead": admit.Dead(),
        "grouped": ExceptionGroup("calls", [admit.Dead()]),
        "excluded": KeyError(),
    }[how]


@task(autoretry_for=(OSError,), default_retry_delay=0)
def in_order(self, name, failures=0):
    store.rpush("order", name)
    if self.request.retries < failures:
        raise OSError


@task
def replaces(self, by):
    ran(self)
    return self.replace(app.tasks[by].s("replaced"))


@task
def waits(self):
    ran(self)
    self.request.admit_permit.lost.wait(60)
    store.rpush("stopped", self.request.id)
    raise OSError


@task
def returns_after_stop(self, checks):
    self.request.admit_permit.lost.wait(60)
    with suppress(Exception):
        if checks:
            self.request.admit_permit.check()
    return "sent"


@task
def blocked(self):
    ran(self)
    store.blpop("go")
    return "sent"


if not os.environ.get("OLD_WORKER"):

    @task
    def new(self):
        return "known"


if __name__ == "__main__":
    queue.dispatch(ttl=int(os.environ.get("CLAIM_TTL", 120)))
