"""Receives and answers UDP packets one system call at a time, where `DatagramBatch` is not available."""

import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from forebay.announcer.wire.addresses import unmapped

MAX_PACKETS = 64
"""Packets handled before yielding to the event loop; less than a millisecond of work."""
MAX_PACKET_BYTES = 2048
"""Maximum packet size in bytes. Longer requests are truncated, and longer responses are not sent."""


class SingleDatagrams:
    """Receives and answers UDP packets one by one. The routing table chooses the source address of a response."""

    def __init__(self, sock: socket.socket) -> None:
        self._socket = sock
        self._senders: list[Any] = []

    def receive(self) -> list[tuple[bytes, bytes]]:
        """Return the waiting packets, each with its packed source address. They replace the previous batch."""
        packets: list[tuple[bytes, bytes]] = []
        self._senders = []
        with suppress(OSError):
            while len(packets) < MAX_PACKETS:
                packet, sender = self._socket.recvfrom(MAX_PACKET_BYTES)
                address = socket.inet_pton(self._socket.family, sender[0].partition("%")[0])
                packets.append((packet, unmapped(address)))
                self._senders.append(sender)
        return packets

    def respond(self, responses: Sequence[bytes | None]) -> int:
        """Answer the packets of the batch in order, skipping None. Return the number that could not be sent."""
        pairs = zip(self._senders, responses, strict=True)
        return sum(self.respond_later(sender, response) for sender, response in pairs if response is not None)

    def return_path(self, index: int) -> Any:
        """Return the address that sent packet number `index` of the last `receive` call.

        Pass it to `respond_later` to answer that packet.
        """
        return self._senders[index]

    def respond_later(self, return_path: Any, response: bytes) -> int:
        """Send a delayed response to a packet of an earlier batch. Returns 1 if sending failed, and otherwise 0."""
        if len(response) > MAX_PACKET_BYTES:
            return 1
        try:
            self._socket.sendto(response, return_path)
        except OSError:
            return 1
        return 0
