"""One ASGI request: its messages, and the permits that it holds."""

import asyncio
import logging
import math
import traceback
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, MutableMapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import Context
from functools import partial
from http import HTTPStatus
from typing import Any

from ._cancel import CancelWhenLost
from ._errors import LeaseLost
from ._gate import Gate, Rejected, release
from ._limits import Headers, has_own
from ._permit import Permit

Message = MutableMapping[str, Any]
Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]

_MAX_READ_AHEAD = 64 << 10  # of a waiting request's body; a disconnect behind more than this is not seen
_THREAD_POLL = 0.02

log = logging.getLogger("admit")
_releases: set[asyncio.Task[None]] = set()  # the event loop keeps only weak references


class Hold:
    """A live permit, from its grant until `end`."""

    def __init__(self, gate: Gate, permit: Permit) -> None:
        self._leases, self._permit, self._timeout = gate.leases, permit, gate.timeout
        # When failing open, a permit that expires in an outage does not end its request.
        responds = partial(self._leases.responds, permit.pool, permit.tenant, gate.timeout)
        self._cancel = CancelWhenLost([permit], responds if gate.fail_open else None)
        self._error: BaseException | None = None
        self._threads: list[Context] = []
        self._release: asyncio.Task[None] | None = None

    @contextmanager
    def working(self) -> Iterator[None]:
        """Record the block's outcome. If the permit is lost before `end`, cancel the block and raise LeaseLost."""
        try:
            with self._cancel:
                yield
        except BaseException as error:
            self._error = error
            if isinstance(error, asyncio.CancelledError):
                self._threads = _thread_contexts(error)
            raise

    def end(self) -> asyncio.Task[None]:
        """Release the permit in the loop's next turn, so an error that is raised right after its 500 still counts."""
        if not self._release:
            self._cancel.stop()
            self._release = asyncio.create_task(self._release_after_threads())
            _releases.add(self._release)
            self._release.add_done_callback(_releases.discard)
        return self._release

    async def close(self) -> None:
        task = self.end()
        # With a lost permit admit may be down, and the caller is waiting for its 503.
        if not (task.done() or self._threads or self._permit._stop_reason):
            await asyncio.wait([task], timeout=self._timeout if self._timeout < math.inf else None)

    async def _release_after_threads(self) -> None:
        while any(map(_is_entered, self._threads)):
            await asyncio.sleep(_THREAD_POLL)
        await release(self._leases, self._permit, self._error)


class Exchange:
    """The application uses its `receive` and `send`. They add `headers`, and end the holds with the response."""

    def __init__(self, receive: Receive, send: Send) -> None:
        self.headers: Headers = []
        self.responding = False
        self._receive, self._send = receive, send
        self._holds: list[Hold] = []
        self._unread: deque[Message] = deque()
        self._reading: asyncio.Task[None] | None = None
        self._read_ahead, self._disconnected = 0, False

    def hold(self, gate: Gate, permit: Permit) -> AbstractContextManager[None]:
        """Keep a permit until the response ends. Return the handler's block, which only a lost slot cancels."""
        if not permit.token:
            return nullcontext()
        self._holds.append(hold := Hold(gate, permit))
        return nullcontext() if gate.rate_only else hold.working()

    def caller_left(self) -> bool:
        """Whether the caller has disconnected. That message comes behind the body, so this reads ahead."""
        if not (self._disconnected or self._reading) and self._read_ahead < _MAX_READ_AHEAD:
            self._reading = asyncio.create_task(self._read())
        return self._disconnected

    async def receive(self) -> Message:
        if self._reading and not self._unread:
            await asyncio.shield(self._reading)  # a read that is cancelled can lose its message
        return self._unread.popleft() if self._unread else await self._receive()

    async def send(self, message: Message) -> None:
        kind = message["type"]
        if kind == "http.response.start":
            self.responding = True
            if self.headers:
                own = list(message.get("headers", ()))
                added = [] if has_own(name.decode("latin-1") for name, _ in own) else encode(self.headers)
                message = {**message, "headers": own + added}
        await self._send(message)
        if kind == "http.response.pathsend" or (kind == "http.response.body" and not message.get("more_body")):
            for hold in self._holds:
                hold.end()

    async def close(self) -> None:
        """End what the response has not ended, once the application has returned."""
        if self._reading and not self._reading.cancel() and not self._reading.cancelled():
            self._reading.exception()  # or asyncio would log it as never retrieved
        for hold in self._holds:
            hold.end()  # all of them first, because a wait can be cancelled
        for hold in self._holds:
            await hold.close()

    async def _read(self) -> None:
        self._unread.append(message := await self._receive())
        self._read_ahead += len(message.get("body", b""))
        self._disconnected = message["type"] == "http.disconnect"
        self._reading = None  # after an error it stays, so that `receive` raises that


def encode(headers: Headers) -> list[tuple[bytes, bytes]]:
    return [(name.encode(), value.encode()) for name, value in headers]


def lost(permit: Permit, cause: LeaseLost) -> Rejected:
    log.warning("a request of pool %s was cancelled: %s", permit.pool, cause)
    return Rejected(HTTPStatus.SERVICE_UNAVAILABLE)


def _thread_contexts(cancelled: asyncio.CancelledError) -> list[Context]:
    """Find the thread that a cancelled handler was waiting for, such as that of a `def` route, which runs on.

    AnyIO and asyncio.to_thread offer no handle for it, but both run it in a context of its own.
    """
    *_, (innermost, _line) = traceback.walk_tb(cancelled.__traceback__)
    return [value for value in innermost.f_locals.values() if isinstance(value, Context)]


def _is_entered(context: Context) -> bool:
    try:
        context.run(int)
    except RuntimeError:
        return True
    return False
