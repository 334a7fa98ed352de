"""Hooks into a Celery worker: the task base class, and the signals for messages that never reach a task."""

import logging
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import celery
from celery import signals, states
from celery.exceptions import Retry, TimeLimitExceeded, WorkerLostError
from celery.utils.imports import symbol_by_name
from celery.worker.state import task_ready
from redis import RedisError

from .._errors import Dead, LeaseLost, NothingFound, NotStarted, Snooze, Throttled
from .._outcome import caused_by_admit, deciding_error, refused_permanently
from .attempt import Attempt
from .jobs import Jobs, prepare_successor
from .store import ATTEMPTS_HEADER, HEADER, Fate, Store

_BYPASS = "task {} would bypass admit; send it with queue.enqueue(tenant, task.s(...)), or drop base=queue.Task"

log = logging.getLogger("admit")


def base_task(app: celery.Celery, jobs: Jobs) -> type:
    def running() -> Attempt | None:
        task = app.current_worker_task
        attempt: Attempt | None = task and getattr(task.request, "admit_attempt", None)
        return attempt if attempt and attempt.jobs is jobs else None

    class Task(app.Task):  # type: ignore[misc]  # Celery has no type annotations
        Request = _request_class(symbol_by_name(app.Task.Request), jobs.store)
        _discards = _Discards(jobs.store)  # kept here, because signals refer to their receivers weakly

        def __call__(self, *args: Any, **kwargs: Any) -> Any:
            request = self.request
            ticket = (request.headers or {}).get(HEADER)
            if ticket is None and not (request.called_directly or request.is_eager):  # as after app.send_task
                raise TypeError(_BYPASS.format(self.name))
            if ticket is None or hasattr(request, "admit_attempt"):
                return super().__call__(*args, **kwargs)
            request.admit_attempt = None  # tells _Discards that the message reached its task, even if begin raises
            attempt = request.admit_attempt = Attempt.begin(jobs, self, ticket)
            request.admit_permit = attempt.permit

            def body() -> Any:
                with suppress(RedisError):
                    jobs.store.enter_task(ticket)
                try:
                    return super(Task, self).__call__(*args, **kwargs)
                finally:
                    # gevent raises its time limit here, as a BaseException, and calls on_timeout afterwards.
                    if isinstance(sys.exception(), Exception | LeaseLost | SystemExit | None):
                        with suppress(RedisError):
                            jobs.store.leave_task(ticket)

            return attempt.run(body)

        def apply_async(
            self, args: Any = None, kwargs: Any = None, task_id: Any = None, *more: Any, **options: Any
        ) -> Any:
            # Both retry and replace send a message with the running task's ID.
            attempt = running()
            if attempt and task_id == app.current_worker_task.request.id:
                signature = self.signature(args, kwargs, {**options, "task_id": task_id})
                attempt.successor = prepare_successor(app, attempt.permit.tenant, signature)
                return self.AsyncResult(task_id)
            dispatched = attempt is None and HEADER in (options.get("headers") or {})
            if not (dispatched or app.conf.task_always_eager):
                raise TypeError(_BYPASS.format(self.name))
            return super().apply_async(args, kwargs, task_id, *more, **options)

        def retry(self, args: Any = None, kwargs: Any = None, exc: Any = None, *more: Any, **options: Any) -> Any:
            attempt = None if self.request.called_directly else running()
            outcomes = Dead | LeaseLost | NothingFound | NotStarted | Snooze | Throttled
            admits_own = isinstance(deciding_error(exc), outcomes) or refused_permanently(exc) or caused_by_admit(exc)
            if attempt and admits_own:
                raise exc  # autoretry_for=(Exception,) catches these too
            try:
                return super().retry(args, kwargs, exc, *more, **options)
            except Exception as error:
                if attempt and not isinstance(error, Retry):
                    attempt.out_of_retries = True
                raise

    return Task


def _request_class(base: type, store: Store) -> type:
    class Request(base):  # type: ignore[misc]
        """Does not report a killed process as a failure: the claim expires, and admit retries the job.

        The hard time limit is an uncaught error instead, unless the task was only waiting for admit to start or end
        it. This process has no permit to release, so it marks the job as reported, and the dispatcher ends it at its
        next claim.
        """

        _timed_out = False

        def on_timeout(self, soft: bool, timeout: float) -> None:
            if soft or HEADER not in self.request_dict or self._ends_at_time_limit():
                super().on_timeout(soft, timeout)

        def _ends_at_time_limit(self) -> bool:
            if not self._timed_out and not self.request_dict.get(ATTEMPTS_HEADER):
                with suppress(RedisError):  # without the mark, it is retried like a crash
                    # Celery takes seconds to notice a crash, and lets the time limit pass meanwhile.
                    running = _is_alive(store.leave_task(self.request_dict[HEADER]))
                    self._timed_out = running and store.mark_reported(self.id)
            return self._timed_out

        def on_failure(self, exc_info: Any, send_failed_event: bool = True, return_ok: bool = False) -> None:
            killed = not return_ok and issubclass(exc_info.type, WorkerLostError | TimeLimitExceeded | SystemExit)
            if HEADER in self.request_dict and killed and issubclass(exc_info.type, TimeLimitExceeded):
                killed = not self._ends_at_time_limit()
            if not killed or HEADER not in self.request_dict:
                super().on_failure(exc_info, send_failed_event, return_ok)
                return
            log.error("the process of job %r ended, which spends an attempt: %s", self.id, exc_info.type.__name__)
            task_ready(self)
            self.acknowledge()

    return Request


def _is_alive(pid: int) -> bool:
    """Whether `pid` is this process, or a child that has not ended."""
    with suppress(ChildProcessError):
        return pid == os.getpid() or (pid > 0 and not os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT))
    return False


class _Discards:
    """Tells the dispatcher when this worker drops a message, so that the dispatcher stops waiting for it to start."""

    def __init__(self, store: Store) -> None:
        self._store = store
        signals.task_revoked.connect(self._on_revoked)
        signals.task_unknown.connect(self._on_unknown)
        signals.task_rejected.connect(self._on_invalid)
        signals.task_postrun.connect(self._on_end)

    def _on_revoked(self, request: Any, **_: Any) -> None:
        self._drop(request.headers, Fate.CANCELLED)

    def _on_unknown(self, message: Any, id: str, **_: Any) -> None:
        self._drop(message.headers, Fate.DEAD, reported=id)

    def _on_invalid(self, message: Any, **_: Any) -> None:
        self._drop(message.headers, Fate.DEAD)

    def _on_end(self, task: Any, task_id: str, state: str, **_: Any) -> None:
        if hasattr(task.request, "admit_attempt"):
            return
        # before_start, or a subclass's __call__, ended the task.
        if state == states.FAILURE:
            self._drop(task.request.headers, Fate.DEAD, reported=task_id)
        else:
            self._drop(
                task.request.headers, Fate.CANCELLED if state in (states.IGNORED, states.SUCCESS) else Fate.FAILED
            )

    def _drop(self, headers: Mapping[str, Any] | None, fate: Fate, reported: str = "") -> None:
        if ticket := (headers or {}).get(HEADER):
            if reported:
                self._store.mark_reported(reported)
            self._store.take(ticket, fate)
