"""A pool of AMQP connections to a broker, with threads in which their blocking calls run."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Self

from forebay.migration.rabbitmq.connection import HEARTBEAT_SECONDS, BrokerConnection
from forebay.migration.rabbitmq.endpoint import Endpoint, Listener

MAX_IDLE_CONNECTIONS = 32
THREADS = 16


class ConnectionPool[C: BrokerConnection]:
    """A pool of AMQP connections, used as an async context manager.

    It sends heartbeats on all of them, including borrowed ones.
    """

    def __init__(
        self, kind: Callable[[Endpoint, Listener, str], C], endpoint: Endpoint, listener: Listener, cluster_name: str
    ) -> None:
        self._kind = kind
        self._endpoint = endpoint
        self._listener = listener
        self._cluster_name = cluster_name
        self._threads = ThreadPoolExecutor(THREADS, "rabbitmq")
        self._connections: set[C] = set()
        self._idle: list[C] = []

    async def __aenter__(self) -> Self:
        self._heartbeats = asyncio.create_task(self._send_heartbeats())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._heartbeats.cancel()
        await self.close_all()
        self._threads.shutdown(wait=False)

    async def run[T](self, function: Callable[..., T], *arguments: object) -> T:
        """Run a blocking function, such as a method of a connection, in one of the pool's threads."""
        return await asyncio.get_running_loop().run_in_executor(self._threads, function, *arguments)

    async def borrow(self, virtual_host: str) -> C:
        """Borrow an idle connection to `virtual_host` from the pool, or open a new one, and return it.

        Raises the same errors as `BrokerConnection.open`.
        """
        for connection in reversed(self._idle):
            if connection.virtual_host == virtual_host:
                self._idle.remove(connection)
                return connection
        connection = self._kind(self._endpoint, self._listener, virtual_host)
        self._connections.add(connection)
        await self.run(connection.open, self._cluster_name)
        return connection

    async def give_back(self, connection: C) -> None:
        """Return a borrowed connection to the pool. It must have no unacknowledged messages."""
        if connection.is_open:
            self._idle.append(connection)
        if len(self._idle) > MAX_IDLE_CONNECTIONS:
            await self.run(self._idle.pop(0).close)

    async def close_idle(self) -> None:
        """Close the connections that nobody has borrowed, such as after a restart of the broker."""
        idle = self._idle
        self._idle = []
        await asyncio.gather(*(self.run(connection.close) for connection in idle))

    async def close_all(self) -> None:
        """Close all connections, including borrowed ones, which requeues their unacknowledged messages."""
        self._idle = []
        await asyncio.gather(*(self.run(connection.close) for connection in list(self._connections)))

    async def _send_heartbeats(self) -> None:
        while True:
            await asyncio.sleep(HEARTBEAT_SECONDS / 6)
            self._connections = {known for known in self._connections if not known.is_closed}
            await asyncio.gather(*(self.run(connection.send_heartbeat) for connection in self._connections))
