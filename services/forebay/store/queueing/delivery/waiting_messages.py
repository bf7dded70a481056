"""The bookkeeping for messages that wait for an earlier one with their ordering key. No I/O."""

from array import array
from bisect import bisect_left, insort
from collections.abc import Iterator, Sequence
from itertools import compress, repeat

MESSAGE_BYTES = 100
"""Estimated bytes of memory for tracking one message that waits for its ordering key.

It allows for table entries that are removed but not yet freed, and for the bookkeeping in the queue's storage.
"""
NEVER = (1 << 64) - 1
MIN_COMPACTED = 64


class KeyLine:
    """The state of one ordering key: how many messages block it, and which messages wait for it.

    It covers only the messages that the queue has examined so far, and that are still in the queue.
    """

    __slots__ = ("holders", "key", "since", "waiting")

    def __init__(self, key: str, since: float) -> None:
        self.key = key
        self.holders = 0
        """Number of messages that currently block this ordering key.

        It exceeds 1 only for messages that were taken from the queue before its ordering key was set or changed.
        """
        self.since = since
        """The monotonic time since which the current message has blocked later ones with this ordering key."""
        self.waiting = array("q")
        """The numbers of the messages that wait for this ordering key, ascending."""


class WaitingMessages:
    """A table of the messages that wait for an earlier message with the same ordering key.

    It is sorted by message number. Removing a message only marks its entry as deleted, so that no other entries have to
    move. The table is compacted once half of its entries are deleted.
    """

    def __init__(self) -> None:
        self._numbers = array("q")
        self._sizes = array("Q")
        self._expiries = array("Q")
        self._lines: list[KeyLine | None] = []
        self._start = 0
        """The table index at which a search for the oldest waiting message starts. All earlier entries are deleted."""
        self.count = 0
        self.size_bytes = 0
        self.soonest = 0
        """The earliest time at which one of the waiting messages may expire, in Unix milliseconds.

        The real expiry can be later. 0 means that none expires.
        """

    def extend(
        self, first: int, sizes: Sequence[int], expiries: Sequence[int] | None, lines: Sequence[KeyLine]
    ) -> None:
        """Add consecutive messages to the table and to the waiting lists of their keys. An expiry of 0 means never."""
        if self._numbers and first <= self._numbers[-1]:
            for at, line in enumerate(lines):
                self._insert(first + at, sizes[at], expiries[at] if expiries else 0, line)
        else:
            self._numbers.extend(range(first, first + len(lines)))
            self._sizes.extend(iter(sizes))
            self._expiries.extend([expiry or NEVER for expiry in expiries] if expiries else repeat(NEVER, len(lines)))
            self._lines += lines
            for number, line in enumerate(lines, first):
                line.waiting.append(number)
        self.count += len(lines)
        self.size_bytes += sum(sizes)
        self.soonest = min(filter(None, (self.soonest, *(expiries or ()))), default=0)

    def _insert(self, number: int, size: int, expiry: int, line: KeyLine) -> None:
        at = bisect_left(self._numbers, number)
        self._numbers.insert(at, number)
        self._sizes.insert(at, size)
        self._expiries.insert(at, expiry or NEVER)
        self._lines.insert(at, line)
        self._start = min(self._start, at)
        insort(line.waiting, number)

    def __contains__(self, number: int) -> bool:
        at = bisect_left(self._numbers, number)
        return at < len(self._numbers) and self._numbers[at] == number and self._lines[at] is not None

    def size_of(self, number: int) -> int:
        """Return the size in bytes of a message that waits for its ordering key, given its message number."""
        return self._sizes[bisect_left(self._numbers, number)]

    def line_of(self, number: int) -> KeyLine:
        """Return the waiting list of a message's ordering key."""
        line = self._lines[bisect_left(self._numbers, number)]
        assert line is not None  # noqa: S101 - `_insert` puts it before a removed entry with the same number
        return line

    def remove(self, number: int) -> KeyLine:
        """Remove a message from the table and from the waiting list of its ordering key, and return that list."""
        at = bisect_left(self._numbers, number)
        line = self._lines[at]
        assert line is not None  # noqa: S101 - `_insert` puts it before a removed entry with the same number
        del line.waiting[bisect_left(line.waiting, number)]
        self._lines[at] = None
        self._expiries[at] = NEVER
        self.count -= 1
        self.size_bytes -= self._sizes[at]
        if not self.count:
            self.soonest = 0
        if len(self._lines) > 2 * self.count + MIN_COMPACTED:
            self._compact()
        return line

    def _compact(self) -> None:
        self._numbers = array("q", compress(self._numbers, self._lines))
        self._sizes = array("Q", compress(self._sizes, self._lines))
        self._expiries = array("Q", compress(self._expiries, self._lines))
        self._lines = list(filter(None, self._lines))
        self._start = 0

    def oldest(self) -> Iterator[int]:
        """Yield the message numbers of all messages that wait for their ordering key, lowest first.

        The table must not change during the iteration.
        """
        while self._start < len(self._lines) and not self._lines[self._start]:
            self._start += 1
        return (self._numbers[at] for at in range(self._start, len(self._lines)) if self._lines[at])

    def newest(self) -> Iterator[int]:
        """Yield the message numbers of all messages that wait for their ordering key, highest first.

        The table must not change during the iteration.
        """
        return compress(reversed(self._numbers), reversed(self._lines))

    def expired(self, now_ms: int) -> Iterator[int]:
        """Yield the numbers of the messages that have expired while waiting for their ordering key, ascending.

        Do not add or remove messages during the iteration.
        """
        return compress(self._numbers, map(now_ms.__ge__, self._expiries))

    def refresh_soonest(self) -> None:
        """Recompute `soonest`, the earliest expiry among the messages that wait for their ordering key."""
        soonest = min(self._expiries, default=NEVER)
        self.soonest = 0 if soonest == NEVER else soonest
