"""Takes tokens from admit or Redis in a closed loop. languages.go describes the input and output."""

import asyncio
import json
import platform
import sys
import time
from collections.abc import Awaitable, Callable
from importlib.metadata import version
from typing import Any

import admit
import redis.asyncio

Take = Callable[[str], Awaitable[object]]


async def run_round(take: Take, callers: int, seconds: float) -> dict[str, float]:
    start, cpu = time.monotonic(), time.process_time()

    async def caller(tenant: str) -> int:
        calls = 0
        while time.monotonic() < start + seconds:
            await take(tenant)
            calls += 1
        return calls

    calls = await asyncio.gather(*(caller(f"tenant-{i:03}") for i in range(callers)))
    return {"calls": sum(calls), "seconds": time.monotonic() - start, "cpu_seconds": time.process_time() - cpu}


async def run_rounds(take: Take, callers: int) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        print(json.dumps(await run_round(take, callers, float(line))), flush=True)


async def drive_admit(settings: dict[str, Any]) -> None:
    pool = settings["pool"]
    async with admit.AsyncClient(settings["admit"]) as client:
        await run_rounds(lambda tenant: client.take(pool, tenant), settings["callers"])


async def drive_redis(settings: dict[str, Any]) -> None:
    async with redis.asyncio.Redis.from_url(f"redis://{settings['redis']}") as client:
        sha, args = await client.script_load(settings["lua"]), settings["lua_args"]

        async def take(tenant: str) -> None:
            if await client.evalsha(sha, 1, tenant, *args) != 1:
                raise RuntimeError("Redis denied a token")

        await run_rounds(take, settings["callers"])


def main() -> None:
    if len(sys.argv) < 2:
        print(platform.python_version(), *(f"{p} {version(p)}" for p in ("grpcio", "redis", "hiredis")), sep=", ")
        return
    settings = json.loads(sys.argv[1])
    asyncio.run({"admit": drive_admit, "redis": drive_redis}[settings["side"]](settings))


if __name__ == "__main__":
    main()
