"""The tracker's HTTP server: accepts keep-alive connections and enforces connection and idle limits.

It uses sockets directly, not aiohttp, because announces are the hot path. They are GET requests without a body, so
`HttpServerProtocol` can answer them synchronously, with no task or request object for each.
"""

import asyncio
import socket
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from forebay.announcer.frontends.http_connection import HttpConnection
from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_server_protocol import HttpServerProtocol
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.wire.addresses import packed
from forebay.common.clock import Clock
from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from forebay.runtime.network.acceptor import BACKLOG, Acceptor, bind_in_thread
from forebay.runtime.network.dual_stack import localhost_socket

if TYPE_CHECKING:
    from forebay.runtime.grpc.refusals import Refusals

DEFER_SECONDS = 1
"""Value of `TCP_DEFER_ACCEPT`: the seconds for which the kernel holds back a silent new connection.

After that, the server accepts the connection, so that its connection and idle limits apply.
"""


@dataclass(frozen=True, slots=True)
class HttpLimits:
    """Limits on client connections."""

    max_connections: int = 20_000
    """Maximum number of open connections. Further ones are closed immediately."""
    idle: float = 60.0
    """Seconds without a complete request after which a connection is closed."""


class _Listener(socket.socket):
    """A listening socket with a faster `accept`, which returns plain `SocketType` objects.

    The standard `socket.accept` builds two enum members and a Python wrapper for each connection. That takes as long as
    parsing an announce.
    """

    def __init__(self, listener: socket.socket) -> None:
        super().__init__(fileno=listener.detach())
        self._kind = int(self.family), int(self.type), self.proto

    def accept(self) -> tuple[Any, Any]:
        descriptor, peer = self._accept()  # type: ignore[attr-defined]
        family, kind, protocol = self._kind
        return socket.SocketType(family, kind, protocol, descriptor), peer


class HttpServer:
    """Listens for HTTP clients and closes idle connections."""

    def __init__(
        self, handler: HttpHandler, proxies: TrustedProxies, limits: HttpLimits, refusals: Refusals, clock: Clock
    ) -> None:
        self.handler = handler
        self.proxies = proxies
        self.limits = limits
        self.clock = clock
        self.connections: set[HttpConnection] = set()
        self._refusals = refusals
        self._acceptor: Acceptor
        self._reaper: asyncio.Task[None] | None = None

    async def start(self, address: Address) -> int:
        """Start listening and return the port. Raises `AddressError` if the address cannot be bound."""
        try:
            listeners = await bind_in_thread(address)
        except OSError as error:
            raise AddressError(f"cannot listen on {address} for HTTP announces: {error.strerror}") from error
        host, port, *_ = listeners[0].getsockname()
        if other := localhost_socket(host, port, BACKLOG):
            listeners.append(other)
        for listener in listeners:
            _defer_accept(listener)
        self._acceptor = Acceptor([_Listener(one) for one in listeners], self._accept, self._refusals.record)
        self._reaper = asyncio.create_task(self._close_idle())
        return self._acceptor.port

    def _accept(self, accepted: socket.socket, peer: Any) -> None:
        limit = self.limits.max_connections
        if len(self.connections) < limit:
            protocol = HttpServerProtocol(self.handler, self.proxies, packed(peer[0]))
            HttpConnection(accepted, protocol, self.connections, self.clock).read()
        else:
            self.handler.counters.ignored += 1
            problem = f"all {limit} HTTP connections are in use: raise spec.announces.maxConnections"
            self._acceptor.refuse(accepted, peer, problem)

    async def stop(self) -> None:
        """Stop listening, and close all connections after flushing their responses."""
        if self._reaper is not None:
            self._acceptor.close()
            self._reaper.cancel()
            await asyncio.gather(self._reaper, return_exceptions=True)
        for connection in tuple(self.connections):
            connection.close()

    async def _close_idle(self) -> None:
        while True:
            await self.clock.sleep(self.limits.idle / 4)
            before = self.clock.monotonic() - self.limits.idle
            for connection in [other for other in self.connections if other.last_active < before]:
                connection.abort()


def _defer_accept(listener: socket.socket) -> None:
    """Set `TCP_DEFER_ACCEPT`, so that a new connection is held back until it sends data or `DEFER_SECONDS` pass.

    The request can then be answered at once, without registering the socket with the event loop. The client's `connect`
    still completes immediately, so TCP probes succeed. The option is only an optimization, so errors are ignored.
    """
    if option := getattr(socket, "TCP_DEFER_ACCEPT", None):
        with suppress(OSError):
            listener.setsockopt(socket.IPPROTO_TCP, option, DEFER_SECONDS)
