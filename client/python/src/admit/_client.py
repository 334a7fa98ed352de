"""The blocking client."""

import atexit
import functools
import inspect
import os
from collections.abc import Callable, Coroutine, Generator, Iterable, Iterator, Mapping
from concurrent import futures
from contextlib import contextmanager
from datetime import datetime
from typing import Any, Literal, Self, Unpack

from . import _claims, _delete_tenant, _events, _job, _job_sets, _quota, _schedule, _usage
from ._claim_releases import ThreadEvent
from ._connection import BaseClient
from ._errors import AdmitError
from ._handler_threads import HandlerThreads
from ._options import (
    ClaimOptions,
    Duration,
    Entry,
    EventSpec,
    PermitOptions,
    PublishOptions,
    ScheduleOptions,
    TakeOptions,
    WatchOptions,
    WorkOptions,
    parse,
)
from ._outcome import check_result
from ._permit import Claim, Grant, Permit
from ._tenant import TenantId
from ._transport import run_blocking
from ._worker import Worker


class Client(BaseClient):
    """A blocking client. One can be shared by threads and forked processes."""

    def permit(self, pool: str, tenant: str, **options: Unpack[PermitOptions]) -> PermitScope:
        """Hold a permit during a `with` block or each call of a decorated function.

        Raises ShedError if it is not granted within `wait`, which is unlimited by default.
        """
        return PermitScope(self, parse(PermitOptions, options, pool=pool, tenant=tenant))

    def take(self, pool: str, tenant: str, **options: Unpack[TakeOptions]) -> Grant:
        """Take bucket tokens without a slot, or raise ShedError if not granted within `wait`. No release is needed."""
        fields = parse(TakeOptions, options, pool=pool, tenant=tenant)
        return run_blocking(self._connection.blocking.take(fields))

    def lower_costs(self, permit: Permit, *, cost: int | None = None, costs: Mapping[str, int] | None = None) -> None:
        """Lower the costs that a live permit has reserved. The difference is refunded to the buckets at once."""
        run_blocking(self._connection.blocking.lower(permit, cost, costs))

    def schedule(self, pool: str, tenant: str, key: str, **options: Unpack[ScheduleOptions]) -> str:
        """Add or update a job. Returns SCHEDULED, UNCHANGED, REPLACED, DUPLICATE or RERUN."""
        return run_blocking(
            _schedule.schedule(self._connection.blocking.rpc, pool, dict(options, tenant=tenant, key=key))
        )

    def schedule_many(self, pool: str, entries: Iterable[Entry]) -> list[str]:
        """Schedule up to 1,000 jobs. Returns their statuses in order, or raises ScheduleError if any is refused."""
        return run_blocking(_schedule.schedule_many(self._connection.blocking.rpc, pool, entries))

    def unschedule(self, pool: str, tenant: str, key: str) -> _schedule.CancelResult:
        """Cancel a job: remove it if it exists, and cancel its claim.

        Returns CANCELLED, or RUNNING if a worker has it and may still finish it. For a job that had already ended,
        it returns how: DONE, DEAD or CANCELLED, or UNKNOWN if there is no record.
        """
        return run_blocking(_schedule.unschedule(self._connection.blocking.rpc, pool, tenant, key))

    def job(self, pool: str, tenant: str, key: str) -> _job.Job:
        """Return the state of the latest job with this key."""
        return run_blocking(_job.get(self._connection.blocking.rpc, pool, tenant, key))

    def wait_for_job(self, pool: str, tenant: str, key: str, *, timeout: Duration | None = None) -> _job.Job:
        """Poll a job, at least once a second, until it is neither QUEUED nor RUNNING.

        Raises TimeoutError if the job has not ended after `timeout`. During an outage, that can take up to the client's
        `retry_for` longer.
        """
        return run_blocking(_job.wait(self._connection.blocking.rpc, pool, tenant, key, timeout))

    def redrive(self, pool: str, tenant: str, key: str) -> bool:
        """Queue a dead letter again, and return whether there was one. Needs the operator role."""
        return run_blocking(_job.redrive(self._connection.blocking.rpc, pool, tenant, key))

    def run_now(self, pool: str, tenant: str, key: str) -> Literal["QUEUED", "RUNNING"]:
        """Make a delayed, retrying or recurring job due at once. Returns QUEUED, or RUNNING if it was running already.

        Raises RpcError with the reason ENTRY_NOT_FOUND if the job has finished, was cancelled or is dead.
        """
        return run_blocking(_job.run_now(self._connection.blocking.rpc, pool, tenant, key))

    def list_jobs(
        self, pool: str, *, state: _job_sets.ListedState | None = None, **filters: Unpack[_job_sets.ListFilter]
    ) -> Generator[_job_sets.ListedJob]:
        """Yield the queued and running jobs that match every filter, by due time, or those in `state`."""
        listing = _job_sets.Listing(pool, state, filters)
        while listing.more:
            yield from run_blocking(listing.next_page(self._connection.blocking.rpc))

    def cancel_jobs(self, pool: str, *, dry_run: bool = False, **filters: Unpack[_job_sets.CancelFilter]) -> int:
        """Cancel the queued, running and dead jobs that match every filter, and return how many.

        At least one filter is required. `dry_run` only counts. Needs the producer or operator role.
        """
        return run_blocking(_job_sets.cancel(self._connection.blocking.rpc, pool, dry_run, filters))

    def group(self, pool: str, tenant: str, group: str) -> _job_sets.Group:
        """Count a group's queued, running and dead jobs."""
        return run_blocking(_job_sets.progress(self._connection.blocking.rpc, pool, tenant, group))

    def pause_group(self, pool: str, tenant: str, group: str) -> None:
        """Hold a group's current and future jobs. Running jobs continue. Needs the operator role."""
        run_blocking(_job_sets.set_paused(self._connection.blocking.rpc, pool, tenant, group, True))

    def resume_group(self, pool: str, tenant: str, group: str) -> None:
        """Undo `pause_group`. Needs the operator role."""
        run_blocking(_job_sets.set_paused(self._connection.blocking.rpc, pool, tenant, group, False))

    def redrive_group(self, pool: str, tenant: str, group: str) -> int:
        """Queue a group's dead letters again, and return how many. Needs the operator role."""
        return run_blocking(_job_sets.redrive(self._connection.blocking.rpc, pool, tenant, group))

    def quota(self, pool: str, tenant: TenantId) -> _quota.Quota:
        """Return a tenant's plan and limits, and what is left of them. It takes no tokens."""
        return run_blocking(_quota.get(self._connection.blocking.rpc, pool, tenant))

    def set_quota(self, pool: str, tenant: TenantId, **options: Unpack[_quota.QuotaOptions]) -> None:
        """Atomically set a tenant's plan or limit overrides, and keep its other settings.

        Needs the billing or admin role.
        """
        run_blocking(_quota.update(self._connection.blocking.rpc, pool, tenant, options))

    def set_billing_period(
        self, pool: str, tenant: TenantId, *, bucket: str, start: datetime, top_up: int = 0, refunded: int = 0
    ) -> None:
        """Refill a one_shot bucket if `start` is a new period. `top_up` is the total bought in that period.

        `refunded` is the part of that total that you have refunded.
        A repeated or outdated call changes nothing. Needs the billing or admin role.
        """
        rpc = self._connection.blocking.rpc
        run_blocking(_quota.set_billing_period(rpc, pool, tenant, bucket, start, top_up, refunded))

    def delete_tenant(
        self, pool: str, tenant: TenantId, *, delete_usage: bool = False, dry_run: bool = False, wait: bool = False
    ) -> list[_delete_tenant.TenantData]:
        """Delete all that a pool holds of a tenant, and return what it held. The pool "*" means every pool.

        Running work is asked to stop, and the cluster then finishes the deletion. `wait` waits for that, so never set
        it in one of the tenant's own jobs or requests.
        Usage stays in the ledger unless `delete_usage` is set. `dry_run` only counts. Needs the operator role.
        """
        rpc = self._connection.blocking.rpc
        return run_blocking(_delete_tenant.delete(rpc, pool, tenant, delete_usage, dry_run, wait))

    def usage(self, pool: str, **options: Unpack[_usage.UsageOptions]) -> list[_usage.Usage]:
        """Add up the pool's usage ledger, by default for this month, in one row for each group in `by`."""
        return run_blocking(_usage.report(self._connection.blocking.rpc, pool, options))

    def publish(self, pool: str, type: str, **options: Unpack[PublishOptions]) -> int:
        """Append an event and return its offset. An `id` that is still retained is not appended again."""
        return run_blocking(_events.publish(self._connection.blocking.rpc, pool, dict(options, type=type)))

    def publish_many(self, pool: str, events: Iterable[EventSpec]) -> list[int | AdmitError]:
        """Append up to 1,000 events. Returns the offset or the error of each, in order."""
        return run_blocking(_events.publish_many(self._connection.blocking.rpc, pool, events))

    def events(self, pool: str, **options: Unpack[WatchOptions]) -> Generator[_events.Event]:
        """Yield events in order until `stop` is set, reconnecting as needed. Can raise EventsExpired.

        With a `consumer`, an event counts as processed when the loop asks for the next one.
        """
        return self._follow(_events.Watch(self._connection.blocking.rpc, pool, options))

    def _follow(self, watch: _events.Watch) -> Generator[_events.Event]:
        watches = self._connection.blocking_watches
        watches.add(watch)
        try:
            while event := run_blocking(watch.next()):
                yield event
        finally:
            watches.discard(watch)
            run_blocking(watch.close())

    def work(
        self, pool: str, handler: Callable[[Claim], object], concurrency: int = 1, **options: Unpack[WorkOptions]
    ) -> None:
        """Handle due jobs in threads until `stop` is set or a signal arrives, then wait for the handlers."""
        _ThreadWorker(self._connection.blocking, pool, handler, concurrency, None, options).run()

    def work_batches(
        self,
        pool: str,
        handler: Callable[[list[Claim]], object],
        concurrency: int = 1,
        *,
        size: int = 100,
        **options: Unpack[WorkOptions],
    ) -> None:
        """Like work, but the handler gets up to `size` claims of one batch.

        A shared batch has jobs of several tenants, which can have the same key.
        """
        _ThreadWorker(self._connection.blocking, pool, handler, concurrency, size, options).run()

    @contextmanager
    def claim(self, pool: str, size: int = 100, **options: Unpack[ClaimOptions]) -> Iterator[_claims.Claimed]:
        """Claim up to `size` due jobs without waiting, and hold them during a `with` block.

        Each job is DONE when the block ends, unless you called its `fail`. An exception is the outcome of every job
        that has neither `fail` nor `set_done`.
        """
        leases = self._connection.blocking
        claimed = run_blocking(_claims.claim(leases, pool, size, options))
        error = None
        try:
            yield claimed
        except BaseException as failure:
            error = _claims.block_error(failure)
            _claims.leave_block(failure)
        finally:
            run_blocking(leases.release_or_log(claimed.claims, error))

    def close(self) -> None:
        """Release any permits granted to cancelled calls, and close the connections. Held permits are lost."""
        self._connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class PermitScope:
    """A single-use context manager, or a reusable decorator."""

    def __init__(self, client: Client, fields: dict[str, Any]) -> None:
        self._client, self._fields, self._used = client, fields, False

    def __enter__(self) -> Permit:
        if self._used:
            raise RuntimeError("this scope was already entered; call permit() for each block")
        self._used = True
        self._permit = run_blocking(self._client._connection.blocking.acquire(self._fields))
        return self._permit

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        run_blocking(self._client._connection.blocking.finish(self._permit, error))

    def __call__[**P, T](self, function: Callable[P, T]) -> Callable[P, T]:
        _require_blocking(function)

        @functools.wraps(function)
        def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
            with PermitScope(self._client, self._fields):
                return function(*args, **kwargs)

        return wrapper


class _ThreadWorker(Worker):
    def run(self) -> None:
        _require_blocking(self._handler)
        self._threads = HandlerThreads()
        atexit.register(self._finish, os.getpid())
        try:
            run_blocking(self._run())
        finally:
            atexit.unregister(self._finish)
            self._threads.close(wait=not self._hung)

    def _finish(self, pid: int) -> None:
        """Let the handlers finish if the program exits while the worker runs in a daemon thread."""
        self._cancelled = True
        while os.getpid() == pid and futures.wait(self._running.copy(), 0.1).not_done:
            pass

    def _new_event(self) -> ThreadEvent:
        return ThreadEvent()

    def _spawn(self, job: Coroutine[Any, Any, None]) -> futures.Future[None]:
        return self._threads.submit(job)

    async def _wait(self, timeout: float) -> None:
        futures.wait(self._running, timeout, futures.FIRST_COMPLETED)

    async def _invoke(self, argument: Claim | list[Claim], claims: list[Claim]) -> None:
        try:
            result = self._handler(argument)
        except SystemExit as error:  # as from argparse, on one tenant's input; a signal never reaches this thread
            raise RuntimeError(f"the handler called sys.exit({error.code!r})") from error
        if inspect.isawaitable(result):
            raise TypeError("the handler returned an awaitable; use AsyncClient")
        check_result(result)


def _require_blocking(function: object) -> None:
    """Reject async and generator functions. They return before their body runs, so the work would count as done."""
    if inspect.iscoroutinefunction(function):
        raise TypeError(f"{function!r} is async; use AsyncClient")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{function!r} is a generator; use a plain function")
