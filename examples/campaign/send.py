import asyncio
import time

import admit

client = admit.AsyncClient()


async def send(tenant: str, category: str, count: int, wait: float = 120) -> None:
    async def send_one() -> None:
        async with client.permit("email", tenant, category=category, wait=wait):
            pass  # call the provider here

    start = time.monotonic()
    try:
        await asyncio.gather(*(send_one() for _ in range(count)))
        print(f"{tenant}: sent {count} x {category} in {time.monotonic() - start:.2g} s")
    except admit.ShedError as shed:
        print(f"{tenant}: {shed}, retry in {shed.retry_after:.2g} s")


async def main() -> None:
    campaign = asyncio.create_task(send("acme", "newsletter", 300))
    await asyncio.sleep(1)
    await send("globex", "login-code", 1)  # goes first
    await send("initech", "newsletter", 50)  # takes turns with acme
    await send("acme", "newsletter", 1, wait=0)  # is refused, and learns why
    await campaign


asyncio.run(main())
