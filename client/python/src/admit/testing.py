"""Helpers for testing code that uses admit: a real throwaway node, and errors and claims from plain values."""

import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from importlib import metadata
from pathlib import Path
from typing import Self

from ._client import Client
from ._errors import AdmitError, ShedError
from ._options import Duration, check_type, seconds
from ._permit import Claim
from .v1 import decision_pb2, entry_pb2, permit_pb2, shedding_pb2

_START_TIMEOUT = 60.0
_READY = re.compile(r"gRPC on (127\.0\.0\.1:\d+), metrics on http://127\.0\.0\.1:(\d+)/")


class Node:
    """A single node on a free loopback port, without TLS. `policy` is the text of a policy file.

    It runs the program in the variable ADMITD, or else `admitd` from the package admit-server or from PATH.
    `client` is connected to `address`.
    """

    def __init__(self, policy: str) -> None:
        check_type("policy", policy, str)
        program = shutil.which(os.environ.get("ADMITD") or _packaged_program() or "admitd")
        if not program:
            raise AdmitError(
                "admitd was not found; install the admit_server wheel, put it on PATH, or set ADMITD to its path"
            )
        self._program = os.path.abspath(program)
        self._directory = tempfile.TemporaryDirectory(prefix="admit-")
        self._process: subprocess.Popen[bytes] | None = None
        Path(self._directory.name, "policy.yaml").write_text(policy)
        self.address = "127.0.0.1:0"
        try:
            self.restart()
        except BaseException:
            self.stop()
            self._directory.cleanup()
            raise
        self.client = Client(self.address, ca_cert="", cert="", cert_key="", token="")  # not from ADMIT_*

    def stop(self) -> None:
        """Kill the node, to test an outage."""
        if self._process:
            self._process.kill()
            self._process.wait()

    def restart(self) -> None:
        """Start the node again, with its address and its state."""
        self.stop()
        flags = ["--data=data", "--policy-file=policy.yaml", f"--grpc-addr={self.address}", "--http-addr=127.0.0.1:0"]
        env = {name: value for name, value in os.environ.items() if not name.startswith("ADMIT_")}
        output = Path(self._directory.name, "admitd.log")
        with output.open("wb") as log:
            self._process = subprocess.Popen(
                [self._program, "--test-mode", *flags], cwd=self._directory.name, env=env, stdout=log, stderr=log
            )
        give_up = time.monotonic() + _START_TIMEOUT
        while not (ready := _READY.search(output.read_text())):
            if self._process.poll() is not None or time.monotonic() > give_up:
                raise AdmitError(f"admitd did not start:\n{output.read_text()}")
            time.sleep(0.02)
        self.address, self._http_port = ready[1], int(ready[2])

    def advance(self, duration: Duration) -> None:
        """Move the node's time forward, and return once the jobs that became due can be claimed.

        It ends no running permit. The test's own clock does not move.
        """
        request = f"POST /test/advance?duration={seconds('duration', duration):.6f}s HTTP/1.0\r\n\r\n"
        try:  # with a plain socket, because tests often mock the HTTP libraries
            with socket.create_connection(("127.0.0.1", self._http_port), _START_TIMEOUT) as connection:
                connection.sendall(request.encode())
                with connection.makefile("rb") as response:
                    head, _, body = response.read().decode().partition("\r\n\r\n")
        except OSError as error:
            raise AdmitError(f"advance failed: {error}; if the node is stopped, call restart first") from error
        if not head.startswith("HTTP/1.0 200 "):
            raise AdmitError(f"advance failed: {body.strip()}")

    def close(self) -> None:
        """Close the client, stop the node and delete its data."""
        self.client.close()
        self.stop()
        self._directory.cleanup()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _packaged_program() -> str | None:
    """Find the wheel's program, which is not on PATH unless its environment is activated."""
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("admit-server") or ():
            if file.name == "admitd":
                return shutil.which(str(file.locate()))
    return None


def shed_error(reason: str, retry_after: Duration | None = None) -> ShedError:
    """Return the error of a denied request. `reason` is a name such as POOL_RATE."""
    if f"REASON_{reason}" not in shedding_pb2.Reason.keys():  # noqa: SIM118  # an enum is not a dict
        raise ValueError(f"unknown reason {reason!r}; use a shed reason such as POOL_RATE")
    delay = None if retry_after is None else timedelta(seconds=seconds("retry_after", retry_after))
    return ShedError(decision_pb2.Shed(reason=f"REASON_{reason}", retry_after=delay), shedding_pb2.Shedding())


def make_claim(
    key: str,
    *,
    tenant: str = "tenant",
    pool: str = "pool",
    lane: str = "default",
    category: str = "",
    route: str = "",
    group: str = "",
    attempt: int = 1,
    due_at: datetime | None = None,
    cost: int = 1,
    costs: Mapping[str, int] | None = None,
) -> Claim:
    """Return a claim for calling a handler directly. It never expires. `reported` returns what the handler set."""
    permit = permit_pb2.Permit(pool=pool, tenant=tenant, lane=lane, fence=1, state=permit_pb2.PERMIT_STATE_SPENT)
    message = entry_pb2.Claim(
        permit=permit, key=key, category=category, route=route, group=group, attempt=attempt, cost=cost, costs=costs
    )
    message.due_at.FromDatetime(due_at or datetime.now(UTC))
    return Claim(message, shedding_pb2.Shedding(), time.monotonic())


@dataclass(frozen=True, kw_only=True)
class Report:
    """What a handler has set on its claim. Each field is named after its setter, and has its default if unset."""

    done: bool = False
    error: BaseException | None = None  #: From `fail`.
    next_run: datetime | timedelta | None = None  #: A delay in seconds becomes a timedelta.
    actual_cost: int | None = None
    actual_costs: Mapping[str, int] = field(default_factory=dict)
    observed: Mapping[str, int] = field(default_factory=dict)
    unbilled: bool = False
    overloaded: bool = False
    failure_code: str = ""


def reported(claim: Claim) -> Report:
    """Return what a handler has set on a claim from `make_claim`."""
    check_type("claim", claim, Claim)
    return Report(
        done=claim._done,
        error=claim._failure,
        next_run=next(iter(claim._next_run.values()), None),
        failure_code=claim._failure_code,
        **claim._report,
    )
