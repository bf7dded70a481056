"""Sends datagrams over a TCP stream by putting a length prefix before each one.

In the protocol, a length of 0 means that the rest of the stream has no prefixes. This module rejects that, because an
incomplete message could then grow without limit.
"""

from collections.abc import Sequence
from itertools import groupby

from forebay.protocols.conduit.wire.messages import Malformed
from forebay.protocols.conduit.wire.vle import MORE, vle

MAX_FRAME = 65_535
"""Maximum datagram size in bytes, the same as over UDP."""
_LENGTH_OCTETS = 3
"""Maximum size of a length prefix."""


def frame(datagram: bytes) -> bytes:
    """Return the datagram with its length prefix."""
    return vle(len(datagram)) + datagram


def frame_all(datagrams: Sequence[bytes]) -> bytes:
    """Return the datagrams, each with its length prefix."""
    parts: list[bytes] = []
    for size, alike in groupby(datagrams, len):
        prefix = vle(size)
        parts += prefix, prefix.join(alike)
    return b"".join(parts)


class FrameBuffer:
    """Splits a stream into datagrams, buffering at most one incomplete datagram."""

    __slots__ = ("_limit", "_octets", "_passed", "problem")

    def __init__(self, limit: int = MAX_FRAME) -> None:
        self._limit = limit
        self._octets = b""
        self._passed = 0
        """Stream offset of the first buffered byte."""
        self.problem: Malformed | None = None
        """The framing error, with its stream offset. Once it is set, the session must be closed."""

    def feed(self, octets: bytes) -> list[bytes]:
        """Add received bytes and return the datagrams that are now complete. Input after an error is ignored."""
        if self.problem is not None:
            return []
        data = self._octets + octets
        found, at = self._whole(data)
        self._octets = data[at:]
        self._passed += at
        if self.problem is not None:
            self._octets = b""
        return found

    def end(self) -> Malformed | None:
        """Handle the end of the stream and return the framing error, such as a truncated datagram, if any."""
        if self.problem is None and self._octets:
            self.problem = Malformed(
                self._passed, f"the stream ends after {len(self._octets)} bytes of an incomplete datagram"
            )
        return self.problem

    def _whole(self, data: bytes) -> tuple[list[bytes], int]:
        found: list[bytes] = []
        at = 0
        while (length := self._length(data, at)) is not None:
            prefix_size, size = length
            prefix, step = data[at : at + prefix_size], prefix_size + size
            if at + step > len(data):
                break
            # Full datagrams have one size, so the prefix repeats.
            while at + step <= len(data) and data.startswith(prefix, at):
                found.append(data[at + prefix_size : at + step])
                at += step
        return found, at

    def _length(self, data: bytes, at: int) -> tuple[int, int] | None:
        """Return the size and value of the length prefix at `at`, or None if it is incomplete or invalid."""
        length = size = 0
        for size, octet in enumerate(data[at : at + _LENGTH_OCTETS], 1):
            length |= (octet & 0x7F) << 7 * (size - 1)
            if octet < MORE:
                if octet and length <= self._limit:
                    return size, length
                break
        else:
            if size < _LENGTH_OCTETS:
                return None
        self.problem = Malformed(self._passed + at, f"invalid frame length: must be between 1 and {self._limit}")
        return None
