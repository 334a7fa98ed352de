"""The worker of TestIsolation in e2e/conformance. Usage: conformance_neighbours.py sync|asyncio POOL DIRECTORY"""

import asyncio
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import admit

MODE, POOL, DIRECTORY = sys.argv[1:]


class Bug(Exception):
    """The error that a batch handler does not expect."""


def begin(job: admit.Claim) -> str:
    job.check()
    with Path(DIRECTORY, "books").open("a") as books:
        books.write(f"{job.fence} {job.key}\n")
    return job.key.partition(".")[0]


def waits(job: admit.Claim, action: str) -> bool:
    if action in ("skip", "stop"):
        if action == "stop":
            job.check()
        if job.lost.is_set():
            raise InterruptedError
        return True
    return action == "hang" and not Path(DIRECTORY, job.key).exists()


def end(job: admit.Claim, action: str) -> None:
    errors = {"fail": OSError(), "throttle": admit.Throttled(3600, job.route), "panic": Bug()}
    if action in errors:
        raise errors[action]


def fan_out(job: admit.Claim) -> list[admit.Entry]:
    return [
        {"tenant": job.tenant.replace("noisy", "quiet"), "key": f"invoice.{job.key}", "category": "serial"},
        {"tenant": job.tenant, "key": "oversized", "cost": 5000},
    ]


@contextmanager
def own_result(job: admit.Claim) -> Iterator[None]:
    try:
        yield
    except Bug:
        raise
    except Exception as error:
        job.fail(error)


def work(client: admit.Client) -> None:
    def handle(job: admit.Claim) -> None:
        action = begin(job)
        while waits(job, action):
            time.sleep(0.1)
        if action == "fanout":
            client.schedule_many(POOL, fan_out(job))
        end(job, action)

    def handle_batch(batch: list[admit.Claim]) -> None:
        for job in sorted(batch, key=lambda job: job.tenant):
            with own_result(job):
                handle(job)

    if "-" in POOL:
        client.work_batches(POOL, handle_batch, 16, size=2)
    else:
        client.work(POOL, handle, 32)


async def work_async(client: admit.AsyncClient) -> None:
    async def handle(job: admit.Claim) -> None:
        action = begin(job)
        while waits(job, action):
            await asyncio.sleep(0.1)
        if action == "fanout":
            await client.schedule_many(POOL, fan_out(job))
        end(job, action)

    async def handle_batch(batch: list[admit.Claim]) -> None:
        for job in sorted(batch, key=lambda job: job.tenant):
            with own_result(job):
                await handle(job)

    if "-" in POOL:
        await client.work_batches(POOL, handle_batch, 16, size=2)
    else:
        await client.work(POOL, handle, 32)


if MODE == "sync":
    work(admit.Client())
else:
    asyncio.run(work_async(admit.AsyncClient()))
