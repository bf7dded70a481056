"""Combines a publisher's consecutive small writes into one write to the protocol engine."""

import asyncio
from collections.abc import Sequence
from math import inf
from time import monotonic

from forebay.protocols.conduit.reliability.settings import HEADER_BYTES
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime

MAX_SECONDS = 0.001
"""Time limit in seconds for combining a publisher's small writes into one.

Buffering starts if two writes are less than this far apart. The buffer then accepts samples for this long.
"""
MAX_SAMPLE_BYTES = 512
"""Size in bytes of the largest sample that is buffered to be written together with others.

Larger samples fill a datagram quickly, so delaying them is not worthwhile.
"""
UNKNOWN = -1
"""Sentinel meaning that the free space in the send window has not been queried yet.

The query is put off until a write is about to be buffered. A program that waits for a reply after each write has no
buffered writes, so it avoids the query's cost.
"""


class Gatherer:
    """Buffers one publisher's small samples, so that they can be written together.

    It buffers only as much as fits into the publisher's send windows. Other activity of the node can use up that space.
    Therefore, call `flush` before anything else uses the protocol engine.
    """

    __slots__ = ("_bytes", "_largest", "_last", "_publisher", "_runtime", "_samples", "_until")

    def __init__(self, runtime: NodeRuntime) -> None:
        self._runtime = runtime
        self._publisher = -1
        """ID of the publisher whose writes are being buffered and combined, or -1 for none."""
        self._samples: list[bytes] = []
        self._bytes = self._largest = 0
        self._until = -inf
        self._last = -1, -inf
        """Publisher ID and time of the latest write that was sent directly instead of being buffered."""

    def add(self, publisher: int, samples: Sequence[bytes]) -> bool:
        """Buffer a write's samples and return True, or return False if the caller must write them directly."""
        if publisher != self._publisher or monotonic() > self._until:
            return False
        free = self._bytes
        for sample in samples:
            # The caller may change a mutable buffer once the write has returned.
            if type(sample) is not bytes or (size := len(sample)) > self._largest:
                return False
            free -= size + HEADER_BYTES
        if free < 0:
            return self._bytes == UNKNOWN and self._ask_capacity() and self.add(publisher, samples)
        self._bytes = free
        self._samples += samples
        return True

    def is_gathering(self, publisher: int) -> bool:
        """Return whether this buffer currently has unwritten samples of the publisher."""
        return publisher == self._publisher and bool(self._samples)

    def written(self, publisher: int, *, in_burst: bool) -> None:
        """Record a write that a publisher has made directly, bypassing this buffer.

        If the publisher is writing in quick succession, start buffering its next writes.
        """
        now = monotonic()
        (last, at), self._last = self._last, (publisher, now)
        if not (in_burst or (last == publisher and now - at < MAX_SECONDS)):
            return
        self.flush()
        self._publisher, self._until = publisher, now + MAX_SECONDS
        self._bytes, self._largest = UNKNOWN, MAX_SAMPLE_BYTES
        asyncio.get_running_loop().call_soon(self.flush)

    def flush(self) -> None:
        """Write the buffered samples to the protocol engine, and stop buffering."""
        publisher, self._publisher = self._publisher, -1
        if self._samples:
            samples, self._samples = self._samples, []
            self._runtime.write(publisher, samples)

    def _ask_capacity(self) -> bool:
        """Set the buffer's size limit to the free space in the publisher's send window.

        Returns False if the window is full.
        """
        count, nbytes, largest = self._runtime.core.write_capacity(self._publisher, monotonic())
        if count:
            # Each sample takes at least its header, so one limit covers both.
            self._bytes, self._largest = min(nbytes, count * HEADER_BYTES), min(largest, MAX_SAMPLE_BYTES)
        return bool(count)
