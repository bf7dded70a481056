"""The newest entries of an index. Most are acknowledged soon, so they are never encoded for its segments."""

import re
from array import array
from collections.abc import Iterator

from forebay.msgstore.queue_index.entry_batch import EntryBatch
from forebay.msgstore.queue_index.segment import MAX_DELIVERIES

MAX_SPAN = 8192
"""Sequence numbers from the oldest entry to the newest. Moving more at once would pause the queue."""
MAX_BATCH = 512
"""Entries per batch of `batches`, because a segment frees only whole batches."""

_HELD = re.compile(b"\x01+")
_NO_SIZE = array("I", [0])
_NO_EXPIRY = array("Q", [0])
_NO_DELIVERIES = array("H", [0])
_ONE_DELIVERY = array("H", [1])


class YoungEntries:
    """Persistent entries in columns, with a slot for each sequence number from `first` on. Not thread-safe."""

    __slots__ = ("_bodies", "_deliveries", "_expiries", "_held", "_ids", "_sizes", "body_bytes", "count", "first")

    def __init__(self) -> None:
        self.first = 0
        self.count = 0
        """The number of held entries. If it is 0, there are no slots."""
        self.body_bytes = 0
        """The size of their embedded messages."""
        self._held = bytearray()
        self._ids: list[bytes] = []
        self._bodies: list[bytes | None] = []
        self._sizes = array("I")
        self._expiries = array("Q")
        self._deliveries = array("H")

    def append(self, batch: EntryBatch) -> None:
        """Add entries that follow all others."""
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
        """Set the delivery count of those entries from `start` up to `stop` that are here."""
        start -= self.first
        stop -= self.first
        if start < 0 or stop > len(self._held):
            start = max(start, 0)
            stop = min(stop, len(self._held))
        if start < stop:
            value = _ONE_DELIVERY if times == 1 else array("H", (min(times, MAX_DELIVERIES),))
            self._deliveries[start:stop] = value * (stop - start)

    def acknowledge(self, start: int, stop: int) -> None:
        """Remove those entries from `start` up to `stop` that are here."""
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
        """Return the held sequence numbers in a range."""
        first = self.first
        matches = _HELD.finditer(self._held, max(seqs.start - first, 0), min(seqs.stop - first, len(self._held)))
        return [range(first + match.start(), first + match.end()) for match in matches]

    def size_of(self, seqs: range) -> int:
        """Return the total size of the messages in a range that has no acknowledged ones."""
        return sum(self._sizes[max(seqs.start - self.first, 0) : max(seqs.stop - self.first, 0)])

    def batches(self) -> Iterator[EntryBatch]:
        """Yield the held entries, with their delivery counts."""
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
