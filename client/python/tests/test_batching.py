"""How many calls share a message of an asyncio session."""

import asyncio
import time
from unittest.mock import AsyncMock, Mock

import pytest
from concurrency import in_event_loop

from admit._envelopes import ResponseEnvelope
from admit._session.calls import Call
from admit._session.task_session import TaskSession
from admit.v1.admission_service_pb2 import RenewRequest


async def turns(count):
    for _ in range(count):
        await asyncio.sleep(0)


@pytest.mark.parametrize(
    ("responses", "messages"),
    [([1], [1]), ([2, 3, 4], [9]), ([32, 32], [32, 32]), ([1] * 12, [6, 6]), ([64], [32, 32])],
    ids=["no wait for the node", "small ones merge", "large ones do not", "the delay is bounded", "half go first"],
)
@in_event_loop
async def test_message_sizes(responses, messages):
    arrived, written = asyncio.Queue(), []

    async def read():
        message = await arrived.get()
        await turns(3)  # gRPC completes a read through the loop
        return message

    async def call_twice():
        for _ in range(2):
            session.add(Call(RenewRequest(), "renew", time.monotonic() + 600, future := asyncio.Future()))
            await future

    stream = Mock(read=read, write=AsyncMock(side_effect=written.append), done=lambda: False)
    session = TaskSession("node", False, Mock(), Mock(open_session=lambda *_: stream, flush_events=AsyncMock()))
    session.start()
    callers = [asyncio.create_task(call_twice()) for _ in range(64)]
    await turns(10)
    calls = iter(written.pop().calls)
    for size in responses:
        arrived.put_nowait(ResponseEnvelope(answers=[{"id": next(calls).id, "renew": {}} for _ in range(size)]))
    await turns(100)
    session.cancel()
    await asyncio.wait([session.task, *callers])
    assert [len(message.calls) for message in written] == messages
