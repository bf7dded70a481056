"""Represents consecutive messages of a queue as parallel arrays, with one array per field."""

from array import array
from collections.abc import Iterable, Iterator, Sequence
from itertools import repeat
from typing import NamedTuple

from forebay.msgstore.queue_index.records import QueueEntry


class EntryBatch(NamedTuple):
    """Messages of one queue with consecutive sequence numbers, stored as one array per field.

    `QueueEntry` describes the fields.
    """

    first: int
    """Sequence number of the first entry."""
    ids: list[bytes]
    sizes: array[int]
    expiries: array[int] | None = None
    """The expiry time of each entry, or None if no entry expires."""
    bodies: Sequence[bytes | None] | None = None
    """The body of each message that is stored in the queue index itself, and None for the others.

    The whole field is None if all bodies are in the message store.
    """
    persistent: bool = True
    deliveries: array[int] | None = None
    """The delivery count of each entry, or None if all are 0."""

    @property
    def seqs(self) -> range:
        """The sequence numbers of the entries."""
        return range(self.first, self.first + len(self.ids))

    def part(self, start: int, stop: int) -> EntryBatch:
        """Return the entries at positions `start` up to but excluding `stop`."""
        if start <= 0 and stop >= len(self.ids):
            return self
        return EntryBatch(
            self.first + start,
            self.ids[start:stop],
            self.sizes[start:stop],
            self.expiries[start:stop] if self.expiries else None,
            self.bodies[start:stop] if self.bodies else None,
            self.persistent,
            self.deliveries[start:stop] if self.deliveries else None,
        )

    def entries(self) -> Iterator[QueueEntry]:
        """Yield the individual entries."""
        columns = zip(
            self.seqs,
            self.ids,
            self.sizes,
            self.expiries or repeat(0),
            repeat(self.persistent),
            self.bodies or repeat(None),
            self.deliveries or repeat(0),
            strict=False,
        )
        return map(QueueEntry._make, columns)


def to_batches(entries: Iterable[QueueEntry]) -> Iterator[EntryBatch]:
    """Group entries into batches, splitting at each gap in the sequence and each change of persistence."""
    group: list[QueueEntry] = []
    for entry in entries:
        if group and (entry.seq != group[-1].seq + 1 or entry.persistent != group[-1].persistent):
            yield _batch(group)
            group = []
        group.append(entry)
    if group:
        yield _batch(group)


def _batch(entries: list[QueueEntry]) -> EntryBatch:
    seqs, ids, sizes, expiries, persistent, bodies, deliveries = zip(*entries, strict=True)
    return EntryBatch(
        seqs[0],
        list(ids),
        array("I", sizes),
        array("Q", expiries) if any(expiries) else None,
        None if all(body is None for body in bodies) else bodies,
        persistent[0],
        array("H", deliveries) if any(deliveries) else None,
    )
