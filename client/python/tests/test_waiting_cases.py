"""The waiting cases that all SDKs share. client/testdata/README.md describes them."""

import asyncio
import json
from collections import deque
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from programs import ROOT
from virtual_time import VirtualLoop

import admit
from admit._transport import NoRoom
from admit._wait import may_wait
from admit.v1 import admission_service_pb2 as pb
from admit.v1.permit_pb2 import OUTCOME_NOT_STARTED, PERMIT_STATE_LIVE
from admit.v1.shedding_pb2 import Reason

Json = dict[str, Any]

FILE = json.loads((ROOT / "client/testdata/waiting.json").read_text(encoding="utf-8"))
CASES = [case for case in FILE["cases"] if "python" in case.get("sdks", ["python"])]
SLACK = 0.002
LONGER_THAN_ANY_CASE = 600


def within(seconds: float, expected: float | list[float]) -> bool:
    least, most = expected if isinstance(expected, list) else (expected, expected)
    return least - SLACK <= seconds <= most + SLACK


class Script:
    """The calls that one request has yet to make."""

    def __init__(self, request: Json, began: float) -> None:
        self.left = deque(call for call in request["calls"] for _ in range(call.get("times", 1)))
        self.idle_since = began + request.get("start", 0)
        self.request_ids: set[str] = set()


class Server:
    """Takes the place of both transports' `send`. A request's worker ID and token are its index in the case."""

    def __init__(self, loop: VirtualLoop, requests: list[Json]) -> None:
        self.loop, self.has_room = loop, True
        self.scripts = [Script(request, loop.now) for request in requests]
        self.mistakes: list[str] = []

    async def send(self, _address: str, request: Any, timeout: float) -> tuple[Any, None]:
        match request:
            case pb.BatchAcquireRequest():
                results = [{"response": await self._acquire(each, timeout)} for each in request.requests]
                return pb.BatchAcquireResponse(results=results), None
            case pb.BatchReleaseRequest():
                return pb.BatchReleaseResponse(results=[{"response": self._release(r)} for r in request.requests]), None
            case pb.ReleaseRequest():
                return self._release(request), None
        return await self._acquire(request, timeout), None

    def _next(self, name: str, kind: str, **waits: float) -> Json:
        script = self.scripts[int(name)]
        got = {"after": self.loop.now - script.idle_since, **waits}
        want = script.left.popleft() if script.left else {"kind": "no call", "reply": "unknown pool"}
        if kind != want.get("kind", "") or not all(within(value, want.get(key, 0)) for key, value in got.items()):
            self.mistakes.append(f"request {name}: kind {kind!r} with {got}, want {want}")
        script.idle_since = self.loop.now
        return want

    def _release(self, request: pb.ReleaseRequest) -> pb.ReleaseResponse:
        if request.outcome == OUTCOME_NOT_STARTED:
            self._next(request.token, "release")
        return pb.ReleaseResponse(result="LEASE_RESULT_RELEASED")

    async def _acquire(self, request: pb.AcquireRequest, timeout: float) -> pb.AcquireResponse:
        if may_wait(request) and not self.has_room:
            raise NoRoom
        script = self.scripts[int(request.worker_id)]
        script.request_ids.add(request.request_id)
        waits = {name: getattr(request, name).ToNanoseconds() / 1e9 for name in ("max_wait", "total_wait")}
        call = self._next(request.worker_id, "dry run" if request.dry_run else "", **waits)
        if takes := call.get("takes"):
            try:
                await asyncio.sleep(min(takes, timeout))
            finally:
                script.idle_since = self.loop.now
            if takes > timeout:
                raise admit.RpcError("DEADLINE_EXCEEDED", "", "no response")
        return response_of(FILE["replies"][call["reply"]], request.worker_id)


def response_of(reply: Json, token: str) -> pb.AcquireResponse:
    if "error" in reply:
        raise admit.RpcError(reply["error"], "", "as scripted", reply.get("retry_after", 0))
    response = pb.AcquireResponse()
    decision = response.decision
    if "grant" in reply:
        decision.replayed = reply.get("replayed", False)
        decision.permit.token, decision.permit.state = token, PERMIT_STATE_LIVE
        decision.permit.expires_in.FromSeconds(3600)
        return response
    decision.shed.reason, decision.shed.queued = Reason.Value(f"REASON_{reply['shed']}"), reply.get("queued", False)
    for name in reply.keys() & {"retry_after", "poll_after"}:
        getattr(decision.shed, name).FromMilliseconds(round(reply[name] * 1000))
    return response


async def ask(client: admit.AsyncClient, name: str, request: Json) -> str:
    await asyncio.sleep(request.get("start", 0))
    wait = {"wait": request["wait"]} if "wait" in request else {}
    try:
        async with client.permit("pool", "acme", worker_id=name, **wait):
            return "granted"
    except admit.ShedError as denial:
        return denial.reason
    except admit.RpcError as error:
        return error.code
    except asyncio.CancelledError:
        return "cancelled"


async def check_request(client: admit.AsyncClient, server: Server, name: str, request: Json) -> None:
    began, task = server.loop.now, asyncio.create_task(ask(client, name, request))
    if "cancel" in request:
        server.loop.call_later(request["cancel"], task.cancel)
    result, at = await task, server.loop.now - began
    if result != request["result"] or not within(at, request["at"]):
        server.mistakes.append(f"request {name}: {result} at {at}, want {request['result']} at {request['at']}")


async def apply_event(client: admit.AsyncClient, server: Server, event: Json) -> None:
    await asyncio.sleep(event["at"])
    match event["do"].split():
        case [verb, "places"]:
            client._connection.aio.acquisitions.places.resize(256 if verb == "restore" else 0)
        case [verb, "room"]:
            server.has_room = verb == "restore"
        case ["close"]:
            await client.close()
        case _:
            pytest.fail(f"unknown event {event}")


async def play(case: Json, server: Server, address: str) -> None:
    async with asyncio.TaskGroup() as tasks, admit.AsyncClient(address, session=False) as client:
        for event in case.get("client", []):
            tasks.create_task(apply_event(client, server, event))
        for index, request in enumerate(case["requests"]):
            tasks.create_task(check_request(client, server, str(index), request))
        await asyncio.sleep(LONGER_THAN_ANY_CASE)  # so that late calls are seen


@pytest.fixture
def loop(monkeypatch: pytest.MonkeyPatch) -> Iterator[VirtualLoop]:
    loop = VirtualLoop()
    for module in ("_acquisition", "_leases", "_orphans", "_permit", "_rpc"):
        monkeypatch.setattr(f"admit.{module}.time", loop)
    monkeypatch.setattr("admit._orphans.threading", loop)
    # These would examine a connection, and there is none.
    for method in ("_nodes.HealthChecker.begin", "_nodes.HealthChecker.end", "_reconnect.Reconnector.suspect"):
        monkeypatch.setattr(f"admit.{method}", lambda *_: None)
    yield loop
    loop.close()


@pytest.mark.parametrize("case", CASES, ids=[case["name"] for case in CASES])
def test_waiting(case: Json, loop: VirtualLoop, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    server = Server(loop, case["requests"])
    monkeypatch.setattr("admit._async_transport.AsyncTransport.send", server.send)
    monkeypatch.setattr("admit._transport.BlockingTransport.send", server.send)
    loop.run_until_complete(play(case, server, f"unix:{tmp_path}/unused.sock"))
    assert server.mistakes == []
    for script in server.scripts:
        assert not script.left
        assert len(script.request_ids) <= 1 and all(script.request_ids)
