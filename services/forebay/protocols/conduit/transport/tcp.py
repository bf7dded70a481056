"""TCP transport: length-prefixed datagrams over connections that either side may open."""

import asyncio
import os
import socket
import time
from collections.abc import Hashable, Sequence
from typing import Protocol, cast

from forebay.protocols.conduit.transport.endpoints import Endpoint
from forebay.protocols.conduit.transport.local_network import address_family, bind
from forebay.protocols.conduit.wire.framing import FrameBuffer, frame, frame_all
from forebay.protocols.conduit.wire.locators import Locator

MAX_WRITE_BUFFER = 1 << 20
"""Number of buffered bytes per connection above which further datagrams are dropped, like lost UDP packets."""
FRAMES_PER_WRITE = 64
CONNECT_TIMEOUT = 10.0
"""Seconds allowed for opening a connection."""
OPENING_SECONDS = 10.0
"""Seconds that a TCP connection may exist without a session.

After that, it may be closed, either to connect again or to make room for another connection.
"""
CLOSE_TIMEOUT = 2.0
"""Seconds that closing waits for buffered data to be sent. A peer that does not read is then disconnected."""


class StreamOwner(Protocol):
    """Callbacks for TCP connections."""

    def received(self, datagrams: list[tuple[bytes, Hashable]]) -> None:
        """Handle received datagrams, each with its source address."""

    def received_part(self, address: Locator) -> None:
        """Handle the arrival of bytes on a connection that are only a part of a datagram."""

    def stream_ended(self, address: Locator, reason: str) -> None:
        """Handle a closed connection."""

    def stream_refused(self, address: Locator) -> None:
        """Handle a new connection that was aborted because the node already has its maximum number of connections."""

    def has_session(self, address: Locator) -> bool:
        """Return whether the connection to this address carries a session that is not suspended."""


class _Stream(asyncio.Protocol):
    def __init__(self, streams: TcpStreams) -> None:
        self.opened_at = time.monotonic()
        self.heard_at = self.opened_at
        self._streams = streams
        self._frames = FrameBuffer()
        self._address = Locator("tcp", "", 0)
        self._transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        host, port = transport.get_extra_info("peername")[:2]
        self._address = Locator("tcp", host, port)
        self._streams.add(self._address, self._transport)

    def data_received(self, data: bytes) -> None:
        datagrams = self._frames.feed(data)
        if datagrams:
            self.heard_at = time.monotonic()
            self._streams.owner.received([(datagram, self._address) for datagram in datagrams])
        else:
            self._streams.owner.received_part(self._address)
        if self._frames.problem and self._transport:
            self._transport.close()

    def connection_lost(self, exc: Exception | None) -> None:
        problem = self._frames.end()
        reason = problem.reason if problem else str(exc or "end of stream")
        if self._transport and self._streams.remove(self._address, self._transport):
            self._streams.owner.stream_ended(self._address, reason)


def _stream(transport: asyncio.Transport) -> _Stream:
    return cast("_Stream", transport.get_protocol())


class TcpStreams:
    """The TCP connections of a node, by remote address."""

    def __init__(self, owner: StreamOwner, limit: int) -> None:
        """Create an empty set of at most `limit` connections."""
        self.owner = owner
        self.lost = 0
        """Datagrams dropped because a connection was missing or congested."""
        self._capacity = limit
        self._server: asyncio.Server | None = None
        self._closed = False
        self._open: dict[Locator, asyncio.Transport] = {}
        self._opening: dict[Locator, asyncio.Task[None]] = {}

    @property
    def address(self) -> tuple[str, int] | None:
        """The listening address, or None."""
        return self._server.sockets[0].getsockname()[:2] if self._server else None

    async def listen(self, endpoint: Endpoint) -> None:
        """Start accepting connections. Raises `OSError`."""
        loop = asyncio.get_running_loop()
        sock = socket.socket(address_family(endpoint.host), socket.SOCK_STREAM)
        try:
            if os.name == "posix":
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            bind(sock, endpoint.host, endpoint.port)
            sock.listen()
        except BaseException:
            sock.close()
            raise
        self._server = await loop.create_server(lambda: _Stream(self), sock=sock)

    def add(self, address: Locator, transport: asyncio.Transport) -> None:
        """Register a new connection, or abort it if the limit is reached."""
        if self._closed or address in self._open:
            transport.abort()
        elif len(self._open) >= self._capacity and not self._close_unused():
            transport.abort()
            self.owner.stream_refused(address)
        else:
            self._open[address] = transport

    def _close_unused(self) -> bool:
        """Close one connection that has no session although it is older than `OPENING_SECONDS`.

        Return whether there was such a connection.
        """
        connections = list(self._open.items())
        return any(self._close_if_unused(address, _stream(stream).opened_at) for address, stream in connections)

    def close_if_silent(self, address: Locator) -> bool:
        """Close the connection to an address if it has no session and nothing has arrived on it for a while.

        Return whether it was closed. If the local address or the route has disappeared, TCP itself would take many
        minutes to give up. A connection on which discovery messages are still answered stays open, as a fallback for a
        session that uses another address.
        """
        transport = self._open.get(address)
        return transport is not None and self._close_if_unused(address, _stream(transport).heard_at)

    def _close_if_unused(self, address: Locator, since: float) -> bool:
        if time.monotonic() - since < OPENING_SECONDS or self.owner.has_session(address):
            return False
        self._open.pop(address).abort()
        return True

    def remove(self, address: Locator, transport: asyncio.Transport) -> bool:
        """Unregister a closed connection and return whether it was registered."""
        found = self._open.get(address) is transport
        if found:
            del self._open[address]
        return found

    def send_all(self, datagrams: Sequence[bytes], address: Locator) -> None:
        """Send datagrams over the TCP connection to `address`.

        If there is no connection, start opening one, unless that is already under way or too many are being opened.
        Only the datagram that started the attempt is sent once the connection is open. All others are dropped until
        then. Datagrams are also dropped while the connection's write buffer is full.
        """
        transport = self._open.get(address)
        sent = 0
        if transport is not None:
            while sent < len(datagrams) and transport.get_write_buffer_size() <= MAX_WRITE_BUFFER:
                some = datagrams[sent : sent + FRAMES_PER_WRITE]
                transport.write(frame_all(some))
                sent += len(some)
        elif address not in self._opening and len(self._opening) < self._capacity:
            connecting = self._connect(address, datagrams[0])
            self._opening[address] = asyncio.get_running_loop().create_task(connecting, name=f"conduit to {address}")
            sent = 1
        self.lost += len(datagrams) - sent

    async def close(self) -> None:
        """Close all streams, after sending their buffered data for at most `CLOSE_TIMEOUT`."""
        self._closed = True
        opening = list(self._opening.values())
        for task in opening:
            task.cancel()
        await asyncio.gather(*opening, return_exceptions=True)
        if self._server:
            self._server.close()
        transports = list(self._open.values())
        self._open.clear()
        for transport in transports:
            transport.close()
        # Not `Server.wait_closed`: it ignores outgoing streams, and waits without a limit.
        # See https://github.com/python/cpython/issues/104344.
        deadline = time.monotonic() + CLOSE_TIMEOUT
        while any(transport.get_write_buffer_size() for transport in transports) and time.monotonic() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(0.01)
        for transport in transports:
            if transport.get_write_buffer_size():
                transport.abort()
        await asyncio.sleep(0)  # asyncio closes the sockets in the next turn

    async def _connect(self, address: Locator, datagram: bytes) -> None:
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT):
                transport, _ = await loop.create_connection(lambda: _Stream(self), address.host, address.port)
        except OSError:
            # The next datagram triggers another attempt.
            self.lost += 1
        else:
            transport.write(frame(datagram))
        finally:
            del self._opening[address]
