"""Finds the differences between a mirror's queues and the primary's, one small part at a time. No I/O."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.backing.positions import merged
from forebay.store.backing.ranges import Ranges, subtract
from forebay.store.replication import inventory
from forebay.store.replication.primary.catch_up import find_index
from forebay.store.replication.primary.repairs import Level, Repairs

WINDOW_RANGES = 512
"""Limits the size of one slice of a queue when replicas are compared.

A slice ends once it has this many ranges of consecutive sequence numbers. It can have more, because it extends to the
end of an index segment.
"""
WINDOW_COST = 20
"""The estimated fixed CPU cost of comparing one slice of a queue between replicas, in arbitrary units.

Each range of consecutive messages in the slice adds 1 unit, and each of the queue's named counters adds half a unit.
"""
PART_COST = 2000
"""Limits how much data is compared between replicas at once, in the units of `WINDOW_COST`.

The work can delay a commit, and this limit keeps that delay to milliseconds.
"""


class ExpectedWindow(NamedTuple):
    """The primary's messages in one sequence range of a priority level, to compare with a mirror's."""

    window: pb.LevelWindow
    held: Ranges
    marks_digest: bytes
    undecided: Ranges
    """The sequence numbers to ignore in the comparison, because a mirror may or may not have them.

    These messages are either being moved to another queue, or unreadable on the primary.
    """
    cost: int


@dataclass
class ExpectedPart:
    """A snapshot of some of the primary's queues, which the mirrors must match in a replica comparison."""

    windows: list[ExpectedWindow] = field(default_factory=list)
    outline: pb.ReplicaOutline | None = None
    """Hashes of the primary's list of queues and of its metadata catalog, which the mirrors must match.

    It is None except in the last part of a comparison.
    """
    cost: int = 0

    def request(self) -> pb.InventoryRequest:
        """Return the request that asks a mirror to describe the same ranges of its queues."""
        return pb.InventoryRequest(windows=[part.window for part in self.windows], outline=self.outline is not None)


class PrimaryScan:
    """Walks once through the primary's queues, in small parts, to compare them with the mirrors'.

    The queues stay in use, so they may change between one part and the next.
    """

    def __init__(self, queues: Mapping[str, Sequence[LoggedIndex]], repairs: Repairs) -> None:
        self._queues = queues
        self._repairs = repairs
        self._windows = self._all_windows()

    def next_part(self, catalog: bytes) -> ExpectedPart:
        """Return a snapshot of the next slice of the primary's queues, for comparison with the mirrors."""
        part = ExpectedPart()
        for window in self._windows:
            part.windows.append(window)
            part.cost += window.cost
            if part.cost >= PART_COST:
                return part
        part.outline = inventory.outline(self._queues, catalog)
        return part

    def _all_windows(self) -> Iterator[ExpectedWindow]:
        for uid in list(self._queues):
            for level, index in enumerate(self._queues.get(uid, ())):
                yield from self._windows_of(uid, level, index.next_seq)

    def _windows_of(self, uid: str, level: int, end: int) -> Iterator[ExpectedWindow]:
        """Split one priority level of a queue into slices, to compare each with the mirrors.

        It stops once the slices cover the sequence number `end`. Otherwise, a queue that keeps growing could prolong
        the comparison.
        """
        start = 0
        while start <= end and (index := find_index(self._queues, uid, level)) is not None:
            held = index.persistent_ranges(inventory.ALL[start:], WINDOW_RANGES)
            stop = held[-1].stop if len(held) >= WINDOW_RANGES else inventory.ALL.stop
            window = pb.LevelWindow(uid=uid, level=level, start=start, stop=stop)
            marks = inventory.marks_of(index, window)
            undecided = merged([*index.moved, *self._repairs.ranges.get((uid, level), ())])
            cost = WINDOW_COST + len(held) + len(marks) // 2
            yield ExpectedWindow(window, held, inventory.values_digest(marks), undecided, cost)
            start = stop


class Difference:
    """The differences between a mirror's data and the primary's.

    `str()` describes them without revealing any tenant's data, and returns "" if there are none.
    """

    def __init__(self, unreadable: Mapping[Level, Ranges]) -> None:
        """Start with no differences.

        `unreadable` are the messages that the primary could not copy to this mirror.
        """
        self._unreadable = unreadable
        self.queues: dict[str, None] = {}
        """The IDs of the queues that differ between the primary and the mirror.

        A queue can differ in its messages or in its named counters (marks).
        """
        self._extra = 0
        self._missing = 0
        self._others: dict[str, None] = {}

    def add(self, ours: ExpectedPart, theirs: pb.InventoryResponse) -> None:
        """Compare the mirror's description of a slice of the queues with the primary's, and add the differences."""
        for expected, found in zip(ours.windows, theirs.windows, strict=True):
            self._add_window(expected, found)
        if ours.outline is None:
            return
        if ours.outline.queues_digest != theirs.outline.queues_digest:
            self._others["the list of queues differs"] = None
        if ours.outline.catalog_digest != theirs.outline.catalog_digest:
            self._others["the catalog differs"] = None

    def _add_window(self, ours: ExpectedWindow, theirs: pb.LevelInventory) -> None:
        held = inventory.held_in(theirs)
        if held != ours.held:
            extra = subtract(subtract(held, ours.held), ours.undecided)
            missing = subtract(subtract(ours.held, held), ours.undecided)
            missing = subtract(missing, merged(self._unreadable.get((ours.window.uid, ours.window.level), ())))
            self._extra += sum(map(len, extra))
            self._missing += sum(map(len, missing))
            if extra or missing:
                self.queues[ours.window.uid] = None
        if theirs.marks_digest != ours.marks_digest:
            self._others["the metadata of a queue differs"] = None
            self.queues[ours.window.uid] = None

    def __str__(self) -> str:
        counts = {"extra messages": self._extra, "missing messages": self._missing}
        return ", ".join([*(f"{name}: {count}" for name, count in counts.items() if count), *self._others])
