"""Cancellation for blocking calls, which asyncio has by itself."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar


class Interrupted(BaseException):
    """Like CancelledError, it makes a request give up its place and whatever it is granted."""


class Interrupt:
    """A context manager. After `fire`, from any thread, the SDK's waits in its block end with TimeoutError."""

    def __init__(self) -> None:
        self._fired = False
        self._wake: Callable[[], object] | None = None

    def __enter__(self) -> None:
        self._token = current.set(self)

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        current.reset(self._token)
        if isinstance(error, Interrupted):
            raise TimeoutError from None

    def fire(self) -> None:
        self._fired = True
        if wake := self._wake:
            wake()

    @contextmanager
    def waiting(self, wake: Callable[[], object]) -> Iterator[None]:
        """Mark a wait that `wake` ends. It may be called twice, or just after the wait."""
        self._wake = wake
        try:
            if self._fired:
                wake()
            yield
        finally:
            self._wake = None
            if self._fired:
                raise Interrupted


current = ContextVar[Interrupt | None]("admit_interrupt", default=None)
