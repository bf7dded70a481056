"""Marks: named counters stored with a queue, such as the highest sequence number accepted from each publisher."""

from collections.abc import Iterable, Iterator

from forebay.msgstore.queue_index.records import encode_mark
from forebay.msgstore.record import Codec

MAX_MARKS = 10_000
"""Maximum number of named counters (marks) per queue, apart from those whose name begins with `PINNED`.

Above the limit, the least recently set counter is evicted.
"""
PINNED = b"\xff"
"""Name prefix of the queue counters (marks) that are never evicted by the `MAX_MARKS` limit.

The code that sets such a counter must limit their number and remove them. No UTF-8 name begins with this byte.
"""
REMOVED = (1 << 64) - 1
"""Setting a queue's named counter to this value deletes the counter.

This applies only to counters whose name begins with `PINNED`.
"""
FORGET = PINNED + bytes(16) + b"forget:"
"""Name prefix that requests the deletion of one of a queue's named counters.

To delete the counter `name`, set the counter `FORGET + name` to the value `REMOVED`. This applies only to
counters whose name does not begin with `PINNED`.
"""


class QueueMarks:
    """A queue's named counters (marks). A counter never decreases, unless its name begins with `PINNED`."""

    def __init__(self) -> None:
        self._values: dict[bytes, int] = {}
        self._pinned: dict[bytes, int] = {}
        self.after_last_mark: list[range] = []
        """Sequence numbers of the replayed messages that the queue's named counters may not reflect yet.

        Recovery fills this list while it replays the journal. It has the messages that follow both the last boundary
        record, which confirms that the counters are up to date, and the last increase of a counter that is not
        `PINNED`.
        """

    def set(self, name: bytes, value: int) -> None:
        """Set a named counter of the queue to `value`.

        An ordinary counter never decreases, and becomes the most recently set. A counter whose name begins with
        `PINNED` takes any value, and the value `REMOVED` deletes it.
        """
        if not name.startswith(PINNED):
            self._values[name] = max(value, self._values.pop(name, 0))
        elif value == REMOVED:
            self._pinned.pop(name, None)
            if name.startswith(FORGET):
                self._values.pop(name.removeprefix(FORGET), None)
        else:
            self._pinned[name] = value
        if len(self._values) > MAX_MARKS:
            del self._values[next(iter(self._values))]

    def update(self, marks: Iterable[tuple[bytes, int]]) -> None:
        """Set several of the queue's named counters, in the order of the given (name, value) pairs."""
        for name, value in marks:
            self.set(name, value)

    def copy(self) -> QueueMarks:
        """Return an independent copy of the queue's named counters."""
        other = QueueMarks()
        other._values, other._pinned = self._values.copy(), self._pinned.copy()
        return other

    def restore(self, name: bytes, value: int) -> None:
        """Set one of the queue's named counters to a value that recovery has read from the journal."""
        if value > self._values.get(name, -1) and not name.startswith(PINNED):
            self.after_last_mark.clear()
        self.set(name, value)

    def published(self, seq: int) -> None:
        """Note, during journal replay, that the message `seq` was published after the last counter update."""
        if self.after_last_mark and self.after_last_mark[-1].stop == seq:
            self.after_last_mark[-1] = range(self.after_last_mark[-1].start, seq + 1)
        else:
            self.after_last_mark.append(range(seq, seq + 1))

    def values(self) -> dict[bytes, int]:
        """Return all counters: those exempt from eviction first, then the others from least to most recently set."""
        return self._pinned | self._values

    def records(self, codec: Codec) -> Iterator[bytes]:
        """Encode each of the queue's named counters as a record, to be written at the start of a new journal."""
        return (encode_mark(codec, name, value) for name, value in self.values().items())
