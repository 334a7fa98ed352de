"""The asyncio client."""

import asyncio
import inspect
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import _AsyncGeneratorContextManager, asynccontextmanager, suppress
from datetime import datetime
from typing import Any, Literal, Self, Unpack

from . import _claims, _delete_tenant, _events, _job, _job_sets, _quota, _schedule, _usage
from ._cancel import CancelWhenLost
from ._claim_releases import TaskEvent
from ._connection import BaseClient
from ._errors import AdmitError
from ._leases import Leases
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
from ._work_threads import WorkThreads
from ._worker import Worker


class AsyncClient(BaseClient):
    """An asyncio client, for one event loop at a time. Work whose lease is lost is cancelled."""

    def permit(self, pool: str, tenant: str, **options: Unpack[PermitOptions]) -> _AsyncGeneratorContextManager[Permit]:
        """Hold a permit during an `async with` block or each call of a decorated coroutine function.

        Raises ShedError if it is not granted within `wait`, which is unlimited by default.
        """
        return self._scope(parse(PermitOptions, options, pool=pool, tenant=tenant))

    @asynccontextmanager
    async def _scope(self, fields: dict[str, Any]) -> AsyncIterator[Permit]:
        leases = self._connection.aio
        permit = await leases.acquire(fields)
        error, threads = None, WorkThreads()
        try:
            with CancelWhenLost([permit]), threads:
                yield permit
            await threads.wait()
        except BaseException as failure:
            error = failure
            raise
        finally:
            try:
                if threads.running():  # the block failed, and waiting here would defeat its caller's timeout
                    leases.rpc.transport.spawn(lambda: _release_after(threads, leases, [permit], error))
                else:
                    await leases.finish(permit, error)
            except asyncio.CancelledError:  # shielding every release would cost a task each
                await asyncio.shield(leases.release_or_log([permit], error))
                raise

    async def take(self, pool: str, tenant: str, **options: Unpack[TakeOptions]) -> Grant:
        """Take bucket tokens without a slot, or raise ShedError if not granted within `wait`. No release is needed."""
        return await self._connection.aio.take(parse(TakeOptions, options, pool=pool, tenant=tenant))

    async def lower_costs(
        self, permit: Permit, *, cost: int | None = None, costs: Mapping[str, int] | None = None
    ) -> None:
        """Lower the costs that a live permit has reserved. The difference is refunded to the buckets at once."""
        await self._connection.aio.lower(permit, cost, costs)

    async def schedule(self, pool: str, tenant: str, key: str, **options: Unpack[ScheduleOptions]) -> str:
        """Add or update a job. Returns SCHEDULED, UNCHANGED, REPLACED, DUPLICATE or RERUN."""
        return await _schedule.schedule(self._connection.aio.rpc, pool, dict(options, tenant=tenant, key=key))

    async def schedule_many(self, pool: str, entries: Iterable[Entry]) -> list[str]:
        """Schedule up to 1,000 jobs. Returns their statuses in order, or raises ScheduleError if any is refused."""
        return await _schedule.schedule_many(self._connection.aio.rpc, pool, entries)

    async def unschedule(self, pool: str, tenant: str, key: str) -> _schedule.CancelResult:
        """Cancel a job: remove it if it exists, and cancel its claim.

        Returns CANCELLED, or RUNNING if a worker has it and may still finish it. For a job that had already ended,
        it returns how: DONE, DEAD or CANCELLED, or UNKNOWN if there is no record.
        """
        return await _schedule.unschedule(self._connection.aio.rpc, pool, tenant, key)

    async def job(self, pool: str, tenant: str, key: str) -> _job.Job:
        """Return the state of the latest job with this key."""
        return await _job.get(self._connection.aio.rpc, pool, tenant, key)

    async def wait_for_job(self, pool: str, tenant: str, key: str, *, timeout: Duration | None = None) -> _job.Job:
        """Poll a job, at least once a second, until it is neither QUEUED nor RUNNING.

        Raises TimeoutError if the job has not ended after `timeout`. During an outage, that can take up to the client's
        `retry_for` longer.
        """
        return await _job.wait(self._connection.aio.rpc, pool, tenant, key, timeout)

    async def redrive(self, pool: str, tenant: str, key: str) -> bool:
        """Queue a dead letter again, and return whether there was one. Needs the operator role."""
        return await _job.redrive(self._connection.aio.rpc, pool, tenant, key)

    async def run_now(self, pool: str, tenant: str, key: str) -> Literal["QUEUED", "RUNNING"]:
        """Make a delayed, retrying or recurring job due at once. Returns QUEUED, or RUNNING if it was running already.

        Raises RpcError with the reason ENTRY_NOT_FOUND if the job has finished, was cancelled or is dead.
        """
        return await _job.run_now(self._connection.aio.rpc, pool, tenant, key)

    async def list_jobs(
        self, pool: str, *, state: _job_sets.ListedState | None = None, **filters: Unpack[_job_sets.ListFilter]
    ) -> AsyncGenerator[_job_sets.ListedJob]:
        """Yield the queued and running jobs that match every filter, by due time, or those in `state`."""
        listing = _job_sets.Listing(pool, state, filters)
        while listing.more:
            for job in await listing.next_page(self._connection.aio.rpc):
                yield job

    async def cancel_jobs(self, pool: str, *, dry_run: bool = False, **filters: Unpack[_job_sets.CancelFilter]) -> int:
        """Cancel the queued, running and dead jobs that match every filter, and return how many.

        At least one filter is required. `dry_run` only counts. Needs the producer or operator role.
        """
        return await _job_sets.cancel(self._connection.aio.rpc, pool, dry_run, filters)

    async def group(self, pool: str, tenant: str, group: str) -> _job_sets.Group:
        """Count a group's queued, running and dead jobs."""
        return await _job_sets.progress(self._connection.aio.rpc, pool, tenant, group)

    async def pause_group(self, pool: str, tenant: str, group: str) -> None:
        """Hold a group's current and future jobs. Running jobs continue. Needs the operator role."""
        await _job_sets.set_paused(self._connection.aio.rpc, pool, tenant, group, True)

    async def resume_group(self, pool: str, tenant: str, group: str) -> None:
        """Undo `pause_group`. Needs the operator role."""
        await _job_sets.set_paused(self._connection.aio.rpc, pool, tenant, group, False)

    async def redrive_group(self, pool: str, tenant: str, group: str) -> int:
        """Queue a group's dead letters again, and return how many. Needs the operator role."""
        return await _job_sets.redrive(self._connection.aio.rpc, pool, tenant, group)

    async def quota(self, pool: str, tenant: TenantId) -> _quota.Quota:
        """Return a tenant's plan and limits, and what is left of them. It takes no tokens."""
        return await _quota.get(self._connection.aio.rpc, pool, tenant)

    async def set_quota(self, pool: str, tenant: TenantId, **options: Unpack[_quota.QuotaOptions]) -> None:
        """Atomically set a tenant's plan or limit overrides, and keep its other settings.

        Needs the billing or admin role.
        """
        await _quota.update(self._connection.aio.rpc, pool, tenant, options)

    async def set_billing_period(
        self, pool: str, tenant: TenantId, *, bucket: str, start: datetime, top_up: int = 0, refunded: int = 0
    ) -> None:
        """Refill a one_shot bucket if `start` is a new period. `top_up` is the total bought in that period.

        `refunded` is the part of that total that you have refunded.
        A repeated or outdated call changes nothing. Needs the billing or admin role.
        """
        await _quota.set_billing_period(self._connection.aio.rpc, pool, tenant, bucket, start, top_up, refunded)

    async def delete_tenant(
        self, pool: str, tenant: TenantId, *, delete_usage: bool = False, dry_run: bool = False, wait: bool = False
    ) -> list[_delete_tenant.TenantData]:
        """Delete all that a pool holds of a tenant, and return what it held. The pool "*" means every pool.

        Running work is asked to stop, and the cluster then finishes the deletion. `wait` waits for that, so never set
        it in one of the tenant's own jobs or requests.
        Usage stays in the ledger unless `delete_usage` is set. `dry_run` only counts. Needs the operator role.
        """
        return await _delete_tenant.delete(self._connection.aio.rpc, pool, tenant, delete_usage, dry_run, wait)

    async def usage(self, pool: str, **options: Unpack[_usage.UsageOptions]) -> list[_usage.Usage]:
        """Add up the pool's usage ledger, by default for this month, in one row for each group in `by`."""
        return await _usage.report(self._connection.aio.rpc, pool, options)

    async def publish(self, pool: str, type: str, **options: Unpack[PublishOptions]) -> int:
        """Append an event and return its offset. An `id` that is still retained is not appended again."""
        return await _events.publish(self._connection.aio.rpc, pool, dict(options, type=type))

    async def publish_many(self, pool: str, events: Iterable[EventSpec]) -> list[int | AdmitError]:
        """Append up to 1,000 events. Returns the offset or the error of each, in order."""
        return await _events.publish_many(self._connection.aio.rpc, pool, events)

    def events(self, pool: str, **options: Unpack[WatchOptions]) -> AsyncGenerator[_events.Event]:
        """Yield events in order until `stop` is set, reconnecting as needed. Can raise EventsExpired.

        With a `consumer`, an event counts as processed when the loop asks for the next one.
        """
        return self._follow(_events.Watch(self._connection.aio.rpc, pool, options))

    async def _follow(self, watch: _events.Watch) -> AsyncGenerator[_events.Event]:
        watches = self._connection.async_watches
        watches.add(watch)
        try:
            while event := await watch.next():
                yield event
        finally:
            try:
                await watch.close()
            finally:
                watches.discard(watch)

    async def work(
        self,
        pool: str,
        handler: Callable[[Claim], Awaitable[object]],
        concurrency: int = 1,
        **options: Unpack[WorkOptions],
    ) -> None:
        """Handle due jobs until `stop` is set, a signal arrives or the task is cancelled, then drain."""
        await _TaskWorker(self._connection.aio, pool, handler, concurrency, None, options).run()

    async def work_batches(
        self,
        pool: str,
        handler: Callable[[list[Claim]], Awaitable[object]],
        concurrency: int = 1,
        *,
        size: int = 100,
        **options: Unpack[WorkOptions],
    ) -> None:
        """Like work, but the handler gets up to `size` claims of one batch.

        A shared batch has jobs of several tenants, which can have the same key.
        """
        await _TaskWorker(self._connection.aio, pool, handler, concurrency, size, options).run()

    @asynccontextmanager
    async def claim(
        self, pool: str, size: int = 100, **options: Unpack[ClaimOptions]
    ) -> AsyncIterator[_claims.Claimed]:
        """Claim up to `size` due jobs without waiting, and hold them during an `async with` block.

        Each job is DONE when the block ends, unless you called its `fail`. An exception is the outcome of every job
        that has neither `fail` nor `set_done`. The block is never cancelled, so have long work `check` its claim.
        """
        leases = self._connection.aio
        claimed = await _claims.claim(leases, pool, size, options)
        error, threads = None, WorkThreads()
        try:
            with threads:
                yield claimed
        except BaseException as failure:
            error = _claims.block_error(failure)
            _claims.leave_block(failure)
        finally:
            await asyncio.shield(_release_after(threads, leases, claimed.claims, error))

    async def close(self) -> None:
        """Release any permits granted to cancelled calls, and close the connections. Held permits are lost."""
        await self._connection.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


async def _release_after(
    threads: WorkThreads, leases: Leases, permits: Sequence[Permit], error: BaseException | None
) -> None:
    await threads.wait()
    await leases.release_or_log(permits, error)


class _TaskWorker(Worker):
    async def run(self) -> None:
        task = asyncio.create_task(self._run())
        try:
            await asyncio.shield(task)
        except asyncio.CancelledError:
            self._cancelled = True
            await task
            raise

    def _new_event(self) -> TaskEvent:
        return TaskEvent()

    def _spawn(self, job: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        return asyncio.create_task(job)

    async def _wait(self, timeout: float) -> None:
        await asyncio.wait(self._running, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)

    async def _invoke(self, argument: Claim | list[Claim], claims: list[Claim]) -> None:
        threads = WorkThreads()
        try:
            with CancelWhenLost(claims), threads:
                result = self._handler(argument)
                if not inspect.isawaitable(result):
                    raise TypeError("the handler is not async; use async def, or Client")
                check_result(await result)
        except SystemExit as error:  # as from argparse, on one tenant's input
            raise RuntimeError(f"the handler called sys.exit({error.code!r})") from error
        finally:
            while threads.running():
                with suppress(asyncio.CancelledError):  # a loop that shuts down cancels this task, but not the threads
                    await threads.wait()
