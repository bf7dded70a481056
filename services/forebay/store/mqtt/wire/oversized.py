"""Discards an oversized PUBLISH packet while it arrives, and keeps only what is needed to acknowledge it."""

from struct import Struct

from forebay.store.mqtt.wire.fields import MAX_STRING_BYTES
from forebay.store.mqtt.wire.packets import QOS_BITS

OVERSIZED = 0x100
"""Pseudo packet type that stands for a discarded oversized PUBLISH among a connection's packets.

Its body is a `SUMMARY`.
"""
SUMMARY = Struct(">BHI")
"""Layout of what is kept of an oversized packet: its QoS, packet identifier and size."""


class OversizedPacket:
    """Discards a PUBLISH packet that is too large, piece by piece as it arrives.

    `size` is the packet's size in bytes, and `missing` is the number of bytes still to arrive.
    """

    def __init__(self, head: int, size: int, missing: int) -> None:
        self.missing = missing
        self._qos = (head & QOS_BITS) >> 1
        self._size = size
        self._start = bytearray()

    def consume(self, data: bytes) -> bytes:
        """Discard the leading bytes of `data` that belong to the oversized packet, and return the rest."""
        count = min(len(data), self.missing)
        self._start += data[: min(count, MAX_STRING_BYTES + 4 - len(self._start))]
        self.missing -= count
        return data[count:]

    def summary(self) -> bytes:
        """Encode the discarded packet's QoS, packet identifier and size, in the layout `SUMMARY`."""
        at = 2 + int.from_bytes(self._start[:2])
        return SUMMARY.pack(self._qos, int.from_bytes(self._start[at : at + 2]) if self._qos else 0, self._size)
