"""Ends while permits are held and awaited. Usage: exiting.py return|close|interrupt session|unary"""

import asyncio
import signal
import sys
from contextlib import suppress

import admit

ENDING, TRANSPORT = sys.argv[1:]


async def main() -> None:
    client, grants = admit.AsyncClient(session=TRANSPORT == "session"), asyncio.Semaphore(0)

    async def work(tenant: str) -> None:
        while True:
            async with client.permit("single", tenant, ttl=600):
                grants.release()
                await asyncio.sleep(600 if tenant == "t0" else 0.01)

    tasks = [asyncio.create_task(work(f"t{n % 4}")) for n in range(200)]
    for _ in range(20):
        await grants.acquire()
    if ENDING == "close":
        await client.close()
    elif ENDING == "interrupt":
        signal.raise_signal(signal.SIGINT)
        await asyncio.wait(tasks)


signal.signal(signal.SIGINT, signal.default_int_handler)
with suppress(KeyboardInterrupt):
    asyncio.run(main())
