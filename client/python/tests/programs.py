"""Runs the real programs that the tests need."""

import atexit
import json
import os
import random
import re
import signal
import socket
import subprocess
import time
from contextlib import ExitStack, suppress
from pathlib import Path

TESTS = Path(__file__).parent
ROOT = TESTS.parents[2]

# Below the ephemeral range, whose ports a connection may take before a program has bound them.
_PORTS = iter(random.sample(range(10_000, 15_000), 5_000))
_markers = ExitStack()
atexit.register(_markers.close)


def unused_port():
    """Holds the UDP port of the same number, so that no other test process picks a port before its program listens."""
    for port in _PORTS:
        with suppress(OSError):
            marker = _markers.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            marker.bind(("127.0.0.1", port))
            socket.create_server(("127.0.0.1", port)).close()
            return port
    raise AssertionError("no port is free")


def until(condition, timeout=90):
    deadline = time.monotonic() + timeout
    while not (result := condition()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.02)
    return result


def run(*command, timeout=600, **options):
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE, timeout=timeout, **options).stdout


def entries(kind, pool):
    """Return the due or dead entries by key."""
    return {e["key"]: e for e in json.loads(run("admitctl", kind, "list", pool, "-o", "json")).get("entries", [])}


def failure_codes(pool):
    """Return the code of each dead letter's last attempt, by key."""
    return {key: entry["history"][-1].get("failure_code", "") for key, entry in entries("dead", pool).items()}


def save_examples(page, directory):
    """Save those Python and YAML blocks of a page that have a file name in their first line."""
    for block, name in re.findall(r"```(?:python|yaml)\n(# (\w+\.(?:py|yaml)).*?)```", (ROOT / page).read_text(), re.S):
        (directory / name).write_text(block)


class Process(subprocess.Popen):
    def __init__(self, command, log, **options):
        self.log = log
        with log.open("w") as file:
            super().__init__(command, stdout=file, stderr=file, start_new_session=True, **options)

    def expect(self, pattern):
        until(lambda: self.poll() is not None or re.search(pattern, self.log.read_text()))
        match = re.search(pattern, self.log.read_text())
        assert match, self.log.read_text()
        return match

    def kill_group(self):
        if self.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
            self.wait()
