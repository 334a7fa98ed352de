"""What the WSGI, Flask and Django adapters share."""

import math
import select
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, MutableMapping
from functools import partial
from typing import Any, Generic, TypeVar

from ._gate import Gate, release
from ._leases import Leases
from ._limits import Headers
from ._options import PermitOptions
from ._permit import Permit
from ._stacked import Stacked
from ._transport import run_blocking

T = TypeVar("T")


class Hold:
    """An admitted request's headers, and its permit until `end`. If it is dropped before that, it ends by itself."""

    def __init__(self, gate: Gate, permit: Permit) -> None:
        self.headers: Headers = gate.headers(permit)
        self._leases, self._permit, self._timeout = gate.leases, permit, gate.timeout
        self._rate_only = gate.rate_only
        self._unreleased = weakref.finalize(self, _release_dropped, self._leases, permit) if permit.token else None
        if self._unreleased:
            self._unreleased.atexit = False

    def end(self, error: BaseException | None = None) -> None:
        """Release the permit, once. After the gate's timeout, that goes on in the background."""
        if not (self._unreleased and self._unreleased.detach()):
            return
        if self._rate_only and not self._permit._failure:  # no slot or refund that the next request could need
            self._leases.rpc.transport.spawn(partial(release, self._leases, self._permit, None))
            return
        if self._timeout == math.inf and not self._permit._stop_reason:
            run_blocking(release(self._leases, self._permit, error))
            return
        released = threading.Event()

        async def job() -> None:
            await release(self._leases, self._permit, error)
            released.set()

        self._leases.rpc.transport.spawn(job)
        if not self._permit._stop_reason:  # otherwise admit may be down
            released.wait(self._timeout)


class Body(Generic[T]):
    """A response body that ends its hold after the last chunk, or when the server closes it."""

    def __init__(self, chunks: Iterable[T], hold: Hold) -> None:
        self._chunks, self._hold = chunks, hold

    def __iter__(self) -> Iterator[T]:
        try:
            for chunk in self._chunks:  # noqa: UP028  # `yield from` would close the chunks a second time
                yield chunk
        except Exception as error:
            self._hold.end(error)
            raise
        self._hold.end()  # before close, in which frameworks run what comes after the response

    def close(self) -> None:
        try:
            if close := getattr(self._chunks, "close", None):
                close()
        finally:
            self._hold.end()


def admit(
    gate: Gate, environ: MutableMapping[str, Any], tenant: object, options: PermitOptions, before_view: bool = True
) -> Hold | None:
    """Return the request's hold, or None to fail open. Raises Rejected."""
    stacked = Stacked(environ if before_view else {})
    if (permit := run_blocking(gate.admit(tenant, options, _hang_up_check(environ), stacked))) is None:
        return None
    environ["admit.permit"] = permit
    return Hold(gate, permit)


def _release_dropped(leases: Leases, permit: Permit) -> None:
    # In a thread, because the garbage collector can run while this one holds a lock of the client.
    leases.rpc.transport.spawn(partial(release, leases, permit, None))


def _hang_up_check(environ: MutableMapping[str, Any]) -> Callable[[], bool] | None:
    """WSGI cannot report a disconnect, but some servers expose the socket. The check leaves the body unread."""
    socket = environ.get("gunicorn.socket") or environ.get("werkzeug.socket")
    if socket is None or not hasattr(select, "POLLRDHUP"):
        return None
    monkey = sys.modules.get("gevent.monkey")  # its poll ignores POLLRDHUP
    new_poll = monkey.get_original("select", "poll") if monkey else select.poll

    def hung_up() -> bool:
        if (descriptor := socket.fileno()) < 0:
            return True
        poll = new_poll()
        poll.register(descriptor, select.POLLRDHUP)
        return any(events & (select.POLLRDHUP | select.POLLHUP | select.POLLERR) for _, events in poll.poll(0))

    return hung_up
