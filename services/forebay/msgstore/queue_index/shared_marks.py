"""One set of marks for all priority levels of a queue, at no cost for the levels that a commit does not touch.

The marks belong to the index of level 0, the home. A mark must never be durable without the messages that it
describes, so all other levels with new messages are synced before it is written. The last of them saves the home a
sync: it carries copies of the marks behind its messages. A copy counts until the home has the mark itself, which the
home records by starting a new generation. Only indexes with journals of their own write copies: the write-ahead log
has all levels in one record.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from threading import RLock

from forebay.msgstore.queue_index.index import QueueIndex
from forebay.msgstore.queue_index.journal import JournalPosition, Removals, Urgent
from forebay.msgstore.queue_index.marks import PINNED
from forebay.msgstore.queue_index.records import MarkCopy

MAX_CARRIED = 1024
"""Marks that only other levels have on disk. Beyond it the home writes them."""


class SharedMarks:
    """Orders the writes of a queue's levels. Create it with `share_marks`."""

    def __init__(self, home: QueueIndex) -> None:
        self.home = home
        self.carried: dict[bytes, int] = {}
        """Marks that the home's files lack, in the order in which they were set."""
        self.unsynced: dict[QueueIndex, None] = {}
        """The other levels whose entries may not be durable. A level adds and removes itself under its own lock."""
        self._lock = RLock()
        """Guards the order in which the priority levels are written."""

    def add(self, levels: Sequence[QueueIndex]) -> None:
        """Include levels, the home first, and recover the marks that they carry."""
        with self._lock:
            copies = sorted(copy for level in levels for copy in level.join(self))
            marks = [(name, value) for generation, name, value in copies if generation >= self.home.generation]
            self.home.recover_marks(marks)
            self._carry(marks)

    def take(self) -> None:
        """Include the entries that precede the home's marks in its next write."""
        for level in list(self.unsynced):
            level.take()

    def write(self, index: QueueIndex, taken: JournalPosition, *, sync: bool) -> None:
        """Write the marks that the home has taken, and a level's changes."""
        with self._lock:
            if taken.upto and not isinstance(taken, Removals):
                self._write_marks(type(taken), sync=sync)
            index.write_level(taken, sync=sync)

    def _write_marks(self, kind: type[JournalPosition], *, sync: bool) -> None:
        home = self.home
        changes = home.taken_changes()
        marks = [change.mark for change in changes if change.mark]
        if not marks:
            return
        levels = list(self.unsynced)
        writing = [level for level in levels if level.taken_changes()]
        simple = len(marks) == len(changes) and not any(name.startswith(PINNED) for name, _ in marks)
        carrier = writing[-1] if writing and simple and len(self.carried) < MAX_CARRIED else None
        for level in levels:
            if level is not carrier:
                level.write_level(kind(level.taken.upto), sync=True)
        if carrier is None:
            home.write_level(kind(home.taken.upto), sync=sync)
            return
        home.write_level(JournalPosition(0), sync=True)
        copies = [MarkCopy(home.generation, name, value) for name, value in marks]
        carrier.write_level(kind(carrier.taken.upto), sync=sync, copies=copies)
        home.mark_written(changes)
        self._carry(marks)

    def _carry(self, marks: Sequence[tuple[bytes, int]]) -> None:
        """Note marks that only another level has on disk."""
        for name, value in marks:
            self.carried[name] = max(value, self.carried.pop(name, 0))

    @contextmanager
    def checkpointing(self, index: QueueIndex, *, everything: bool) -> Iterator[None]:
        """Enclose a checkpoint, which makes all marks of the home durable, or drops the copies of another level."""
        with self._lock:
            if index is self.home or self.carried:
                for level in list(self.unsynced):
                    taken = level.take() if everything and index is self.home else None
                    level.write_level(taken or JournalPosition(0), sync=True)
            if index is not self.home:
                self.home.write_level(Urgent(0), sync=True, with_carried=True)
            yield


def share_marks(levels: Sequence[QueueIndex]) -> None:
    """Make the indexes of a queue's levels, priority 0 first, share their marks. It can be repeated.

    Blocks, and raises like `QueueIndex.checkpoint`.
    """
    home, *others = levels
    if not others:
        return
    if not home.generation:
        _convert(levels)
    shared = home.shared or SharedMarks(home)
    shared.add([level for level in levels if level.shared is not shared])


def common_marks(levels: Sequence[Mapping[bytes, int]]) -> dict[bytes, int]:
    """Merge the marks of levels that each store all. A crash can separate their writes, so the lowest value counts."""
    pinned = {name: value for marks in levels for name, value in marks.items() if name.startswith(PINNED)}
    common = [name for name in levels[0] if all(name in marks for marks in levels)]
    return {name: min(marks[name] for marks in levels) for name in common} | pinned


def _convert(levels: Sequence[QueueIndex]) -> None:
    """Convert a queue that is new, or that an earlier release has stored with every mark in every level."""
    if (merged := common_marks([level.marks() for level in levels])) != levels[0].marks():
        levels[0].replace_marks(merged)
    levels[0].begin_generations()
