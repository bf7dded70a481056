"""redis-py connections that try all addresses of a host name in parallel.

redis-py's asynchronous connection tries them in turn under one timeout, so it never gets past a silent address.
"""

import asyncio
import socket
from typing import Any

from redis.asyncio.connection import Connection, SSLConnection

from forebay.runtime.network.happy_eyeballs import connect_tcp, demote


class TcpConnection(Connection):
    """An unencrypted connection."""

    _socket: socket.socket
    _peer: tuple[str, int] | None = None

    async def connect(self) -> None:
        """Connect and log in. If that fails, the next connection prefers another address."""
        try:
            await super().connect()  # type: ignore[no-untyped-call]
        except BaseException:
            demote(self._peer)
            raise

    async def _connect(self) -> None:
        async with asyncio.timeout(self.socket_connect_timeout):
            self._socket = await connect_tcp(self.host, self.port)
        try:
            self._peer = self._socket.getpeername()
            await super()._connect()  # type: ignore[no-untyped-call]
        except BaseException:
            self._socket.close()
            raise

    def _connection_arguments(self) -> dict[str, Any]:
        return {"sock": self._socket}


class TlsConnection(SSLConnection, TcpConnection):
    """A TLS connection. The certificate is verified against the host name."""

    def _connection_arguments(self) -> dict[str, Any]:
        return {**super()._connection_arguments(), "server_hostname": self.host}
