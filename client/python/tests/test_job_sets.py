import asyncio

import pytest
from programs import TESTS

import admit
from admit import _job_sets
from admit.v1.due_work_service_pb2 import ListDeadRequest, ListDeadResponse


@pytest.fixture
def node(start_node):
    return start_node("--policy-file", TESTS / "plans.yaml")


def schedule(client, group, count, tenant="acme"):
    for start in range(0, count, 1000):
        keys = range(start, min(start + 1000, count))
        client.schedule_many("jobs", [{"tenant": tenant, "key": f"{group}/{i}", "group": group} for i in keys])


def test_progress_and_lists_by_state(client):
    schedule(client, "june", 3)
    schedule(client, "july", 1)
    with client.claim("jobs", 1):
        assert client.group("jobs", "acme", "june") == admit.Group(queued=2, running=1, dead=0, paused=False)
        assert [(job.key, job.state) for job in client.list_jobs("jobs", state="RUNNING")] == [("june/0", "RUNNING")]
        assert [job.key for job in client.list_jobs("jobs", state="QUEUED", group="june")] == ["june/1", "june/2"]
    client.pause_group("jobs", "acme", "june")
    with pytest.raises(admit.Dead), client.claim("jobs", 1):
        raise admit.Dead
    assert client.group("jobs", "acme", "june") == admit.Group(queued=2, running=0, dead=0, paused=True)
    assert client.group("jobs", "acme", "july").dead == 1
    assert [(job.tenant, job.key) for job in client.list_jobs("jobs", state="DEAD")] == [("acme", "july/0")]
    assert list(client.list_jobs("jobs", state="DEAD", group="june")) == []
    client.resume_group("jobs", "acme", "june")
    assert not client.group("jobs", "acme", "june").paused


def test_lists_and_cancels_through_all_pages(client):
    schedule(client, "june", 1100)
    schedule(client, "june", 1, tenant="globex")
    assert len({job.key for job in client.list_jobs("jobs", tenant="acme")}) == 1100
    assert client.cancel_jobs("jobs", group="june", dry_run=True) == 1101
    assert client.cancel_jobs("jobs", tenant="acme", group="june") == 1100
    assert [job.tenant for job in client.list_jobs("jobs")] == ["globex"]


def test_redrives_one_group_through_all_pages(client):
    schedule(client, "june", 101)
    schedule(client, "july", 1)
    schedule(client, "june", 1, tenant="globex")
    for _ in range(103):
        with pytest.raises(admit.Dead), client.claim("jobs", 30):
            raise admit.Dead
    with pytest.raises(ValueError, match="group"):
        client.redrive_group("jobs", "acme", "")
    assert client.redrive_group("jobs", "acme", "june") == 101
    dead = {(job.tenant, job.key) for job in client.list_jobs("jobs", state="DEAD")}
    assert dead == {("acme", "july/0"), ("globex", "june/0")}


def test_no_group_is_redriven_on_an_older_node():
    class OlderNode:
        async def call(self, request, **_):
            assert isinstance(request, ListDeadRequest)
            return ListDeadResponse(), None

    with pytest.raises(admit.RpcError, match="needs feature level 11"):
        asyncio.run(_job_sets.redrive(OlderNode(), "jobs", "acme", "june"))


def test_a_missing_filter_cancels_nothing(client):
    schedule(client, "june", 1)
    for filters, error in (({"group": ""}, ValueError), ({"group": None}, TypeError), ({"grup": "x"}, TypeError)):
        with pytest.raises(error, match=next(iter(filters))):
            client.cancel_jobs("jobs", tenant="acme", **filters)
    with pytest.raises(admit.RpcError, match="INVALID"):
        client.cancel_jobs("jobs")
    with pytest.raises(ValueError, match="state"):
        next(client.list_jobs("jobs", state="DONE"))
    assert client.group("jobs", "acme", "june").queued == 1


def test_async_client(node, client):
    schedule(client, "june", 2)

    async def main():
        async with admit.AsyncClient(node.address) as aio:
            await aio.pause_group("jobs", "acme", "june")
            assert await aio.group("jobs", "acme", "june") == admit.Group(2, 0, 0, True)
            assert [job.key async for job in aio.list_jobs("jobs", group="june")] == ["june/0", "june/1"]
            assert await aio.cancel_jobs("jobs", group="june") == 2
            assert await aio.redrive_group("jobs", "acme", "june") == 0
            await aio.resume_group("jobs", "acme", "june")
            assert await aio.group("jobs", "acme", "june") == admit.Group(0, 0, 0, False)

    asyncio.run(main())
