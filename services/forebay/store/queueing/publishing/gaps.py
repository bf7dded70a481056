"""Tracks the sequence numbers that a queue is missing below each publisher's highest, as marks in its index."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping
from operator import attrgetter
from struct import Struct

from forebay.msgstore.queue_index.marks import PINNED, REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP

MAX_GAPS = 10_000
"""Gaps of a queue, not counting each publisher's first. Beyond it old gaps merge, which can only admit duplicates."""

_KEY = Struct(">cQQ")
"""A mark's name: `PINNED`, start and stop, followed by the publisher's name."""
_START, _STOP = attrgetter("start"), attrgetter("stop")


class SequenceGaps:
    """Sorted, disjoint ranges by publisher.

    A new gap is marked at once, ahead of the message that opens it. A removal is marked after the message that fills
    it. So wherever a crash cuts the journal, no missing number looks like a stored one.
    """

    def __init__(self, mark: Callable[[bytes, int], None]) -> None:
        self._mark = mark
        self._gaps: dict[bytes, list[range]] = {}
        self._count = 0
        self._fragmented: dict[bytes, None] = {}
        """Publishers with several gaps, least recently changed first."""
        self._removals: dict[bytes, int] = {}

    def __len__(self) -> int:
        return self._count

    def restore(self, marks: Mapping[bytes, int], highest: Mapping[bytes, int]) -> None:
        """Load the stored gaps. A crash may have left some that overlap, or whose message was never written."""
        for key in sorted(key for key, value in marks.items() if key.startswith(PINNED) and value != REMOVED):
            if key.startswith(NOT_A_GAP):
                continue
            _, start, stop = _KEY.unpack_from(key)
            name = key[_KEY.size :]
            self._removals[key] = REMOVED
            if stop <= highest.get(name, -1):
                self.add(name, range(start, stop))

    def contains(self, name: bytes, number: int) -> bool:
        """Return whether the number is in a gap."""
        gaps = self._gaps.get(name, [])
        at = bisect_right(gaps, number, key=_STOP)
        return at < len(gaps) and number in gaps[at]

    def add(self, name: bytes, numbers: range) -> None:
        """Record that these numbers are missing."""
        where, found = self._overlapping(name, numbers)
        found.append(numbers)
        self._replace(name, where, [range(min(map(_START, found)), max(map(_STOP, found)))])
        self._trim()

    def fill(self, name: bytes, numbers: range) -> None:
        """Record that these numbers have arrived."""
        where, found = self._overlapping(name, numbers)
        if found:
            rest = range(found[0].start, numbers.start), range(numbers.stop, found[-1].stop)
            self._replace(name, where, [gap for gap in rest if gap])
            self._trim()

    def merge_older(self, name: bytes, keep: int) -> None:
        """Merge all but the highest `keep` gaps of a publisher, so that it does not displace those of others."""
        gaps = self._gaps.get(name, [])
        if len(gaps) > keep + keep // 4:
            self._replace(name, slice(len(gaps) - keep), [range(gaps[0].start, gaps[-keep - 1].stop)])

    def forget(self, name: bytes) -> None:
        """Remove all gaps of a publisher."""
        self._replace(name, slice(None), [])

    def take_removals(self) -> dict[bytes, int]:
        """Return the marks that remove filled gaps, once."""
        removals, self._removals = self._removals, {}
        return removals

    def _overlapping(self, name: bytes, numbers: range) -> tuple[slice, list[range]]:
        gaps = self._gaps.get(name, [])
        where = slice(bisect_right(gaps, numbers.start, key=_STOP), bisect_left(gaps, numbers.stop, key=_START))
        return where, gaps[where]

    def _replace(self, name: bytes, where: slice, new: list[range]) -> None:
        gaps = self._gaps.pop(name, [])
        self._removals.update((_key(name, gap), REMOVED) for gap in gaps[where])
        for key in (_key(name, gap) for gap in new):
            if self._removals.pop(key, None) is None:
                self._mark(key, 1)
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
            older = self._gaps[name][: len(self._gaps[name]) // 2 + 1]
            self._replace(name, slice(len(older)), [range(older[0].start, older[-1].stop)])


def _key(name: bytes, gap: range) -> bytes:
    return _KEY.pack(PINNED, gap.start, gap.stop) + name
