"""Uses one feature through the Python SDK. driver.go describes the arguments."""

import asyncio
import sys
from datetime import UTC, datetime, timedelta

import admit


async def work(client: admit.AsyncClient, feature: str, pool: str, count: int) -> None:
    stop = asyncio.Event()

    async def handle(claim: admit.Claim) -> None:
        nonlocal count
        count -= 1
        if count == 0:
            stop.set()
        if feature == "snooze":
            raise admit.Snooze(3600)
        if feature == "next-run":
            claim.set_next_run(datetime.now(UTC) + timedelta(hours=1))

    await client.work(pool, handle, 32, stop=stop)


async def main(address: str, feature: str, pool: str, tenant: str, count: str) -> None:
    async with admit.AsyncClient(address) as client:
        match feature:
            case "progress":
                for _ in range(int(count)):
                    await client.group(pool, tenant, "kept")
            case "list":
                async for _job in client.list_jobs(pool, tenant=tenant, group="kept"):
                    pass
            case "pause":
                await client.pause_group(pool, tenant, "kept")
                await client.resume_group(pool, tenant, "kept")
            case "cancel":
                await client.cancel_jobs(pool, tenant=tenant, group="cancelled")
            case "delete":
                await client.delete_tenant(pool, tenant, wait=True)
            case _:
                await work(client, feature, pool, int(count))


asyncio.run(main(*sys.argv[1:]))
