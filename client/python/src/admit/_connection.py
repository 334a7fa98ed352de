"""Per-process client state."""

import os
from collections.abc import Sequence
from typing import Unpack

from ._config import Config
from ._events import Watch
from ._leases import Leases
from ._nodes import HealthChecker, Nodes
from ._options import ClientOptions
from ._renewer import Renewer
from ._rpc import Rpc
from ._session.aio import AsyncMultiplexer
from ._session.blocking import BlockingMultiplexer
from ._transport import AsyncTransport, BlockingTransport, Sender, run_blocking


class Connection:
    def __init__(self, config: Config) -> None:
        nodes = Nodes(config.addresses)
        self._blocking_transport, self._async_transport = BlockingTransport(config), AsyncTransport(config)
        self._blocking_sessions = BlockingMultiplexer(self._blocking_transport, config.credentials)
        self._async_sessions = AsyncMultiplexer(self._async_transport, config.credentials)
        blocking: Sender = self._blocking_sessions if config.session else self._blocking_transport
        aio: Sender = self._async_sessions if config.session else self._async_transport
        health = None
        if len(config.addresses) > 1 and config.retry_for:
            health = HealthChecker(nodes, self._blocking_transport, [blocking, aio])
        rpc = Rpc(config, nodes, self._blocking_transport, blocking, health)
        self._renewer = Renewer(rpc)
        self.blocking = Leases(rpc, self._renewer)
        self.aio = Leases(Rpc(config, nodes, self._async_transport, aio, health), self._renewer)
        # A loop that was left commits when its generator is finalized, which can be after the client closes.
        self.blocking_watches: set[Watch] = set()
        self.async_watches: set[Watch] = set()

    def close(self) -> None:
        for watch in list(self.blocking_watches):
            run_blocking(watch.flush())
        self._renewer.close()
        self._blocking_sessions.close()
        self._blocking_transport.close()

    async def aclose(self) -> None:
        for watch in list(self.async_watches):
            await watch.flush()
        self.close()
        await self._async_sessions.close()
        await self._async_transport.close()


class BaseClient:
    def __init__(self, addresses: str | Sequence[str] | None = None, **options: Unpack[ClientOptions]) -> None:
        """Configure a client for the nodes of one cluster. It connects on first use."""
        self._config = Config(addresses, options)
        self._connections: dict[int, Connection] = {}

    @property
    def _connection(self) -> Connection:
        # A forked child gets its own channels, locks and leases. It keeps its
        # parent's referenced, because finalizing them could close shared sockets.
        pid = os.getpid()
        return self._connections.get(pid) or self._connections.setdefault(pid, Connection(self._config))
