"""An event loop whose clock jumps to the next timer, and a thread that runs in step with it."""

import asyncio
import selectors
import threading
import time
from collections.abc import Callable
from typing import Any


class VirtualLoop(asyncio.SelectorEventLoop):
    """Also stands in for the modules `time` and `threading`, for code that starts one thread at a time."""

    RLock = staticmethod(threading.RLock)

    def __init__(self) -> None:
        self.now = time.monotonic()
        self._loops_turn, self._threads_turn = threading.Semaphore(0), threading.Semaphore(0)
        super().__init__(_JumpingSelector(self))

    def time(self) -> float:
        return self.now

    monotonic = time

    def Thread(self, target: Callable[[], None], **options: Any) -> threading.Thread:
        def run() -> None:
            self._threads_turn.acquire()
            try:
                target()
            finally:
                self._loops_turn.release()

        self.call_soon(self._run_thread)
        return threading.Thread(target=run, **options)

    def sleep(self, seconds: float) -> None:
        """Only the thread calls this, while the loop waits for it."""
        self.call_later(seconds, self._run_thread)
        self._loops_turn.release()
        self._threads_turn.acquire()

    def _run_thread(self) -> None:
        self._threads_turn.release()
        self._loops_turn.acquire()


class _JumpingSelector(selectors.SelectSelector):
    def __init__(self, loop: VirtualLoop) -> None:
        super().__init__()
        self._loop = loop

    def select(self, timeout: float | None = None) -> list[Any]:
        assert timeout is not None, "every task is blocked, and there is no timer"
        if timeout:
            self._loop.now += timeout + 1e-6  # like a real timer, never early
        return []
