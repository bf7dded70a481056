"""The tracker's UDP server: reads packets and sends the responses of a `UdpHandler`."""

import asyncio
import socket
from contextlib import suppress
from functools import partial
from typing import Any

import structlog

from forebay.announcer.frontends.datagram_batch import IS_AVAILABLE, DatagramBatch
from forebay.announcer.frontends.single_datagrams import SingleDatagrams
from forebay.announcer.frontends.udp_handler import UdpHandler
from forebay.common.clock import Clock
from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from forebay.runtime.network.dual_stack import IPV4_LOCALHOST, IPV6_LOOPBACK

RECEIVE_BUFFER_BYTES = 4 << 20
"""Requested socket buffer size. The kernel may grant less."""

log = structlog.stdlib.get_logger(__name__)

Datagrams = DatagramBatch | SingleDatagrams


class UdpServer:
    """The tracker's UDP server.

    It reads its sockets directly, because an asyncio transport costs more per packet than handling the request.
    """

    def __init__(self, handler: UdpHandler, clock: Clock) -> None:
        self.handler = handler
        self._clock = clock
        self._sockets: list[socket.socket] = []

    async def start(self, address: Address) -> int:
        """Start listening and return the port. `::` also accepts IPv4. Raises `AddressError` if binding fails."""
        try:
            found = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_DGRAM)
            family, _, _, _, bind_address = found[0]
            host, port = self._listen(family, bind_address)
        except OSError as error:
            raise AddressError(f"cannot listen on {address} for UDP announces: {error.strerror}") from error
        if other := _other_loopback(address.host, host):
            # IPv6 may be turned off, or the port may be in use there.
            with suppress(OSError):
                self._listen(socket.AF_INET6 if other == IPV6_LOOPBACK else socket.AF_INET, (other, port))
        return port

    def stop(self) -> None:
        """Stop listening."""
        for sock in self._sockets:
            asyncio.get_running_loop().remove_reader(sock)
            sock.close()
        self._sockets.clear()

    def _listen(self, family: int, bind_address: tuple[Any, ...]) -> tuple[str, int]:
        """Serve one address, and return the bound host and port. Raises `OSError`."""
        sock, batch = _bind(family, bind_address)
        self._sockets.append(sock)
        self._start_reading(sock, batch)
        host, port, *_ = sock.getsockname()
        return host, port

    def _start_reading(self, sock: socket.socket, batch: Datagrams) -> None:
        if sock in self._sockets:
            asyncio.get_running_loop().add_reader(sock, self._read, sock, batch)

    def _read(self, sock: socket.socket, batch: Datagrams) -> None:
        """Read a batch of UDP packets from the socket, and answer them.

        While announce handling is paused, nothing is read, and the packets wait in the socket's buffer.
        """
        if pause := self.handler.pause:
            asyncio.get_running_loop().remove_reader(sock)
            pause.add_done_callback(lambda _: self._start_reading(sock, batch))
            return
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


def _other_loopback(configured: str, bound: str) -> str:
    """Return the loopback address of the other IP version if the server must bind it too, or else "".

    `localhost` resolves to both 127.0.0.1 and ::1. A UDP client tries only one of them, so the server listens on both.
    """
    if bound in IPV4_LOCALHOST:
        return IPV6_LOOPBACK
    return "127.0.0.1" if configured == "localhost" else ""


def _bind(family: int, bind_address: tuple[Any, ...]) -> tuple[socket.socket, Datagrams]:
    sock = socket.socket(family, socket.SOCK_DGRAM)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, bind_address[0] != "::")
        batch = DatagramBatch(sock, str(bind_address[0])) if IS_AVAILABLE else SingleDatagrams(sock)
        sock.bind(bind_address)
    except OSError:
        sock.close()
        raise
    return sock, batch
