"""Compares the throughput of permit() with raw Acquire and Release calls, in interleaved rounds."""

import asyncio
import statistics
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

import admit
from admit.v1 import admission_service_pb2 as pb

ROUNDS, PERMITS_PER_CALLER = 31, 8


def stubs(channel):
    return [
        channel.unary_unary(
            f"/admit.v1.AdmissionService/{name}",
            getattr(pb, f"{name}Request").SerializeToString,
            getattr(pb, f"{name}Response").FromString,
            _registered_method=True,  # as in generated stubs
        )
        for name in ("Acquire", "Release")
    ]


def request():
    return pb.AcquireRequest(pool="jobs", tenant="acme", request_id=uuid.uuid4().hex)


def compare(label, callers, run_round, raw, sdk):
    rates = {raw: [], sdk: []}
    for number in range(ROUNDS):
        for side in (raw, sdk) if number % 2 else (sdk, raw):
            began = time.perf_counter()
            run_round(side)
            rates[side].append(callers * PERMITS_PER_CALLER / (time.perf_counter() - began))
    ratio = statistics.median(s / r for s, r in zip(rates[sdk], rates[raw], strict=True))
    print(f"\n{label}: raw {statistics.median(rates[raw]):.0f} permits/s, SDK ratio {ratio:.2f}")
    assert ratio >= 0.8


@pytest.mark.parametrize("callers", [1, 16])
def test_blocking(node, client, callers):
    acquire, release = stubs(grpc.insecure_channel(node.address))

    def raw(count):
        for _ in range(count):
            release(pb.ReleaseRequest(token=acquire(request(), timeout=3).decision.permit.token), timeout=3)

    def sdk(count):
        for _ in range(count):
            with client.permit("jobs", "acme"):
                pass

    with ThreadPoolExecutor(callers) as threads:
        compare(
            f"{callers} threads",
            callers,
            lambda side: list(threads.map(side, [PERMITS_PER_CALLER] * callers)),
            raw,
            sdk,
        )


@pytest.mark.parametrize("callers", [1, 16])
def test_asyncio(node, callers):
    async def raw():
        for _ in range(PERMITS_PER_CALLER):
            response = await acquire(request(), timeout=3)
            await release(pb.ReleaseRequest(token=response.decision.permit.token), timeout=3)

    async def sdk():
        for _ in range(PERMITS_PER_CALLER):
            async with client.permit("jobs", "acme"):
                pass

    async def run_round(side):
        await asyncio.gather(*(side() for _ in range(callers)))

    with asyncio.Runner() as runner:
        client = admit.AsyncClient()
        acquire, release = stubs(grpc.aio.insecure_channel(node.address))
        compare(f"{callers} tasks", callers, lambda side: runner.run(run_round(side)), raw, sdk)
