"""An in-memory buffer for the newest entries of a queue index.

Most entries are acknowledged while they are still here, which saves encoding them for the segment files.
"""

import re
from array import array
from collections.abc import Iterator

from forebay.msgstore.queue_index.entry_batch import EntryBatch
from forebay.msgstore.queue_index.segment import MAX_DELIVERIES

MAX_SPAN = 8192
"""Limit on the span of sequence numbers in the buffer of a queue index's newest entries.

Only a single larger batch can exceed it. The buffer's entries are moved to the index's segments all at once, so a
larger buffer would stall the queue.
"""
MAX_BATCH = 512
"""Maximum number of entries in each batch that `YoungEntries.batches` yields.

Batches are kept small because a segment frees a batch's memory only when all its entries are acknowledged.
"""

_HELD = re.compile(b"\x01+")
_NO_SIZE = array("I", [0])
_NO_EXPIRY = array("Q", [0])
_NO_DELIVERIES = array("H", [0])
_ONE_DELIVERY = array("H", [1])


class YoungEntries:
    """An in-memory buffer for a queue index's newest persistent entries, before they move to its segments.

    The fields of the entries are stored in parallel arrays, with one position for each sequence number from `first` on.
    Not thread-safe.
    """

    __slots__ = ("_bodies", "_deliveries", "_expiries", "_held", "_ids", "_sizes", "body_bytes", "count", "first")

    def __init__(self) -> None:
        self.first = 0
        self.count = 0
        """The number of unacknowledged entries in the buffer. When it is 0, the buffer's arrays are empty."""
        self.body_bytes = 0
        """Total bytes of the message bodies that this buffer holds. Bodies in the message store do not count."""
        self._held = bytearray()
        self._ids: list[bytes] = []
        self._bodies: list[bytes | None] = []
        self._sizes = array("I")
        self._expiries = array("Q")
        self._deliveries = array("H")

    def append(self, batch: EntryBatch) -> None:
        """Add a batch of queue entries whose sequence numbers are above all stored ones."""
        first, ids, sizes, expiries, bodies, _, _ = batch
        count = len(ids)
        if not self.count:
            self.first = first
        elif gap := first - self.first - len(self._held):
            self.append(EntryBatch(first - gap, [b""] * gap, _NO_SIZE * gap))
            self.acknowledge(first - gap, first)
        self._held += b"\1" * count
        self._ids += ids
        self._bodies += bodies or [None] * count
        self._sizes += sizes
        self._expiries += expiries or _NO_EXPIRY * count
        self._deliveries += _NO_DELIVERIES * count
        self.count += count
        if bodies:
            self.body_bytes += sum(map(len, filter(None, bodies)))

    def deliver(self, start: int, stop: int, times: int) -> None:
        """Set the delivery count of the entries numbered from `start` up to but excluding `stop`.

        Sequence numbers that this buffer does not cover are ignored.
        """
        start -= self.first
        stop -= self.first
        if start < 0 or stop > len(self._held):
            start = max(start, 0)
            stop = min(stop, len(self._held))
        if start < stop:
            value = _ONE_DELIVERY if times == 1 else array("H", (min(times, MAX_DELIVERIES),))
            self._deliveries[start:stop] = value * (stop - start)

    def acknowledge(self, start: int, stop: int) -> None:
        """Remove the entries with sequence numbers from `start` up to but excluding `stop`.

        Numbers that this buffer does not cover are ignored.
        """
        held = self._held
        start -= self.first
        stop -= self.first
        if start < 0 or stop > len(held):
            start = max(start, 0)
            stop = min(stop, len(held))
        if start >= stop:
            return
        self.count -= held.count(1, start, stop)
        self.body_bytes -= sum(map(len, filter(None, self._bodies[start:stop])))
        if start:
            held[start:stop] = bytes(stop - start)
            self._bodies[start:stop] = [None] * (stop - start)
            return
        unused = held.find(1, stop) if self.count else len(held)
        self.first += unused
        del held[:unused], self._ids[:unused], self._bodies[:unused]
        del self._sizes[:unused], self._expiries[:unused], self._deliveries[:unused]

    def holding(self, seqs: range) -> list[range]:
        """Return the sequence numbers in `seqs` whose messages are still unacknowledged, as ranges."""
        first = self.first
        matches = _HELD.finditer(self._held, max(seqs.start - first, 0), min(seqs.stop - first, len(self._held)))
        return [range(first + match.start(), first + match.end()) for match in matches]

    def size_of(self, seqs: range) -> int:
        """Return the total size in bytes of the messages in `seqs`. None of them may be acknowledged."""
        return sum(self._sizes[max(seqs.start - self.first, 0) : max(seqs.stop - self.first, 0)])

    def batches(self) -> Iterator[EntryBatch]:
        """Yield the buffer's unacknowledged messages in batches, with their delivery counts."""
        for match in _HELD.finditer(self._held):
            for start in range(match.start(), match.end(), MAX_BATCH):
                part = slice(start, min(start + MAX_BATCH, match.end()))
                expiries = self._expiries[part]
                bodies = self._bodies[part]
                yield EntryBatch(
                    self.first + start,
                    self._ids[part],
                    self._sizes[part],
                    expiries if any(expiries) else None,
                    bodies if bodies.count(None) < len(bodies) else None,
                    deliveries=self._deliveries[part],
                )
