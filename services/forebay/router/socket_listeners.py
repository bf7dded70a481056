"""The Unix and TCP listeners on which processes attach without gRPC."""

import asyncio
import secrets
import socket
import sys
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, cast

import structlog

from forebay.api.access.methods import ATTACH
from forebay.common.errors import InsecureBindError, InvalidArgumentError, UnavailableError
from forebay.common.network.address import Address, check_plaintext, parse_address
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import SocketTls
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.frames import FrameError, unix_address
from forebay.router.settings import RouterSettings
from forebay.router.socket_connection import Connection
from forebay.runtime.grpc.connections import connection_limit
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.grpc.socket_context import GrpcServerInfo, SocketContext
from forebay.runtime.network.acceptor import (
    BACKLOG,
    Acceptor,
    attach,
    bind,
    peer_name,
)
from forebay.runtime.security.access import Caller
from forebay.runtime.transfer_budget import TransferBudget

HANDSHAKE_SECONDS = 10.0
"""Time that a connection has for TLS, and then for its hello."""
MAX_HANDSHAKES = 256
"""Maximum number of TLS handshakes in progress. Further connections wait in the kernel's backlog."""
SLOW_HANDSHAKE_SECONDS = 2.0
"""Age in seconds of the oldest TLS handshake above which the router reports that new connections have to wait.

This is checked only while the limit on concurrent handshakes is reached.
"""
BUDGET_SHARE = 1 / 32
"""The fraction of `spec.memory` for the large frames that are being received. Each is copied several times."""
LAPSE_FACTOR = 8
"""Lets a frame that arrives slowly keep its part of the budget for two seconds while others wait."""
_WILDCARDS = ("0.0.0.0", "::")  # noqa: S104 only compared

log = structlog.stdlib.get_logger(__name__)

Attach = Callable[[pb.AttachRequest, Connection, Caller, str], Awaitable[None]]
"""The type of the callback that serves a client's `Attach` stream on a Unix or TCP socket.

Its arguments are the first request, the connection that yields the later requests, the caller's identity and the kind
of socket.
"""


class SocketListeners:
    """Accepts connections from client processes on plain Unix and TCP sockets, as an alternative to gRPC.

    The gRPC server's TLS settings, access rules and limits apply to them too.
    """

    def __init__(self, server: GrpcServerInfo, attach: Attach) -> None:
        self._server = server
        self._attach = attach
        self._id = secrets.token_bytes(16)
        self._budget = TransferBudget(0)
        self._budget.lapse_factor = LAPSE_FACTOR
        self.limit_memory(RouterSettings.memory)
        self._grpc = parse_address(server.settings.listen)
        # Use a separate `CertificateDirectory`: the host's instance reports each renewal only once, to gRPC.
        self._tls = SocketTls(CertificateDirectory(server.settings.tls), server=True) if server.settings.tls else None
        self._listeners: dict[str, Acceptor] = {}
        self._handshakes: dict[socket.socket, float] = {}
        """The start time of each handshake, oldest first."""
        self._tcp_address: Address | None = None
        self._connections: set[asyncio.Task[None]] = set()

    def limit_memory(self, memory: int) -> None:
        """Fit the frames that are received at once to the router's memory limit."""
        self._budget.limit = int(memory * BUDGET_SHARE)

    def offer(self) -> pb.SocketOffer | None:
        """Return the sockets that processes may use, if any."""
        if not self._listeners:
            return None
        port = self._listeners["tcp"].port if "tcp" in self._listeners else 0
        return pb.SocketOffer(id=self._id, grpc_port=self._server.port, unix="unix" in self._listeners, tcp_port=port)

    async def configure(self, *, unix: bool, tcp: Address | None) -> str:
        """Open, move or close the listeners, and return the error of the TCP listener, or "".

        An empty TCP host means that of the gRPC listener. Attached processes keep their connections.
        """
        # Every program that can use loopback can reach the Unix socket, so it exists only if gRPC is as reachable.
        is_local = not self._grpc.is_unix and (self._grpc.is_loopback or self._grpc.host in _WILDCARDS)
        if not (unix and is_local and sys.platform == "linux"):
            self._close("unix")
        elif "unix" not in self._listeners:
            try:
                listener = socket.create_server(unix_address(self._id), family=socket.AF_UNIX, backlog=BACKLOG)
                self._open("unix", [listener])
            except OSError as error:
                log.warning("cannot open the Unix socket; local processes use TCP or gRPC", problem=str(error))
        tcp = tcp and Address(tcp.host or self._grpc.host, tcp.port)
        if tcp != self._tcp_address:
            self._close("tcp")
            self._tcp_address = None
            try:
                if tcp:
                    self._open("tcp", self._bind(tcp))
            except InsecureBindError as error:
                return str(error)
            except OSError as error:
                return f"cannot listen on {tcp}: {error.strerror}; choose another port or address"
            self._tcp_address = tcp
        return ""

    def _bind(self, address: Address) -> list[socket.socket]:
        if self._tls is None:
            check_plaintext(address, self._server.settings.insecure)
        return bind(address)

    def _open(self, kind: str, listeners: Sequence[socket.socket]) -> None:
        refused = self._server.guard.refusals.record
        self._listeners[kind] = Acceptor(listeners, partial(self._accept, kind), refused, self._has_room)

    def _close(self, kind: str) -> None:
        if kind in self._listeners:
            self._listeners.pop(kind).close()

    async def close(self) -> None:
        """Close the listeners and all connections."""
        await self.configure(unix=False, tcp=None)
        for task in self._connections:
            task.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)
        for accepted in self._handshakes:  # Their tasks were cancelled before the first step.
            accepted.close()

    def _has_room(self) -> bool:
        limit = min(MAX_HANDSHAKES, connection_limit() // 8)
        if len(self._handshakes) < limit:
            return True
        if time.monotonic() - next(iter(self._handshakes.values())) > SLOW_HANDSHAKE_SECONDS:
            problem = f"{limit} connections have not finished their TLS handshake, so new ones wait"
            self._server.guard.refusals.record("TOO_MANY_HANDSHAKES", problem, "")
        return False

    def _accept(self, kind: str, accepted: socket.socket, peer: Any) -> None:
        self._handshakes[accepted] = time.monotonic()
        task = asyncio.create_task(self._serve(kind, accepted, peer_name(peer)))
        self._connections.add(task)
        task.add_done_callback(self._connections.discard)

    async def _serve(self, kind: str, accepted: socket.socket, peer: str) -> None:
        try:
            connection = await self._handshake(accepted, peer)
        finally:
            del self._handshakes[accepted]
            for acceptor in self._listeners.values():
                acceptor.resume()
        if connection is None:
            return
        try:
            context = SocketContext(connection.transport)
            async with self._server.guard.around(ATTACH, True, cast("Context", context)) as call:
                try:
                    await self._attach(await self._opening(connection), connection, call.caller, kind)
                except FrameError as error:
                    raise InvalidArgumentError(str(error)) from error
        except BaseException:
            connection.abort()
            raise
        connection.finish(context.status)

    async def _handshake(self, accepted: socket.socket, peer: str) -> Connection | None:
        connection = Connection(self._server.settings.receive_limit, self._budget)
        try:
            options: dict[str, Any] = {}
            if self._tls:
                options = {"ssl": self._tls.context(), "ssl_handshake_timeout": HANDSHAKE_SECONDS}
            await attach(connection, accepted, **options)
        except OSError as error:
            self._server.guard.refusals.record("HANDSHAKE_FAILED", f"the handshake failed: {error!r}", peer)
            accepted.close()
            return None
        return connection

    async def _opening(self, connection: Connection) -> pb.AttachRequest:
        try:
            async with asyncio.timeout(HANDSHAKE_SECONDS):
                opening = await anext(connection)
        except TimeoutError, StopAsyncIteration:
            raise UnavailableError(f"no hello arrived within {HANDSHAKE_SECONDS:g} s") from None
        # With TLS, a process may rely on the name that it has verified instead.
        if (self._tls is None or opening.hello.socket_id) and opening.hello.socket_id != self._id:
            raise UnavailableError("hello.socket_id is not this router's: ask for its offer over gRPC")
        return opening
