"""Tracks the gaps in each publisher's sequence numbers, and stores them in the queue's index.

A gap is a range of numbers that the queue has not received, below the highest number that it has.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping
from operator import attrgetter
from struct import Struct
from typing import NamedTuple

from forebay.msgstore.queue_index.marks import PINNED, REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP

MAX_GAPS = 10_000
"""Maximum number of gaps (ranges of missing sequence numbers) in a queue, not counting one per publisher.

Above this limit, old gaps are merged, so that the numbers between them count as missing too. That can let a duplicate
through, but cannot drop a new message.
"""

_KEY = Struct(">cQQ")
"""Struct for the name of the counter that stores a range of missing sequence numbers in the queue's index.

It has the prefix `PINNED`, and the range's start and stop. The publisher's name is appended to it.
"""
_START, _STOP = attrgetter("start"), attrgetter("stop")


class _Gap(NamedTuple):
    """A range of a publisher's missing sequence numbers, which is followed by a range of stored ones."""

    start: int
    stop: int
    turn: int
    """How recently the range of received sequence numbers after this gap was used; higher is more recent.

    The stamp rises when that range grows. The ranges with the lowest stamps are forgotten first. The stamp is stored as
    the value of the gap's counter in the queue's index, where release 0.5.0 always wrote 1.
    """


class SequenceGaps:
    """The ranges of sequence numbers (gaps) that a queue has not received from each publisher.

    A new gap is written to the queue's index before the message that skips those numbers. The removal of a gap is
    written after the message that fills it. Wherever a crash interrupts the writes, a missing message is therefore
    never mistaken for a stored one.
    """

    def __init__(self, mark: Callable[[bytes, int], None]) -> None:
        self._mark = mark
        self._gaps: dict[bytes, list[_Gap]] = {}
        self._count = 0
        self._fragmented: dict[bytes, None] = {}
        """The publishers that have more than one gap in their sequence numbers, least recently changed first."""
        self._removals: dict[bytes, int] = {}
        """The stored counters of gaps that no longer exist, which have yet to be deleted from the queue's index.

        It maps each counter's name to its stored value.
        """
        self._turn = 1

    def __len__(self) -> int:
        return self._count

    def restore(self, marks: Mapping[bytes, int], highest: Mapping[bytes, int]) -> None:
        """Load the ranges of missing sequence numbers (gaps) from the counters in the queue's index.

        A crash may have left overlapping gaps, which are merged. A gap beyond its publisher's `highest` number is
        discarded, because the message that followed it was never written.
        """
        for key in sorted(key for key, value in marks.items() if key.startswith(PINNED) and value != REMOVED):
            if key.startswith(NOT_A_GAP):
                continue
            _, start, stop = _KEY.unpack_from(key)
            name = key[_KEY.size :]
            self._removals[key] = marks[key]
            self._turn = max(self._turn, marks[key])
            if stop <= highest.get(name, -1):
                self._add(name, _Gap(start, stop, marks[key]))

    def contains(self, name: bytes, number: int) -> bool:
        """Return whether this sequence number of the publisher `name` is recorded as missing from the queue."""
        gaps = self._gaps.get(name, [])
        at = bisect_right(gaps, number, key=_STOP)
        return at < len(gaps) and gaps[at].start <= number

    def add(self, name: bytes, numbers: range) -> None:
        """Record that a range of the publisher's sequence numbers is missing from the queue."""
        self._add(name, _Gap(numbers.start, numbers.stop, self._turn))

    def _add(self, name: bytes, gap: _Gap) -> None:
        where, found = self._overlapping(name, range(gap.start, gap.stop))
        found.append(gap)
        stop, turn = max((g.stop, g.turn) for g in found)
        self._replace(name, where, [_Gap(min(map(_START, found)), stop, turn)])
        self._trim()

    def fill(self, name: bytes, numbers: range) -> None:
        """Record that a range of the publisher's sequence numbers has arrived, and so is no longer missing."""
        where, found = self._overlapping(name, numbers)
        if found:
            rest = _Gap(found[0].start, numbers.start, self._turn), found[-1]._replace(start=numbers.stop)
            self._replace(name, where, [gap for gap in rest if gap.start < gap.stop])
            self._trim()

    def next_turn(self) -> None:
        """Increment the recency stamp that is given to ranges of received sequence numbers when they grow.

        Ranges that grow from now on are then forgotten later than all the others.
        """
        self._turn += 1

    def renew(self, name: bytes, numbers: Iterable[int]) -> None:
        """Mark the ranges of received sequence numbers that contain `numbers` as recently used.

        They are then the last of this publisher's ranges to be forgotten.
        """
        gaps = self._gaps.get(name, [])
        for number in numbers:
            at = bisect_right(gaps, number, key=_STOP) - 1
            if at >= 0 and gaps[at].turn != self._turn:
                gaps[at] = gaps[at]._replace(turn=self._turn)
                self._mark(_key(name, gaps[at]), self._turn)

    def keep_latest(self, name: bytes, keep: int) -> None:
        """Limit a publisher to about `keep` ranges of received sequence numbers, by forgetting the least recent.

        This keeps one publisher from using up the queue's limit, which would displace the ranges of other publishers.
        """
        count = len(self._gaps.get(name, []))
        if count > keep + keep // 4:
            self._forget_runs(name, count - keep - 1)

    def _forget_runs(self, name: bytes, count: int) -> None:
        """Save memory by forgetting the `count` oldest ranges of sequence numbers received from a publisher.

        The gaps on both sides of each range are merged, so its numbers count as missing. The highest range is kept,
        because no gap follows it.
        """
        gaps = self._gaps[name]
        oldest = set(sorted(range(len(gaps) - 1), key=lambda at: gaps[at].turn)[:count])
        merged: list[_Gap] = []
        for at, gap in enumerate(gaps):
            merged.append(gap._replace(start=merged.pop().start) if at - 1 in oldest else gap)
        self._replace(name, slice(None), merged)

    def forget(self, name: bytes) -> None:
        """Remove all gaps of a publisher."""
        self._replace(name, slice(None), [])

    def take_removals(self) -> dict[bytes, int]:
        """Return and clear the pending deletions of stored gaps, as updates of the counters in the queue's index.

        A gap is a range of a publisher's sequence numbers that the queue has not received.
        """
        removals, self._removals = self._removals, {}
        return dict.fromkeys(removals, REMOVED)

    def _overlapping(self, name: bytes, numbers: range) -> tuple[slice, list[_Gap]]:
        gaps = self._gaps.get(name, [])
        where = slice(bisect_right(gaps, numbers.start, key=_STOP), bisect_left(gaps, numbers.stop, key=_START))
        return where, gaps[where]

    def _replace(self, name: bytes, where: slice, new: list[_Gap]) -> None:
        gaps = self._gaps.pop(name, [])
        self._removals.update((_key(name, gap), gap.turn) for gap in gaps[where])
        for gap in new:
            key = _key(name, gap)
            if self._removals.pop(key, None) != gap.turn:
                self._mark(key, gap.turn)
        self._count += len(new) - len(gaps[where])
        gaps[where] = new
        self._fragmented.pop(name, None)
        if gaps:
            self._gaps[name] = gaps
        if len(gaps) > 1:
            self._fragmented[name] = None

    def _trim(self) -> None:
        if self._count - len(self._gaps) > MAX_GAPS:
            # A publisher with few gaps must not pay for one that keeps adding them.
            half_average = MAX_GAPS // (2 * len(self._fragmented))
            name = next(name for name in self._fragmented if len(self._gaps[name]) > half_average)
            self._forget_runs(name, len(self._gaps[name]) // 2)


def _key(name: bytes, gap: _Gap) -> bytes:
    return _KEY.pack(PINNED, gap.start, gap.stop) + name
