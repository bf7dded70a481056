"""Divides what the primary holds into small parts, and finds how a mirror differs in each. No I/O."""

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
"""A window ends with the segment in which it reaches this number of ranges."""
WINDOW_COST = 20
"""The CPU time of an empty window, in multiples of that of a range or two marks."""
PART_COST = 2000
"""A part ends when it reaches this cost, so that it delays a commit by only a few milliseconds."""


class ExpectedWindow(NamedTuple):
    """What the primary held in a part of a priority level, at one instant."""

    window: pb.LevelWindow
    held: Ranges
    marks_digest: bytes
    undecided: Ranges
    """Messages that either replica may hold: a move is removing them, or the primary cannot read them."""
    cost: int


@dataclass
class ExpectedPart:
    """What one step compares."""

    windows: list[ExpectedWindow] = field(default_factory=list)
    outline: pb.ReplicaOutline | None = None
    """Set in the last part."""
    cost: int = 0

    def request(self) -> pb.InventoryRequest:
        """Return the request for the same part of a mirror."""
        return pb.InventoryRequest(windows=[each.window for each in self.windows], outline=self.outline is not None)


class PrimaryScan:
    """One pass over the primary's queues, which may change between two parts."""

    def __init__(self, queues: Mapping[str, Sequence[LoggedIndex]], repairs: Repairs) -> None:
        self._queues = queues
        self._repairs = repairs
        self._windows = self._all_windows()

    def next_part(self, catalog: bytes) -> ExpectedPart:
        """Describe the next part as it is now."""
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
        """Cover the numbers up to `end` at least. Without that bound, a growing queue could prolong the pass."""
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
    """How a mirror differs from the primary. Its text is empty if they are equal, and names no tenant's data."""

    def __init__(self, unreadable: Mapping[Level, Ranges]) -> None:
        """`unreadable` are the messages that the primary could not copy to this mirror."""
        self._unreadable = unreadable
        self.queues: dict[str, None] = {}
        """The IDs of the queues whose messages or marks differ."""
        self._extra = 0
        self._missing = 0
        self._others: dict[str, None] = {}

    def add(self, ours: ExpectedPart, theirs: pb.InventoryResponse) -> None:
        """Include the mirror's answer for a part."""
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
