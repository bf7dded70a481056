"""The tracker's UDP server: reads packets and sends the responses of a `UdpHandler`."""

from __future__ import annotations

import asyncio
import socket
from functools import partial
from typing import TYPE_CHECKING, Any

import structlog

from forebay.announcer.frontends.datagram_batch import IS_AVAILABLE, DatagramBatch
from forebay.announcer.frontends.single_datagrams import SingleDatagrams
from forebay.runtime.errors import AddressError

if TYPE_CHECKING:
    from forebay.announcer.frontends.udp_handler import UdpHandler
    from forebay.runtime import Address, Clock

RECEIVE_BUFFER_BYTES = 4 << 20
"""Requested socket buffer size. The kernel may grant less."""

log = structlog.stdlib.get_logger(__name__)

Datagrams = DatagramBatch | SingleDatagrams


class UdpServer:
    """Reads its socket directly, because an asyncio transport costs more per packet than handling the request."""

    def __init__(self, handler: UdpHandler, clock: Clock) -> None:
        self.handler = handler
        self._clock = clock
        self._socket: socket.socket | None = None

    async def start(self, address: Address) -> int:
        """Start listening and return the port. `::` also accepts IPv4. Raises `AddressError` if binding fails."""
        try:
            sock, batch = await _bind(address)
        except OSError as error:
            raise AddressError(f"cannot listen on {address} for UDP announces: {error.strerror}") from error
        self._socket = sock
        asyncio.get_running_loop().add_reader(sock, self._read, batch)
        return int(sock.getsockname()[1])

    def stop(self) -> None:
        """Stop listening."""
        if self._socket is not None:
            asyncio.get_running_loop().remove_reader(self._socket)
            self._socket.close()
            self._socket = None

    def _read(self, batch: Datagrams) -> None:
        """Answer a batch of received packets."""
        packets, now = batch.receive(), self._clock.monotonic()
        try:
            responses = self.handler.handle_refreshes(packets, now)
        except Exception:  # a bug triggered by one packet must not cost the others their responses
            log.exception("unexpected error while handling UDP packets")
            responses = [None] * len(packets)
        if None in responses:
            for index, (packet, address) in enumerate(packets):
                responses[index] = responses[index] or self._handle(batch, index, packet, address, now)
        # UDP clients must tolerate lost responses.
        self.handler.counters.ignored += batch.respond(responses)

    def _handle(self, batch: Datagrams, index: int, packet: bytes, address: bytes, now: float) -> bytes | None:
        try:
            response = self.handler.handle(packet, address, now)
        except Exception:  # a bug triggered by one packet must not stop the server
            log.exception("unexpected error while handling a UDP packet")
            return None
        if isinstance(response, bytes) or response is None:
            return response
        response.add_done_callback(partial(self._send_deferred, batch, batch.return_path(index)))
        return None

    def _send_deferred(self, batch: Datagrams, return_path: Any, response: asyncio.Future[bytes]) -> None:
        self.handler.counters.ignored += batch.respond_later(return_path, response.result())


async def _bind(address: Address) -> tuple[socket.socket, Datagrams]:
    found = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_DGRAM)
    family, kind, protocol, _, bind_address = found[0]
    sock = socket.socket(family, kind, protocol)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, address.host != "::")
        batch = DatagramBatch(sock, str(bind_address[0])) if IS_AVAILABLE else SingleDatagrams(sock)
        sock.bind(bind_address)
    except OSError:
        sock.close()
        raise
    return sock, batch
