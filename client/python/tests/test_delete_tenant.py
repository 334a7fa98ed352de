import asyncio
from contextlib import suppress

import pytest
from programs import TESTS

import admit


@pytest.fixture
def node(start_node):
    return start_node("--policy-file", TESTS / "plans.yaml")


def test_delete_tenant(client):
    client.set_quota("api", 42, plan="pro")
    client.schedule("jobs", "42", "a")
    counted = client.delete_tenant("*", 42, dry_run=True)
    assert counted == [
        admit.TenantData("api", {"overrides": 1}, 0, False),
        admit.TenantData("jobs", counted[1].rows | {"jobs": 1}, 0, False),
    ]
    assert client.delete_tenant("jobs", 42, wait=True) == counted[1:]
    assert client.delete_tenant("*", 42, wait=True) == counted[:1]
    assert client.delete_tenant("*", 42, dry_run=True) == []
    assert client.quota("api", 42).plan == "free"
    with pytest.raises(TypeError, match="pool"):
        client.delete_tenant(None, 42)
    with pytest.raises(admit.RpcError, match="name a pool"):
        client.delete_tenant("", 42)


def test_running_work_is_asked_to_stop(node):
    async def main():
        async with admit.AsyncClient() as client:
            started, stopped = asyncio.Event(), []

            async def work():
                with suppress(admit.LeaseLost):
                    async with client.permit("api", "acme", ttl=1):
                        started.set()
                        try:
                            await asyncio.sleep(60)
                        finally:
                            stopped.append(True)

            running = asyncio.create_task(work())
            await started.wait()
            (held,) = await client.delete_tenant("api", "acme", wait=True)
            assert (held.running, stopped) == (1, [True])
            await running
            assert await client.delete_tenant("api", "acme", dry_run=True) == []

    asyncio.run(main())
