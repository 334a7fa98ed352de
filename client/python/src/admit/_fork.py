"""Keeps threads out of gRPC during a fork.

gRPC skips its own fork handlers while any thread is inside it. The child then
shares its parent's poller, and can hang or crash.
"""

import os
import sys
import threading
import time
import weakref
from typing import Protocol

import grpc

GRACE = 0.05  # most calls end by themselves; long polls are cancelled, and retried by their callers
_CANCEL_TIMEOUT = 2.0


class Channels(Protocol):
    def leave_grpc(self) -> bool:
        """Stop using gRPC until the next call, and report whether that was possible."""


class ForkGuard:
    def __init__(self) -> None:
        self.child_is_safe = True
        self._idle = True
        self._anchor: grpc.Channel | None = None
        self._gate = threading.RLock()
        self._calls: list[Channels] = []
        self._pollers: weakref.WeakSet[Channels] = weakref.WeakSet()
        if hasattr(os, "register_at_fork"):  # not on Windows
            os.register_at_fork(before=self._before, after_in_parent=self._in_parent, after_in_child=self._in_child)

    def keep_runtime(self) -> None:
        """Keep gRPC's runtime alive with a channel that never connects.

        Closing the last channel shuts the runtime down in the background. A child that is
        forked meanwhile hangs when it opens a channel.
        """
        if self._anchor is None:
            self._anchor = grpc.insecure_channel("unix:unused")

    def add_poller(self, channels: Channels) -> None:
        """Register channels or sessions that keep a thread inside gRPC between calls."""
        with self._gate:
            self._pollers.add(channels)

    def begin_call(self, channels: Channels) -> None:
        with self._gate:
            self._calls.append(channels)

    def end_call(self, channels: Channels) -> None:
        self._calls.remove(channels)

    def _before(self) -> None:
        self._gate.acquire()
        # Only for multiprocessing: uvloop also forks for every subprocess, which must not interrupt the calls.
        caller = sys._getframe().f_back
        if self.child_is_safe and caller and caller.f_code.co_filename.endswith("popen_fork.py"):
            for channels in self._pollers:
                getattr(channels, "end_calls", lambda: None)()  # only an event loop's transport has it
        self._idle = self.child_is_safe and all(channels.leave_grpc() for channels in self._pollers)
        if self._idle and not self._await_calls(GRACE):
            for channels in set(self._calls):
                # Closing blocks until the calls end, and one may be ours if a signal handler forks.
                closer = threading.Thread(target=channels.leave_grpc, daemon=True)
                closer.start()
                closer.join(_CANCEL_TIMEOUT)
            self._idle = self._await_calls(_CANCEL_TIMEOUT)

    def _await_calls(self, timeout: float) -> bool:
        deadline = time.monotonic() + timeout
        while self._calls and time.monotonic() < deadline:
            time.sleep(0.001)
        return not self._calls

    def _in_parent(self) -> None:
        self._gate.release()

    def _in_child(self) -> None:
        self._gate = threading.RLock()
        self.child_is_safe = self._idle


guard = ForkGuard()
