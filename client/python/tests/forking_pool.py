"""Forks process pools in a running event loop, while a session, a worker's poll and a watch are open."""

import asyncio
import multiprocessing
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor

import uvloop

import admit


async def main() -> None:
    stop, handled, seen = threading.Event(), asyncio.Queue[admit.Claim](), asyncio.Queue[admit.Event]()

    async def watch() -> None:
        async for event in client.events("control", types=["forked"], from_start=True, stop=stop):
            seen.put_nowait(event)

    async with admit.AsyncClient() as client, asyncio.TaskGroup() as tasks:
        tasks.create_task(client.work("control", handled.put, stop=stop))
        tasks.create_task(watch())
        for key in "abcdefgh":
            await asyncio.gather(*(client.take("control", "acme") for _ in range(8)))
            await asyncio.sleep(0.1)  # lets the session open
            with ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
                await asyncio.get_running_loop().run_in_executor(pool, time.sleep, 0.1)
            await client.schedule("control", "acme", key)
            await client.publish("control", "forked", key=key)
            assert (await handled.get()).key == (await seen.get()).key == key
        stop.set()


(uvloop.run if sys.argv[1] == "uvloop" else asyncio.run)(main())
