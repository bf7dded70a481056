"""Discards a PUBLISH packet that is too large as it arrives, and keeps only what its acknowledgement needs."""

from struct import Struct

from forebay.store.mqtt.wire.fields import MAX_STRING_BYTES
from forebay.store.mqtt.wire.packets import QOS_BITS

OVERSIZED = 0x100
"""Stands for the first byte of such a packet among those of a connection. Its body is a `SUMMARY`."""
SUMMARY = Struct(">BHI")
"""The QoS, the packet identifier and the size."""


class OversizedPacket:
    """The packet has `size` bytes, of which `missing` are still to come."""

    def __init__(self, head: int, size: int, missing: int) -> None:
        self.missing = missing
        self._qos = (head & QOS_BITS) >> 1
        self._size = size
        self._start = bytearray()

    def consume(self, data: bytes) -> bytes:
        """Take the packet's part of some input, and return the rest."""
        count = min(len(data), self.missing)
        self._start += data[: min(count, MAX_STRING_BYTES + 4 - len(self._start))]
        self.missing -= count
        return data[count:]

    def summary(self) -> bytes:
        """Encode the `SUMMARY` of the complete packet."""
        at = 2 + int.from_bytes(self._start[:2])
        return SUMMARY.pack(self._qos, int.from_bytes(self._start[at : at + 2]) if self._qos else 0, self._size)
