import asyncio

from openai import AsyncOpenAI

client = AsyncOpenAI(base_url="http://127.0.0.1:7425/v1", api_key="unused")


async def ask(tenant: str, priority: str) -> None:
    await client.chat.completions.create(
        model="my-model",  # your server's name for it
        messages=[{"role": "user", "content": "Tell a story."}],
        max_tokens=50,
        extra_headers={"X-Tenant": tenant, "X-Priority": priority},
    )


async def main() -> None:
    batch = asyncio.gather(*(ask("evals", "batch") for _ in range(60)))
    await asyncio.sleep(1)
    await ask("acme", "interactive")
    print("acme finished", "after" if batch.done() else "before", "the batch")
    await batch


asyncio.run(main())
