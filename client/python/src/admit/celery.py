"""Fair scheduling for Celery: jobs wait in admit, and enter the broker once they are claimed."""

import logging
import warnings
from collections.abc import Iterable, Mapping
from typing import Any, Unpack

import celery
from celery.utils.functional import maybe_list
from redis import RedisError

from ._celery import redis_url as _redis_url
from ._celery.callers import Callers
from ._celery.dispatcher import Dispatcher
from ._celery.jobs import DuplicateTask, Jobs, NewJob, prepare
from ._celery.store import Store
from ._celery.sweeper import KEEP_ORPHANS, Sweeper
from ._celery.task import base_task
from ._client import Client
from ._errors import AdmitError
from ._options import Duration, JobOptions, WorkOptions, check_type, parse, seconds
from ._renewer import MAX_BATCH
from ._schedule import CancelResult, all_accepted
from ._signals import stop_event

__all__ = ["DuplicateTask", "EnqueueOptions", "FairQueue", "Job", "log"]

log = logging.getLogger("admit")


class EnqueueOptions(JobOptions, total=False):
    dedupe: bool


class Job(EnqueueOptions):
    """One item of enqueue_many."""

    tenant: str
    signature: celery.Signature


class FairQueue:
    """Schedules the tasks of a Celery app in one admit pool, with their arguments in Redis."""

    def __init__(self, app: celery.Celery, client: Client, pool: str, redis_url: str) -> None:
        check_type("app", app, celery.Celery)
        check_type("client", client, Client)
        check_type("pool", pool, str)
        check_type("redis_url", redis_url, str)
        _redis_url.check(redis_url)
        self._app, self._client, self._pool = app, client, pool
        self._jobs = Jobs(client, pool, Store(pool, lambda: _redis_url.connect(app, redis_url)))
        self._callers = Callers(app)
        self._sweeper = Sweeper(self._jobs, self._callers)
        self.Task: type = base_task(app, self._jobs)
        """The base class for tasks: `@app.task(base=queue.Task)`."""

    def enqueue(self, tenant: str, signature: celery.Signature, **options: Unpack[EnqueueOptions]) -> str:
        """Schedule `task.s(...)` for a tenant. Returns the job's key, which is also the Celery task ID."""
        [result] = self._jobs.add([self._prepare({**options, "tenant": tenant, "signature": signature})])
        if isinstance(result, AdmitError):
            raise result
        return result

    def enqueue_many(self, jobs: Iterable[Job]) -> list[str]:
        """Schedule any number of jobs, 1,000 per call. Returns their keys, or raises ScheduleError if any is refused.

        If the first call fails as a whole, its error is raised instead.
        """
        prepared = [self._prepare(job) for job in jobs]
        results: list[str | AdmitError] = []
        try:
            for start in range(0, len(prepared), MAX_BATCH):
                results += self._jobs.add(prepared[start : start + MAX_BATCH])
        except (AdmitError, RedisError) as error:
            if not results:
                raise
            failure = error if isinstance(error, AdmitError) else AdmitError(f"Redis failed: {error}")
            results += [failure] * (len(prepared) - len(results))
        return all_accepted([job.entry for job in prepared], results)

    def cancel(self, tenant: str, key: str) -> CancelResult:
        """Remove a job in any state, with its arguments. Callers that wait for it get TaskRevokedError.

        Returns what Client.unschedule does. Raises RpcError for a dead letter that blocks later ordered jobs.
        """
        check_type("key", key, str)
        payload = self._jobs.store.get(key)
        if not payload or payload.tenant not in (None, tenant):
            return self._client.unschedule(self._pool, tenant, key)
        result = self._jobs.remove(tenant, payload)
        self._callers.revoked(payload, "cancelled")
        return result

    def sweep(self, older_than: Duration = KEEP_ORPHANS) -> int:
        """Remove the arguments of jobs that have been gone from admit for `older_than`, and return how many.

        That time counts from the first sweep that found the job missing.
        """
        return sum(self._sweeper.remove_orphans(seconds("older_than", older_than)))

    def dispatch(self, prefetch: int = 4, **options: Unpack[WorkOptions]) -> None:
        """Send jobs to Celery in fair order until stopped. At most `prefetch` wait for a worker."""
        if "retry_hung" in options:
            raise TypeError("retry_hung is not an option of dispatch, which runs no tasks; give the task a time_limit")
        with stop_event(options.get("stop")) as stop, self._sweeper.running():
            options["stop"] = stop
            dispatcher = Dispatcher(self._app, self._jobs, self._callers, stop)
            self._client.work(self._pool, dispatcher.hand_over, prefetch, **options)

    def _prepare(self, job: Mapping[str, Any]) -> NewJob:
        check_type("job", job, Mapping)
        options = dict(job)
        tenant, signature = options.pop("tenant", None), options.pop("signature", None)
        parse(EnqueueOptions, options, tenant=tenant)
        check_type("signature", signature, celery.Signature)
        if signature.subtask_type:
            raise TypeError(f"a {signature.subtask_type} cannot be enqueued; use enqueue_many, or enqueue from a task")
        task = self._app.tasks.get(signature.task)
        if not isinstance(task, self.Task):
            raise TypeError(f"task {signature.task} must be declared with base=queue.Task")
        _check_task(task, signature)
        for option in ("link", "link_error"):
            for linked in maybe_list(signature.options.get(option)) or ():
                if isinstance(self._app.tasks.get(linked["task"]), self.Task):
                    raise TypeError(f"the {option} {linked['task']} would bypass admit; enqueue it from the task")
        if options.get("dedupe") and not signature.id:
            raise ValueError("dedupe needs a task ID; set one with signature.set(task_id=...)")
        return prepare(self._app, tenant, signature, options)


def _check_task(task: Any, signature: celery.Signature) -> None:
    if task.typing:  # as apply_async does
        task.__header__(*signature.args, **signature.kwargs)
    if task.rate_limit:
        warnings.warn(f"the rate_limit of {task.name} delays every tenant; use a bucket instead", stacklevel=4)
