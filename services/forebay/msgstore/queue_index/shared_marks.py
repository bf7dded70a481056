"""Lets all priority levels of a queue share one set of named counters (marks).

Each priority level has its own index. The counters belong to the index of level 0, called the home. A commit costs
nothing for the levels that it does not change.

A counter, such as a publisher's sequence number, must never be durable without the messages that it counts. So all
other levels with new messages are synced before the counter is written. To avoid an extra sync of the home, the last of
these levels appends copies of the counters to its own journal, after its messages.

Each copy is labeled with a generation number. When the home has written the counters itself, it increases that number,
which makes the copies obsolete. Indexes that use the shared write-ahead log need no copies, because one log record
covers all levels.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from threading import RLock

from forebay.msgstore.queue_index.index import QueueIndex
from forebay.msgstore.queue_index.journal import JournalPosition, Removals, Urgent
from forebay.msgstore.queue_index.marks import PINNED
from forebay.msgstore.queue_index.records import MarkCopy

MAX_CARRIED = 1024
"""Maximum number of a queue's named counters that priority level 0 may leave to other levels to store.

Other levels write copies of the counters to their own journals, which saves a sync of level 0. Beyond this limit, level
0 writes the counters itself.
"""


class SharedMarks:
    """Keeps one set of named counters (marks) for all priority levels of a queue.

    Each level has its own index. This class orders their writes, so that a counter never becomes durable before the
    messages that it counts. Create it with `share_marks`.
    """

    def __init__(self, home: QueueIndex) -> None:
        self.home = home
        self.carried: dict[bytes, int] = {}
        """The queue's named counters that level 0 has not written yet, in the order in which they were set.

        They are on disk only as copies in the journals of higher priority levels.
        """
        self.unsynced: dict[QueueIndex, None] = {}
        """The indexes of the priority levels above 0 that may have messages not yet synced to disk.

        Each index adds and removes itself while it holds its own lock.
        """
        self._lock = RLock()
        """Serializes the writes of the queue's priority levels, so that they reach the disk in the required order."""

    def add(self, levels: Sequence[QueueIndex]) -> None:
        """Make the indexes in `levels` share the queue's named counters.

        Level 0 must come first, unless it was added earlier. Counter values that were saved in the journals of the
        other levels are restored.
        """
        with self._lock:
            copies = sorted(copy for level in levels for copy in level.join(self))
            marks = [(name, value) for generation, name, value in copies if generation >= self.home.generation]
            self.home.recover_marks(marks)
            self._carry(marks)

    def take(self) -> None:
        """Select, for the next commit, the unwritten changes of the queue's priority levels above 0.

        The queue's named counters, such as a publisher's sequence number, may already reflect messages in those levels.
        Those messages must therefore be written together with the counters.
        """
        for level in list(self.unsynced):
            level.take()

    def write(self, index: QueueIndex, taken: JournalPosition, *, sync: bool) -> None:
        """Write the changes of `index`, one priority level of the queue, up to the journal position `taken`.

        The updates of the queue's named counters that were selected for this commit are written first. That step is
        skipped if `taken` is 0, or limits the write to acknowledgements and deliveries (`Removals`).
        """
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
        """Remember that these named counters are on disk only as copies in a higher priority level's journal.

        Level 0, which owns the counters, has yet to write them.
        """
        for name, value in marks:
            self.carried[name] = max(value, self.carried.pop(name, 0))

    @contextmanager
    def checkpointing(self, index: QueueIndex, *, everything: bool) -> Iterator[None]:
        """Prepare a queue's other priority levels for a checkpoint of `index`, which the `with` block runs.

        A checkpoint of level 0 makes the queue's named counters durable, so the other levels are synced first. A
        checkpoint of another level discards its copies of those counters, so level 0 writes the counters first.
        """
        with self._lock:
            if index is self.home or self.carried:
                for level in list(self.unsynced):
                    taken = level.take() if everything and index is self.home else None
                    level.write_level(taken or JournalPosition(0), sync=True)
            if index is not self.home:
                self.home.write_level(Urgent(0), sync=True, with_carried=True)
            yield


def share_marks(levels: Sequence[QueueIndex]) -> None:
    """Make the indexes of a queue's priority levels, 0 first, share their named counters (marks).

    Calling it again is safe.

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
    """Merge the named counters of a queue whose priority levels each store their own copy of all counters.

    The copies can differ after a crash between the writes of two levels. The lowest value is therefore used, and a
    counter that some level lacks is dropped. A `PINNED` counter instead gets its value from the last level that has it.
    """
    pinned = {name: value for marks in levels for name, value in marks.items() if name.startswith(PINNED)}
    common = [name for name in levels[0] if all(name in marks for marks in levels)]
    return {name: min(marks[name] for marks in levels) for name in common} | pinned


def _convert(levels: Sequence[QueueIndex]) -> None:
    """Switch a queue to storing its named counters only in the index of priority level 0.

    This is done for a new queue. It is also done for a queue from an earlier release, which stored every counter in
    every level.
    """
    if (merged := common_marks([level.marks() for level in levels])) != levels[0].marks():
        levels[0].replace_marks(merged)
    levels[0].begin_generations()
