"""The tracker's UDP server: reads packets and sends the responses of a `UdpHandler`."""

from __future__ import annotations

import asyncio
import socket
from typing import TYPE_CHECKING

import structlog

from forebay.announcer.wire.addresses import packed
from forebay.runtime.errors import AddressError

if TYPE_CHECKING:
    from forebay.announcer.frontends.udp_handler import UdpHandler
    from forebay.runtime import Address, Clock

RECEIVE_BUFFER_BYTES = 4 << 20
"""Requested socket buffer size. The kernel may grant less."""
MAX_PACKET_BYTES = 2048
"""Longer packets are truncated."""
READ_BATCH = 100
"""Packets handled before yielding to the event loop; about a millisecond of work."""

log = structlog.stdlib.get_logger(__name__)


class UdpServer:
    """Reads its socket directly, because an asyncio transport costs more per packet than handling the request."""

    def __init__(self, handler: UdpHandler, clock: Clock) -> None:
        self.handler = handler
        self._clock = clock
        self._socket: socket.socket | None = None

    async def start(self, address: Address) -> int:
        """Start listening and return the port. `::` also accepts IPv4. Raises `AddressError` if binding fails."""
        try:
            sock = await _socket(address)
        except OSError as error:
            raise AddressError(f"cannot listen on {address} for UDP announces: {error.strerror}") from error
        self._socket = sock
        asyncio.get_running_loop().add_reader(sock, self._read, sock)
        return int(sock.getsockname()[1])

    def stop(self) -> None:
        """Stop listening."""
        if self._socket is not None:
            asyncio.get_running_loop().remove_reader(self._socket)
            self._socket.close()
            self._socket = None

    def _read(self, source: socket.socket) -> None:
        """Handle a batch of received packets."""
        now = self._clock.monotonic()
        for _ in range(READ_BATCH):
            try:
                packet, sender = source.recvfrom(MAX_PACKET_BYTES)
            except OSError:  # normally, no more packets
                return
            try:
                response = self.handler.handle(packet, packed(sender[0]), now)
                if response is not None:
                    source.sendto(response, sender)
            except OSError:  # the response is lost, which UDP clients must tolerate
                self.handler.counters.ignored += 1
            except Exception:  # a bug triggered by one packet must not stop the server
                log.exception("unexpected error while handling a UDP packet")


async def _socket(address: Address) -> socket.socket:
    found = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_DGRAM)
    family, kind, protocol, _, bind_address = found[0]
    sock = socket.socket(family, kind, protocol)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, address.host != "::")
        sock.bind(bind_address)
    except OSError:
        sock.close()
        raise
    return sock
