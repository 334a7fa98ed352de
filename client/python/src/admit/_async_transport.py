"""The I/O of an AsyncClient."""

import asyncio
import contextvars
import gc
import time
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any

import grpc
from google.protobuf.message import Message

from ._caller import TaskCaller
from ._config import Config
from ._errors import RpcError
from ._fork import GRACE, guard
from ._loop_exit import at_loop_exit
from ._overflow import Overflow
from ._transport import GIVE_UP_INTERVAL, HEALTH_CHECK, SERVING, Sender, Transport
from ._wait import may_wait

_LAST_STATUS_WITHIN = 2.0


class _StreamMark:
    """A marker that shows, through a weak reference, whether a session stream has been freed.

    gRPC's tasks for the stream inherit the context that holds the marker, so it lives as long as they do.
    """


_stream_mark = contextvars.ContextVar[_StreamMark]("admit_stream_mark")


class AsyncTransport(Transport):
    _grpc = grpc.aio
    caller = TaskCaller
    _loop: asyncio.AbstractEventLoop | None = None

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        self._calls: dict[Any, str] = {}  # the unary calls in flight, with their addresses, or "" after a fork
        self._long_calls: weakref.WeakSet[Any] = weakref.WeakSet()  # streams, and unary calls that may wait
        self._closing: set[asyncio.Future[None]] = set()
        self._jobs: set[asyncio.Task[None]] = set()
        self._streams: weakref.WeakSet[_StreamMark] = weakref.WeakSet()
        self._loop_hook: object = None  # set from a loop's first call until _leave_loop
        self.stop_sessions: Callable[[], Awaitable[None]] | None = None

    def _follow_loop(self) -> None:
        loop = asyncio.get_running_loop()
        if loop is not self._loop:  # a channel works only in the loop that opened it
            guard.add_poller(self)
            self._loop, self._channels, self._stubs, self._retired = loop, {}, {}, {}
            self._overflow, self._loop_hook = Overflow(), at_loop_exit(self._finish_loop)

    async def _finish_loop(self) -> None:
        """Stop background work at loop shutdown, and wait for gRPC's tasks that still expect a stream's status.

        A cancelled stream's status can arrive after `flush_events`. gRPC has no public way to wait for it, so its tasks
        are found by name.
        """
        await self._leave_loop()
        names = {task: getattr(task.get_coro(), "__qualname__", "") for task in asyncio.all_tasks()}
        if pending := [task for task, name in names.items() if name.startswith("_AioCall.")]:
            await asyncio.wait(pending, timeout=_LAST_STATUS_WITHIN)

    async def _leave_loop(self) -> None:
        """Stop the background tasks and sessions. Otherwise asyncio would log them as destroyed while pending."""
        self._loop_hook, loop = None, asyncio.get_running_loop()
        if jobs := [job for job in self._jobs if job.get_loop() is loop and job.cancel()]:
            await asyncio.wait(jobs)
        if self.stop_sessions:
            await self.stop_sessions()

    def closed_error(self) -> BaseException:
        # While close() is in progress, a new request is cancelled just like the requests already in flight.
        return super().closed_error() if self._closed else asyncio.CancelledError()

    def open_session(self, address: str, timeout: float) -> Any:
        mark, context = _StreamMark(), contextvars.Context()
        self._streams.add(mark)
        context.run(_stream_mark.set, mark)
        return self._start_long(lambda index: partial(context.run, self._session_stub(address, index)), timeout=timeout)

    def _start_long(self, stub: Callable[[int], Any], *arguments: Any, timeout: float | None = None) -> Any:
        self._follow_loop()
        overflow = self._overflow
        index = overflow.enter()
        try:
            call = stub(index)(*arguments, timeout=timeout, metadata=self._credentials.metadata)
        except BaseException:
            overflow.leave(index)
            raise
        self._long_calls.add(call)
        # gRPC runs a stream's callbacks again if a write fails after the stream has ended, so `once` keeps the call
        # from being subtracted from the overflow count twice.
        once = [index]
        call.add_done_callback(lambda _: overflow.leave(once.pop()) if once else None)
        return call

    def free_streams(self) -> bool:
        """Report whether all session streams are freed. gRPC holds one until its loop has seen its last event."""
        if self._streams:
            gc.collect()
        return not self._streams

    async def flush_events(self, address: str) -> None:
        """Wait for the events of a cancelled stream. If they outlive their loop, gRPC logs errors in the next one."""
        for channel in self.channels(address)[:1]:
            with suppress(grpc.aio.UsageError):  # the channel is closed
                # An open channel is never in SHUTDOWN, so this returns after one trip through gRPC's event queue.
                await channel.wait_for_state_change(grpc.ChannelConnectivity.SHUTDOWN)

    def _is_intercepted(self, channel: Any) -> bool:
        # gRPC has no public way to ask. If the attribute is renamed, calls stay unary.
        return type(channel).__module__ != "grpc.aio._channel" or bool(getattr(channel, "_unary_unary_interceptors", 1))

    async def send(self, address: str, request: Message, timeout: float) -> tuple[Any, Any]:
        if may_wait(request):
            call = self._start_long(lambda index: self._stub(address, index, request), request, timeout=timeout)
        else:
            self._follow_loop()
            call = self._stub(address, 0, request)(request, timeout=timeout, metadata=self._credentials.metadata)
        self._calls[call] = address
        try:
            return await call, await call.trailing_metadata()
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if self._calls.get(call) or (task and task.cancelling()):
                raise
            if call in self._calls:
                raise RpcError("CANCELLED", "", "the process forked") from None
            raise RpcError("UNAVAILABLE", "", f"{address} does not respond or has no leader") from None
        finally:
            self._calls.pop(call, None)

    async def probe(self, channel: Any, timeout: float) -> str:
        async def check() -> str:
            try:
                response = await channel.unary_unary(HEALTH_CHECK)(b"", metadata=self._credentials.metadata)
            except grpc.RpcError as failure:
                return failure.code().name
            except grpc.aio.UsageError:  # the channel is closed
                return "CANCELLED"
            return "SERVING" if response == SERVING else "NOT_SERVING"

        checking = asyncio.create_task(check())
        try:
            # Wait in short steps. With one deadline, a blocked event loop would look like a silent node.
            for _ in range(round(timeout / GIVE_UP_INTERVAL)):
                await asyncio.wait([checking], timeout=GIVE_UP_INTERVAL)
                if checking.done():
                    return checking.result()
            return "DEADLINE_EXCEEDED"
        finally:
            if checking.cancel():
                await asyncio.wait([checking])

    async def probe_new(self, address: str, timeout: float) -> str:
        async with self._connect(address) as channel:
            return await self.probe(channel, timeout)

    def reconnect(self, address: str, sender: Sender) -> None:
        sender.abandon(address)  # runs before the channels close, which would cancel the callers
        for channel in self._take_channels(address):
            self._close_channel(channel)

    def abandon(self, address: str) -> None:
        def cancel() -> None:
            for call in [call for call, to in self._calls.items() if to == address]:
                del self._calls[call]
                call.cancel()

        if loop := self._loop:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(cancel)

    def _close_channel(self, channel: Any) -> None:
        closing = asyncio.ensure_future(channel.close())
        self._closing.add(closing)
        closing.add_done_callback(self._closing.discard)

    def open_stream(self, address: str, request: Message) -> Any:
        return self._start_long(lambda index: self._stub(address, index, request), request)

    async def read(self, call: Any, give_up: Callable[[], bool]) -> Any:
        reading = asyncio.ensure_future(call.read())
        try:
            while not reading.done():
                if give_up():
                    return None
                await asyncio.wait([reading], timeout=GIVE_UP_INTERVAL)
        finally:
            reading.cancel()
        response = None if reading.cancelled() else reading.result()
        return response if isinstance(response, Message) else None

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def run_later(self, job: Callable[[], Coroutine[Any, Any, None]]) -> None:
        def start() -> None:
            if self._loop_hook and self._loop is loop:
                self.spawn(job)

        if (loop := self._loop) and loop.is_running():
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(start, context=contextvars.Context())

    def spawn(self, job: Callable[[], Coroutine[Any, Any, None]]) -> Callable[[], bool]:
        self._follow_loop()
        task = asyncio.create_task(job(), name="admit-job", context=contextvars.Context())
        self._jobs.add(task)
        task.add_done_callback(self._jobs.discard)
        return lambda: task in self._jobs and task.get_loop() is asyncio.get_running_loop()

    @asynccontextmanager
    async def interruptible(self) -> AsyncIterator[Callable[[], None]]:
        async with asyncio.timeout(None) as timeout:
            yield lambda: timeout.reschedule(0)

    async def close(self) -> None:
        await self._leave_loop()
        self._closed = True
        for channel in [*self._channels.values(), *self._retired]:
            await channel.close()

    def leave_grpc(self) -> bool:
        if self._loop is None:
            return True
        if self._loop.is_running() and not self._closed:
            return False
        if any(job.get_loop() is self._loop for job in self._jobs) and not run_stopped(self._loop, self._leave_loop()):
            return False
        self._loop, self._channels, self._stubs, self._retired = None, {}, {}, {}
        gc.collect()  # grpc.aio stops its polling thread when its last object is freed
        return True

    def end_calls(self) -> None:
        """End the calls before a fork. gRPC would fail them in the child, and crash it by waking a missing thread."""
        if self._loop is not asyncio._get_running_loop():  # only the loop's own thread may cancel them
            return
        cancelled = [call for call in self._long_calls if call.cancel()]  # their callers retry
        self._calls.update({call: "" for call in cancelled if call in self._calls})
        if cancelled or self._calls:
            time.sleep(GRACE)


def run_stopped(loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, None]) -> bool:
    try:
        loop.run_until_complete(work)
    except RuntimeError:  # it is closed, or a loop is running
        work.close()
        return False
    return True
