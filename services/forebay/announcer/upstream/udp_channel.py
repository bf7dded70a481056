"""The socket to one UDP tracker, with its open transactions and its connection id."""

import asyncio
import secrets
import socket
from collections.abc import Callable
from typing import cast

from forebay.announcer.upstream.udp_messages import CONNECT, ERRORS, HEAD, connect_request, connection_id
from forebay.announcer.wire.addresses import packed
from forebay.common.clock import Clock

CONNECTION_ID_TTL = 60.0
"""Seconds for which a connection id may be used (BEP 15)."""


class TrackerError(Exception):
    """The tracker sent an error packet, which is the exception's argument."""


class UdpChannel(asyncio.DatagramProtocol):
    """A UDP socket for exchanging requests and responses with one upstream tracker.

    The socket is connected, so it receives only that tracker's packets and is notified of ICMP errors.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._transactions: dict[int, tuple[int, asyncio.Future[bytes]]] = {}
        self._connection: tuple[int, float] | None = None
        self._connecting = asyncio.Lock()
        self._transport: asyncio.DatagramTransport | None = None
        self.local_address = b""
        """The packed address of our socket."""
        self.peer: tuple[str, int] | None = None
        """Socket address of the tracker."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:  # noqa: D102
        self._transport = cast("asyncio.DatagramTransport", transport)
        self.peer = transport.get_extra_info("peername")
        self.local_address = packed(transport.get_extra_info("sockname")[0])

    @property
    def ipv6(self) -> bool:
        """Whether the socket uses IPv6."""
        return bool(self._socket().get_extra_info("socket").family == socket.AF_INET6)

    def _socket(self) -> asyncio.DatagramTransport:
        assert self._transport is not None  # noqa: S101 used only while it is open
        return self._transport

    def close(self) -> None:
        """Close the socket. Pending requests fail with a connection error."""
        self._socket().close()

    def datagram_received(self, data: bytes, addr: object) -> None:
        """Pass a tracker's response to the waiting request with the same transaction ID.

        Unexpected packets are ignored.
        """
        if len(data) < HEAD:
            return
        action, transaction = int.from_bytes(data[:4]), int.from_bytes(data[4:HEAD])
        expected, response = self._transactions.get(transaction, (None, None))
        if response is None or response.done():
            return
        if action in ERRORS:
            response.set_exception(TrackerError(data))
        elif action == expected:
            response.set_result(data)

    def error_received(self, exc: Exception) -> None:
        """Fail all pending requests, e.g. because the port or host is unreachable."""
        for _, response in self._transactions.values():
            if not response.done():
                response.set_exception(exc)

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail all pending requests because the socket is closed."""
        self.error_received(exc or ConnectionResetError("the socket was closed"))

    async def connection(self, seconds: float) -> int | None:
        """Return a valid connection id, or None if the tracker does not provide one within `seconds`.

        Raises `TrackerError` or `OSError`.
        """
        async with self._connecting:
            if self._connection is None or self._clock.monotonic() >= self._connection[1]:
                await self._connect(seconds)
            return self._connection[0] if self._connection is not None else None

    async def _connect(self, seconds: float) -> None:
        self._connection = None
        response = await self.request(CONNECT, connect_request, seconds)
        number = None if response is None else connection_id(response)
        if number is not None:
            self._connection = number, self._clock.monotonic() + CONNECTION_ID_TTL

    def disconnect(self, connection: int) -> None:
        """Discard a connection id that the tracker no longer accepts."""
        if self._connection is not None and self._connection[0] == connection:
            self._connection = None

    async def request(self, action: int, request: Callable[[int], bytes], seconds: float) -> bytes | None:
        """Send one request to the tracker, and return the response, or None if none arrives within `seconds`.

        `request` builds the packet from a new transaction ID. The packet is not retransmitted. Raises `TrackerError`
        for an error packet, or `OSError` for a socket error.
        """
        transaction = self._new_transaction()
        response: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        self._transactions[transaction] = action, response
        try:
            self._socket().sendto(request(transaction))
            async with asyncio.timeout(seconds):
                return await response
        except TimeoutError:
            return None
        finally:
            del self._transactions[transaction]

    def _new_transaction(self) -> int:
        # The id must be unpredictable, or a response with a spoofed source address would be accepted.
        while (transaction := secrets.randbits(32)) in self._transactions:
            pass
        return transaction
