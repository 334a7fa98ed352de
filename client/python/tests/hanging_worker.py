"""A worker whose handlers hang for one tenant. It must serve the other, and exit at the limit."""

import asyncio
import sys
import threading
import time
from contextlib import suppress

import admit
from admit import _worker

vars(_worker).update(_GRACE=0.2, _HUNG_PER_SLOT=2)
address, pool, mode = sys.argv[1:]
client = admit.Client(address)


def begin(claim: admit.Claim) -> bool:
    print(claim.key, threading.Thread().daemon, flush=True)
    if claim.key == "first":
        client.schedule(pool, "good", "healthy")
    elif claim.key == "healthy":
        client.schedule(pool, "bad", "second", max_hold=2)
    return claim.tenant == "bad"


async def resist(claim: admit.Claim) -> None:
    if begin(claim):
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(3600)
        await asyncio.sleep(3600)


async def main() -> None:
    async with admit.AsyncClient(address) as aio:
        await aio.work(pool, resist)


client.schedule(pool, "bad", "first", max_hold=2)
if mode == "asyncio":
    asyncio.run(main())
else:
    client.work(pool, lambda claim: time.sleep(3600 * begin(claim)))
