"""The worker for e2e/conformance. Usage: conformance_worker.py sync|asyncio POOL DIRECTORY"""

import asyncio
import sys
import time
from pathlib import Path

import admit

MODE, POOL, DIRECTORY = sys.argv[1:]
LINGER = 3600  # an exit would kill abandoned handlers, and leave their runs open in the books


def note(event: str, claim: admit.Claim) -> None:
    with Path(DIRECTORY, "books").open("a") as books:
        books.write(f"{event} {claim.key}\n")


def handle(claim: admit.Claim) -> None:
    note("start", claim)
    style = claim.key.split(".")[-1]
    while not Path(DIRECTORY, claim.key).exists():
        time.sleep(0.1)
        if style != "ignores" and claim.lost.is_set() and style != "finishes":
            note("stop", claim)
            if style == "throws":
                claim.check()
            return
    if style == "finishes":
        claim.set_done()
    note("done", claim)


async def handle_async(claim: admit.Claim) -> None:
    note("start", claim)
    style = claim.key.split(".")[-1]
    while not Path(DIRECTORY, claim.key).exists():
        try:
            await asyncio.sleep(0.1)
        except asyncio.CancelledError:
            if style in ("ignores", "finishes"):  # a task cannot overlook its cancellation
                claim.set_done()
                continue
            note("stop", claim)
            if style == "throws":
                raise
            return
    note("done", claim)


async def main() -> None:
    async with admit.AsyncClient() as client:
        await client.work(POOL, handle_async, 32, drain_timeout=1)
        await asyncio.sleep(LINGER)


if MODE == "sync":
    admit.Client().work(POOL, handle, 32, drain_timeout=1)
    time.sleep(LINGER)
else:
    asyncio.run(main())
