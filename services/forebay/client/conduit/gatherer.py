"""Gathers a publisher's consecutive small writes, so that the protocol core handles them as one."""

from __future__ import annotations

import asyncio
from math import inf
from time import monotonic
from typing import TYPE_CHECKING

from forebay.protocols.conduit.conduits.settings import HEADER_BYTES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.protocols.conduit.transport.node_runtime import NodeRuntime

MAX_SECONDS = 0.001
"""Writes are gathered only if they follow each other within this time, and only for this long."""
MAX_SAMPLE_BYTES = 512
"""Larger samples fill a datagram too soon to wait for others."""
UNKNOWN = -1
"""The capacity before the first gathered write. A program that waits for replies never needs it."""


class Gatherer:
    """Holds the samples of one publisher that are certain to fit into its windows.

    That stays true only while nothing else happens to the node, so call `flush` before any other use of the core.
    """

    __slots__ = ("_bytes", "_largest", "_last", "_publisher", "_runtime", "_samples", "_until")

    def __init__(self, runtime: NodeRuntime) -> None:
        self._runtime = runtime
        self._publisher = -1
        """The publisher whose writes are being gathered, or -1."""
        self._samples: list[bytes] = []
        self._bytes = self._largest = 0
        self._until = -inf
        self._last = -1, -inf
        """Publisher and time of the latest write that was not gathered."""

    def add(self, publisher: int, samples: Sequence[bytes]) -> bool:
        """Gather a write and return True, or return False if it has to go to the core."""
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
        """Return whether samples of a publisher are waiting here."""
        return publisher == self._publisher and bool(self._samples)

    def written(self, publisher: int, *, in_burst: bool) -> None:
        """Record a write that went to the core, and gather the next ones if it is not a lone one."""
        now = monotonic()
        (last, at), self._last = self._last, (publisher, now)
        if not (in_burst or (last == publisher and now - at < MAX_SECONDS)):
            return
        self.flush()
        self._publisher, self._until = publisher, now + MAX_SECONDS
        self._bytes, self._largest = UNKNOWN, MAX_SAMPLE_BYTES
        asyncio.get_running_loop().call_soon(self.flush)

    def flush(self) -> None:
        """Write the gathered samples, and stop gathering."""
        publisher, self._publisher = self._publisher, -1
        if self._samples:
            samples, self._samples = self._samples, []
            self._runtime.write(publisher, samples)

    def _ask_capacity(self) -> bool:
        """Set the limits to what the publisher can write without waiting, and return whether it can write at all."""
        count, nbytes, largest = self._runtime.core.write_capacity(self._publisher, monotonic())
        if count:
            # Each sample takes at least its header, so one limit covers both.
            self._bytes, self._largest = min(nbytes, count * HEADER_BYTES), min(largest, MAX_SAMPLE_BYTES)
        return bool(count)
