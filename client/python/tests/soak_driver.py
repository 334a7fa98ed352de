"""The Python load of e2e/soak. It prints the number of granted and of refused calls each second, until it is killed."""

import asyncio
import sys

import admit

CALLERS = 64


async def main() -> None:
    granted = refused = 0

    async def call(client: admit.AsyncClient) -> None:
        nonlocal granted, refused
        while True:
            try:
                async with client.permit("p", "busy", wait=0):
                    granted += 1
            except admit.AdmitError as error:
                refused += 1
                if refused == 1:
                    print("first refusal:", error, file=sys.stderr)

    async with admit.AsyncClient() as client, asyncio.TaskGroup() as tasks:
        for _ in range(CALLERS):
            tasks.create_task(call(client))
        while True:
            await asyncio.sleep(1)
            print(granted, refused, flush=True)


asyncio.run(main())
