"""Prints the latency that admit and a Redis limiter add to one request at a time, in FastAPI and Flask.

After `make build`, run `make -C bench/web/python`. It needs redis-server.
The node flushes its log to TMPDIR before each grant, and so does one Redis. The other keeps its counts in memory.
"""

import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from admit.testing import Node

POLICY = "pools: [{name: api, buckets: [{name: rate, scope: TENANT, capacity: 1000000, refill: 1000000, period: 60s}]}]"
# Rounds, a route's requests in each, and the seconds from one request to the next.
LOADS = {"back to back": (20, 25, 0.0), "8 requests/s": (5, 10, 0.125)}
WARM_UP = (1, 25, 0.0)
# Each route's header shows that its limiter ran.
ROUTES = {
    "none": "content-length",
    "redis": "x-ratelimit-limit",
    "redis-fsync": "x-ratelimit-limit",
    "rate": "ratelimit",
    "slot": "ratelimit",
}
SERVERS = {
    "FastAPI, slowapi": "uvicorn fastapi_app:app --port=$PORT --log-level=warning",
    "Flask, Flask-Limiter": (
        "gunicorn flask_app:app --bind=127.0.0.1:$PORT --threads=8 --log-level=warning --no-control-socket"
    ),
}


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def serve(*command: str) -> Iterator[int]:
    """Run a server on a free port, which replaces $PORT."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    arguments = [argument.replace("$PORT", str(port)) for argument in command]
    with subprocess.Popen(arguments, cwd=Path(__file__).parent, stdout=subprocess.DEVNULL) as server:
        try:
            while not is_listening(port):
                if server.poll() is not None:
                    sys.exit(f"{' '.join(arguments)} exited with {server.returncode}")
                time.sleep(0.05)
            yield port
        finally:
            server.terminate()


def latency_ms(caller: HTTPConnection, route: str) -> float:
    began = time.perf_counter()
    caller.request("GET", f"/{route}", headers={"x-tenant": "acme"})
    response = caller.getresponse()
    response.read()
    took = time.perf_counter() - began
    if response.status != 200 or ROUTES[route] not in response.headers:
        sys.exit(f"/{route} returned {response.status}; want 200 with the header {ROUTES[route]}")
    return took * 1000


def measure(port: int, rounds: int, requests: int, interval: float) -> list[float]:
    """Return each route's median over alternating rounds."""
    samples: dict[str, list[float]] = {route: [] for route in ROUTES}
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as caller:
        for route in list(ROUTES) * rounds:
            for _ in range(requests):
                took_ms = latency_ms(caller, route)
                samples[route].append(took_ms)
                if interval:
                    time.sleep(max(interval - took_ms / 1000, 0))
    return [median(samples[route]) for route in ROUTES]


def print_rows(name: str, port: int) -> None:
    measure(port, *WARM_UP)
    for load, pace in LOADS.items():
        base, *limited = measure(port, *pace)
        in_memory, with_fsync, rate, slot = (latency - base for latency in limited)
        for store, redis in {"in memory": in_memory, "fsync": with_fsync}.items():
            with_admit = " | ".join(f"{added:.2f} ms | {added / redis:.2f}" for added in (rate, slot))
            print(f"| {name} | {load} | {store} | {base:.2f} ms | {redis:.2f} ms | {with_admit} |")


@contextmanager
def serve_redis(*flags: str) -> Iterator[str]:
    with (
        TemporaryDirectory() as data,
        serve("redis-server", "--bind", "127.0.0.1", "--port", "$PORT", "--save", "", "--dir", data, *flags) as port,
    ):
        yield f"redis://127.0.0.1:{port}"


def main() -> None:
    print("| Median latency | Load | Redis | No limit | Redis adds | admit adds | Ratio | With a slot | Ratio |")
    print("|---|---|---|---|---|---|---|---|---|")
    fsync = ("--appendonly", "yes", "--appendfsync", "always")
    with Node(POLICY) as node, serve_redis() as in_memory, serve_redis(*fsync) as with_fsync:
        os.environ.update(ADMIT_ADDR=node.address, REDIS_URL=in_memory, FSYNC_REDIS_URL=with_fsync)
        for name, command in SERVERS.items():
            with serve(sys.executable, "-m", *command.split()) as port:
                print_rows(name, port)


if __name__ == "__main__":
    main()
