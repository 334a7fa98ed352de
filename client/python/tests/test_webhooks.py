"""Runs examples/webhooks against endpoints that keep their own books."""

import json
import runpy
import socket
import sys
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from programs import ROOT, Process, entries, failure_codes, run, until

import admit

pytestmark = pytest.mark.slow("waits for retries")

EXAMPLE = ROOT / "examples/webhooks"
# The test shortens the example's times. A dead endpoint's first pause is 8 seconds, and its second would be 16.
TIMEOUT, MAX_PAUSE, ATTEMPTS, RETRY_AFTER = 3, 10, 6, 3
# The hanging endpoint has more deliveries than its tenant has slots.
DELIVERIES = {"hanging": 210, "healthy": 100} | dict.fromkeys(
    ("down", "resumed", "refusing", "flapping", "limited", "dated", "busy", "picky"), 12
)
# The statuses of the picky endpoint's bad deliveries.
BAD = {"picky/3": 500, "picky/5": 422, "picky/7": 404, "picky/9": 302}


@dataclass
class Call:
    key: str
    at: float
    status: int | None  # None while it hangs


class Endpoints(ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.calls: dict[str, list[Call]] = defaultdict(list)
        self.broken = {"hanging", "down", "resumed"}
        self.lock, self.closing = threading.Lock(), threading.Event()
        self.refuser = socket.socket()  # refuses connections until it listens
        self.refuser.bind(("127.0.0.1", 0))

    def url(self, name: str) -> str:
        return f"http://127.0.0.1:{self.refuser.getsockname()[1] if name == 'refusing' else self.server_port}/{name}"

    def stop_refusing(self) -> None:
        self.refuser.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with suppress(OSError):
            while True:
                self.process_request(*self.refuser.accept())

    def respond(self, name: str, key: str) -> tuple[int | None, dict[str, str]]:
        earlier = len(self.calls[name])
        match name:
            case _ if name in self.broken:
                return None if name == "hanging" else 503, {}
            case "flapping" if earlier in (0, 1, 6, 7):
                return 502, {}
            case "limited" if earlier == 0:
                return 429, {"Retry-After": str(RETRY_AFTER)}
            case "dated" if earlier == 0:  # a date has whole seconds
                return 429, {"Retry-After": formatdate(time.time() + RETRY_AFTER + 1, usegmt=True)}
            case "busy" if earlier < 2:
                return 429, {}
        return BAD.get(key, 204), {"Location": "/redirected"}

    def delivered(self, *names: str) -> set[str]:
        return {call.key for name in names for call in self.calls[name] if call.status == 204}

    def gaps(self, name: str) -> list[float]:
        return [later.at - call.at for call, later in pairwise(self.calls[name])]


class Handler(BaseHTTPRequestHandler):
    server: Endpoints

    def do_POST(self) -> None:
        name, key = self.path[1:], self.headers["Webhook-Id"]
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        with self.server.lock:
            status, headers = self.server.respond(name, key) if body == payload(key).encode() else (400, {})
            self.server.calls[name].append(Call(key, time.monotonic(), status))
        if status is None:
            self.server.closing.wait()
            return
        self.send_response(status)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()

    do_GET = do_POST  # a followed redirect


@pytest.fixture
def endpoints() -> Iterator[Endpoints]:
    with Endpoints() as server, server.refuser:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.closing.set()
        server.shutdown()
        with suppress(OSError):
            server.refuser.shutdown(socket.SHUT_RDWR)  # ends accept


def payload(key: str) -> str:
    return json.dumps({"for": key})


def keys(*names: str) -> set[str]:
    return {f"{name}/{i}" for name in names for i in range(DELIVERIES[name])}


def edited(name: str, old: str, new: str) -> str:
    text = (EXAMPLE / name).read_text()
    assert old in text
    return text.replace(old, new)


def paused() -> dict[str, Any]:
    listed = json.loads(run("admitctl", "bucket", "paused-keys", "webhooks", "-o", "json"))
    return {key["value"]: key["pause"] for key in listed.get("keys", [])}


def resume(name: str) -> None:
    run("admitctl", "bucket", "resume", "webhooks", "per-endpoint", "--tenant", "acme", "--key", name)


def key_events() -> dict[str, list[str]]:
    flags = ("--type", "admit.key.*", "--from", "start", "--no-follow", "-o", "json")
    causes = defaultdict(list)
    for line in run("admitctl", "events", "webhooks", *flags).splitlines():
        change = json.loads(line)["limit_change"]
        causes[change["key_value"]].append(change["cause"].removeprefix("LIMIT_CAUSE_"))
    return causes


def test_the_starter_is_the_examples_policy() -> None:
    assert run("admitctl", "policy", "init", "webhooks", "--slots", "400") == (EXAMPLE / "policy.yaml").read_text()


def test_deliveries(
    start_node: Callable[..., Process],
    spawn: Callable[..., Process],
    endpoints: Endpoints,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    retry = f"{{max_attempts: {ATTEMPTS}, base: 200ms, max: 1s}}\n  max_pause: {MAX_PAUSE}s"
    policy = edited("policy.yaml", "{max_attempts: 12, base: 30s, max: 6h}\n  max_pause: 15m", retry)
    (tmp_path / "policy.yaml").write_text(policy)
    (tmp_path / "worker.py").write_text(edited("worker.py", "TIMEOUT = 10", f"TIMEOUT = {TIMEOUT}"))
    start_node("--policy-file", "policy.yaml")
    monkeypatch.chdir(tmp_path)
    producer = runpy.run_path(str(EXAMPLE / "producer.py"))
    with admit.Client() as client:
        for name, count in DELIVERIES.items():
            for i in range(count):
                producer["send"](client, "acme", name, endpoints.url(name), str(i), payload(f"{name}/{i}"))
    producer["db"].close()
    assert {entry["route"] == key.split("/")[0] for key, entry in entries("due", "webhooks").items()} == {True}
    spawn(sys.executable, "worker.py")
    calls = endpoints.calls

    # Healthy deliveries pass the hanging endpoint's, which were scheduled first.
    until(lambda: endpoints.delivered("healthy") == keys("healthy"))
    assert len(calls["hanging"]) <= 3

    # Dead endpoints are listed, and an operator resumes one.
    dead = until(lambda: {"hanging", "down", "resumed", "refusing"} <= (now := paused()).keys() and now)
    for name in ("hanging", "down", "resumed", "refusing"):
        assert dead[name]["cause"] == "LIMIT_CAUSE_OVERLOADED" and int(dead[name]["failures"]) >= 2
    endpoints.broken.remove("hanging")
    endpoints.stop_refusing()
    with endpoints.lock:  # so that no probe succeeds first
        endpoints.broken.remove("resumed")
        resume("resumed")
    assert "resumed" not in paused()

    # The others get one probe after each pause, until one succeeds.
    until(lambda: len(calls["down"]) >= 3)
    endpoints.broken.remove("down")
    until(lambda: not entries("due", "webhooks"))
    assert endpoints.gaps("down")[1] >= 8 and endpoints.gaps("down")[2] >= MAX_PAUSE
    assert endpoints.gaps("hanging")[0] >= TIMEOUT / 2 and endpoints.gaps("hanging")[1] >= MAX_PAUSE
    assert endpoints.gaps("flapping")[1] >= 8
    assert not paused()
    events = key_events()
    assert events["down"] == events["hanging"] == events["refusing"] == ["OVERLOADED", "SUCCESS"]
    assert events["resumed"] == ["OVERLOADED", "OPERATOR"]

    # A 429 pauses the endpoint for its Retry-After. Without one, it takes two.
    assert endpoints.gaps("limited")[0] >= RETRY_AFTER and endpoints.gaps("dated")[0] >= RETRY_AFTER
    assert events["busy"] == ["THROTTLED", "SUCCESS"] and endpoints.gaps("busy")[1] >= 8

    # Only the bad deliveries are dead letters, and every other one has arrived.
    assert failure_codes("webhooks") == {key: f"http.{status}" for key, status in BAD.items()}
    tries = Counter(call.key for call in calls["picky"])
    assert [tries[key] for key in BAD] == [ATTEMPTS, 1, ATTEMPTS, ATTEMPTS]
    assert "picky" not in events and not calls["redirected"]
    assert endpoints.delivered(*DELIVERIES) == keys(*DELIVERIES) - BAD.keys()
