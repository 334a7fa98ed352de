import asyncio

from openai import AsyncOpenAI

client = AsyncOpenAI(base_url="http://127.0.0.1:7425/v1", api_key="unused")


async def ask(tenant: str, calls: int, after: float = 0) -> None:
    await asyncio.sleep(after)
    async with asyncio.TaskGroup() as group:
        for _ in range(calls):
            call = client.chat.completions.create(
                model="gpt-4o-mini",
                messages=[{"role": "user", "content": "Say hello."}],
                max_tokens=20,
                extra_headers={"X-Tenant": tenant},
            )
            group.create_task(call)
    print(tenant, "is done")


async def main() -> None:
    await asyncio.gather(ask("globex", calls=60), ask("acme", calls=1, after=1))


asyncio.run(main())
