"""Drives either client concurrently, and reads from a node's metrics how the calls arrived."""

import asyncio
import functools
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from urllib.request import ProxyHandler, build_opener

import pytest
from programs import TESTS

import admit

POLICY = ("--policy-file", TESTS / "sessions.yaml")


class ThreadedClient:
    """A blocking Client with the interface of AsyncClient."""

    def __init__(self, *addresses, **options):
        self._client, self._threads = admit.Client(*addresses, **options), ThreadPoolExecutor(32)

    def _run(self, function, *args, **options):
        return asyncio.wrap_future(self._threads.submit(function, *args, **options))

    async def take(self, *args, **options):
        return await self._run(self._client.take, *args, **options)

    @asynccontextmanager
    async def permit(self, *args, **options):
        scope = self._client.permit(*args, **options)
        yield await self._run(scope.__enter__)
        await self._run(scope.__exit__, None, None, None)

    async def close(self):
        self._client.close()

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        await self.close()
        self._threads.shutdown()


both_clients = pytest.mark.parametrize("connect", [admit.AsyncClient, ThreadedClient])


def in_event_loop(test):
    @functools.wraps(test)
    def wrapper(**fixtures):
        asyncio.run(asyncio.wait_for(test(**fixtures), 120))

    return wrapper


def metric(node, name, label=""):
    url = node.expect(r"Web UI: (http://\S+/)")[1]
    with build_opener(ProxyHandler({})).open(f"{url}metrics") as response:
        samples = re.findall(rf"^{name}(\{{.*\}})? (\S+)$", response.read().decode(), re.M)
    return sum(float(value) for labels, value in samples if label in labels)


def session_calls(node, label=""):
    return metric(node, "admit_session_calls_total", label)


async def eventually(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        await asyncio.sleep(0.02)


async def burst(client, calls=16, **options):
    return await asyncio.gather(*(client.take("open", "acme", **options) for _ in range(calls)))


async def open_session(client, node):
    """Make concurrent calls until some arrive at the node in a session."""
    before = session_calls(node)
    while session_calls(node) == before:
        await burst(client)


async def use_slot(client, tenant="acme"):
    async with client.permit("single", tenant, ttl=600):
        pass


@asynccontextmanager
async def busy(client, node):
    """Keep a call in flight and a session open, so that every call in the block uses the session."""
    async with client.permit("single", "busy", ttl=600):
        waiter = asyncio.create_task(use_slot(client, "busy"))
        await eventually(lambda: metric(node, "admit_acquires_open") == 1)
        await open_session(client, node)
        yield
    await waiter
