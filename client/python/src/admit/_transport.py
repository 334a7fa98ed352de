"""Blocking and asyncio I/O behind one interface.

The client's logic is written once, as coroutines. With BlockingTransport they
never suspend, so run_blocking runs them without an event loop.
"""

import asyncio
import contextvars
import gc
import ipaddress
import sys
import threading
import time
import weakref
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Iterator
from contextlib import suppress
from functools import cache
from typing import Any, Protocol, TypeVar, cast

import grpc
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from ._config import Config
from ._errors import AdmitError, RpcError
from ._fork import guard
from .v1 import admission_service_pb2, due_work_service_pb2, event_service_pb2
from .v1.session_service_pb2 import SessionRequest, SessionResponse

T = TypeVar("T")

_TRAILER_INTERVAL = 0.1  # trailers only name the leader, and are costly to read from a blocking call
_GIVE_UP_INTERVAL = 0.1
_RETIRE_AFTER = 70.0  # longer than a call can wait
_SERVING = b"\x08\x01"  # an encoded HealthCheckResponse

_CHANNEL_OPTIONS = (
    ("grpc.keepalive_time_ms", 12_000),  # nodes allow one ping per 10 s
    ("grpc.keepalive_timeout_ms", 3_000),
    ("grpc.http2.ping_timeout_ms", 3_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    ("grpc.max_receive_message_length", 64 << 20),  # older nodes do not trim responses
    ("grpc.use_local_subchannel_pool", 1),  # a forked child must not reuse its parent's sockets
    ("grpc.enable_retries", 0),
)

_METHOD_BY_REQUEST = {
    method.input_type: method
    for module in (admission_service_pb2, due_work_service_pb2, event_service_pb2)
    for service in module.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as done:
        return cast("T", done.value)
    raise RuntimeError("a blocking call was suspended")


def _is_local(address: str) -> bool:
    host = address.rpartition(":")[0].strip("[]").lower()
    with suppress(ValueError):
        return ipaddress.ip_address(host).is_loopback
    return address.startswith("unix:") or host == "localhost" or host.endswith(".localhost")


@cache
def _cooperate_with_gevent() -> None:
    """Make blocking calls yield. Otherwise one that waits would freeze every greenlet."""
    from grpc.experimental.gevent import init_gevent

    init_gevent()


class Sender(Protocol):
    """Makes single attempts: a Transport, or a multiplexer in front of one."""

    async def send(self, address: str, request: Message, timeout: float) -> tuple[Any, Any]: ...

    def abandon(self, address: str) -> None: ...


class Transport(ABC):
    """One channel per node, opened on first use."""

    _grpc: Any

    def __init__(self, config: Config) -> None:
        self._credentials = config.credentials
        self._certificates = config.credentials.certificates
        self._closed = False
        self.disconnects = 0
        self._channels: dict[str, Any] = {}
        self._stubs: dict[tuple[str, type], Any] = {}
        # Channels with outdated certificates, and when their calls will have ended.
        self._retired: dict[Any, float] = {}

    @abstractmethod
    async def send(self, address: str, request: Message, timeout: float) -> tuple[Any, Any]:
        """Call the method that takes this request. Return the response and its trailers."""

    @abstractmethod
    def open_stream(self, address: str, request: Message) -> Any:
        """Start the server-streaming method that takes this request. The caller must cancel the call."""

    @abstractmethod
    async def read(self, call: Any, give_up: Callable[[], bool]) -> Any:
        """Return the next response of a stream, or None once it has ended or `give_up` returns true."""

    @abstractmethod
    async def sleep(self, seconds: float) -> None: ...

    @abstractmethod
    def run_later(self, job: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Start a job in the background. It may never finish if the client closes or the program ends."""

    @abstractmethod
    def abandon(self, address: str) -> None:
        """Fail the calls to a node with a transient error. Any thread may call this."""

    @abstractmethod
    def _close_channel(self, channel: Any) -> None: ...

    @abstractmethod
    def _is_intercepted(self, channel: Any) -> bool:
        """Whether instrumentation, such as OpenTelemetry's, has patched gRPC to add interceptors to the channel."""

    def _follow_certificates(self) -> None:
        """Replace the channels if the certificates have changed, since a channel keeps those it was opened with."""
        self._credentials.refresh()
        if self._certificates is not self._credentials.certificates:
            self._certificates = self._credentials.certificates
            outdated, self._channels, self._stubs = self._channels, {}, {}
            self._retired.update(dict.fromkeys(list(outdated.values()), time.monotonic() + _RETIRE_AFTER))
        for channel, ends in list(self._retired.items()):
            if ends <= time.monotonic() and self._retired.pop(channel, 0):
                self._close_channel(channel)

    def _channel(self, address: str) -> Any:
        return self._channels.get(address) or self._channels.setdefault(address, self._connect(address))

    def _stub(self, address: str, request: Message) -> Any:
        self._follow_certificates()
        if self._closed:
            raise AdmitError("the client is closed")
        key = (address, type(request))
        if (stub := self._stubs.get(key)) is None:
            channel = self._channel(address)
            method = _METHOD_BY_REQUEST[request.DESCRIPTOR]
            make = channel.unary_stream if method.server_streaming else channel.unary_unary
            stub = self._stubs[key] = make(
                f"/{method.containing_service.full_name}/{method.name}",
                type(request).SerializeToString,
                GetMessageClass(method.output_type).FromString,
                _registered_method=True,  # as in generated stubs
            )
        return stub

    def _session_stub(self, address: str) -> Any:
        self._follow_certificates()
        if self._closed:
            raise AdmitError("the client is closed")
        channel = self._channel(address)
        if self._is_intercepted(channel):
            raise AdmitError("the channel has interceptors, which would not see the calls of a session")
        method = "/admit.v1.SessionService/Session"
        return channel.stream_stream(method, SessionRequest.SerializeToString, SessionResponse.FromString)

    def _connect(self, address: str) -> Any:
        if not guard.child_is_safe:
            raise AdmitError(
                "gRPC cannot be used in a process forked from a running AsyncClient or during a call; "
                "fork earlier, or use the spawn or forkserver start method"
            )
        if (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("socket"):
            _cooperate_with_gevent()
        guard.keep_runtime()
        options = (*_CHANNEL_OPTIONS, ("grpc.enable_http_proxy", int(not _is_local(address))))
        if not self._credentials.tls:
            return self._grpc.insecure_channel(address, options)
        return self._grpc.secure_channel(address, grpc.ssl_channel_credentials(*self._certificates), options)


class BlockingTransport(Transport):
    _grpc = grpc
    _read_trailers_at = 0.0

    async def send(self, address: str, request: Message, timeout: float) -> tuple[Any, Any]:
        while True:
            disconnects = self.disconnects
            guard.begin_call(self)
            try:
                stub, now = self._stub(address, request), time.monotonic()
                if now < self._read_trailers_at:
                    return stub(request, timeout, self._credentials.metadata), None
                self._read_trailers_at = now + _TRAILER_INTERVAL
                response, call = stub.with_call(request, timeout, self._credentials.metadata)
                return response, call.trailing_metadata()
            except ValueError:
                if self.disconnects == disconnects:  # otherwise the channel closed before the call began
                    raise
            finally:
                guard.end_call(self)

    def open_stream(self, address: str, request: Message) -> Any:
        while True:
            disconnects, open_call = self.disconnects, False
            guard.begin_call(self)
            try:
                call = self._stub(address, request)(request, metadata=self._credentials.metadata)
                # An open stream keeps a thread inside gRPC, also between reads.
                open_call = call.add_callback(lambda: guard.end_call(self))
                return call
            except ValueError:
                if self.disconnects == disconnects:
                    raise
            finally:
                if not open_call:
                    guard.end_call(self)

    def open_session(self, address: str, timeout: float, messages: Iterator[SessionRequest]) -> Any:
        """Start a session stream. The caller must be registered with the fork guard until it ends."""
        return self._session_stub(address)(messages, timeout, self._credentials.metadata)

    def _is_intercepted(self, channel: Any) -> bool:
        return type(channel).__module__ != "grpc._channel"

    async def read(self, call: Any, give_up: Callable[[], bool]) -> Any:
        done = threading.Event()

        def watchdog() -> None:  # a blocking read has no timeout
            while not done.wait(_GIVE_UP_INTERVAL):
                if give_up():
                    call.cancel()

        threading.Thread(target=watchdog, name="admit-events", daemon=True).start()
        try:
            return next(call, None)
        except grpc.RpcError:
            if call.cancelled():
                return None
            raise
        finally:
            done.set()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def run_later(self, job: Callable[[], Coroutine[Any, Any, None]]) -> None:
        threading.Thread(target=lambda: run_blocking(job()), name="admit-cleanup", daemon=True).start()

    def is_serving(self, address: str, timeout: float) -> bool | None:
        """Run a health check. None means that the node responded with an error, for example from overload."""
        guard.begin_call(self)
        try:
            self._follow_certificates()
            if self._closed:
                return None
            check = self._channel(address).unary_unary("/grpc.health.v1.Health/Check")
            return bool(check(b"", timeout, self._credentials.metadata) == _SERVING)
        except grpc.RpcError as failure:
            return False if failure.code().name in ("UNAVAILABLE", "DEADLINE_EXCEEDED") else None
        except (AdmitError, ValueError):  # the channel is closed, or cannot be opened
            return None
        finally:
            guard.end_call(self)

    def abandon(self, address: str) -> None:
        if channel := self._channels.pop(address, None):  # only closing it ends a blocking call
            self._stubs = {}
            self._close_channel(channel)

    def _close_channel(self, channel: Any) -> None:
        self.disconnects += 1
        channel.close()

    def close(self) -> None:
        self._closed = True
        self.leave_grpc()

    def leave_grpc(self) -> bool:
        channels = [*self._channels.values(), *self._retired]
        self._channels, self._stubs, self._retired = {}, {}, {}
        self.disconnects += 1
        for channel in channels:
            channel.close()
        return True


class _StreamMark:
    """Lives as long as the tasks that gRPC runs for a stream, because they inherit the context that holds it."""


_stream_mark = contextvars.ContextVar[_StreamMark]("admit_stream_mark")


class AsyncTransport(Transport):
    _grpc = grpc.aio
    _loop: asyncio.AbstractEventLoop | None = None

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        self._calls: dict[Any, str] = {}  # the unary calls in flight, with their addresses
        self._closing: set[asyncio.Future[None]] = set()
        self._jobs: set[asyncio.Task[None]] = set()
        self._streams: weakref.WeakSet[_StreamMark] = weakref.WeakSet()

    def _follow_loop(self) -> None:
        loop = asyncio.get_running_loop()
        if loop is not self._loop:  # a channel works only in the loop that opened it
            guard.add_poller(self)
            self._loop, self._channels, self._stubs, self._retired = loop, {}, {}, {}

    def _stub(self, address: str, request: Message) -> Any:
        self._follow_loop()
        return super()._stub(address, request)

    def open_session(self, address: str, timeout: float) -> Any:
        self._follow_loop()
        stub, mark, context = self._session_stub(address), _StreamMark(), contextvars.Context()
        self._streams.add(mark)
        context.run(_stream_mark.set, mark)
        return context.run(stub, timeout=timeout, metadata=self._credentials.metadata)

    def free_streams(self) -> bool:
        """Report whether all session streams are freed. gRPC holds one until its loop has seen its last event."""
        if self._streams:
            gc.collect()
        return not self._streams

    async def flush_events(self, address: str) -> None:
        """Wait for the events of a cancelled stream. If they outlive their loop, gRPC logs errors in the next one."""
        if channel := self._channels.get(address):
            with suppress(grpc.aio.UsageError):  # the channel is closed
                # An open channel is never in this state, so the result only passes through gRPC's event queue.
                await channel.wait_for_state_change(grpc.ChannelConnectivity.SHUTDOWN)

    def _is_intercepted(self, channel: Any) -> bool:
        # gRPC has no public way to ask. If the attribute is renamed, calls stay unary.
        return type(channel).__module__ != "grpc.aio._channel" or bool(getattr(channel, "_unary_unary_interceptors", 1))

    async def send(self, address: str, request: Message, timeout: float) -> tuple[Any, Any]:
        call = self._stub(address, request)(request, timeout=timeout, metadata=self._credentials.metadata)
        self._calls[call] = address
        try:
            return await call, await call.trailing_metadata()
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if call in self._calls or (task and task.cancelling()):
                raise
            raise RpcError("UNAVAILABLE", "", f"{address} does not respond or has no leader") from None
        finally:
            self._calls.pop(call, None)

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
        return self._stub(address, request)(request, metadata=self._credentials.metadata)

    async def read(self, call: Any, give_up: Callable[[], bool]) -> Any:
        reading = asyncio.ensure_future(call.read())
        try:
            while not reading.done():
                if give_up():
                    return None
                await asyncio.wait([reading], timeout=_GIVE_UP_INTERVAL)
        finally:
            reading.cancel()
        response = None if reading.cancelled() else reading.result()
        return response if isinstance(response, Message) else None

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def run_later(self, job: Callable[[], Coroutine[Any, Any, None]]) -> None:
        if not self._closed:
            task = asyncio.create_task(job())
            self._jobs.add(task)
            task.add_done_callback(self._jobs.discard)

    async def close(self) -> None:
        self._closed = True
        for task in self._jobs:
            with suppress(RuntimeError):  # its loop is closed
                task.cancel()
        for channel in [*self._channels.values(), *self._retired]:
            await channel.close()

    def leave_grpc(self) -> bool:
        if self._loop is None:
            return True
        if self._loop.is_running() and not self._closed:
            return False
        self._loop, self._channels, self._stubs, self._retired = None, {}, {}, {}
        gc.collect()  # grpc.aio stops its polling thread when its last object is freed
        return True
