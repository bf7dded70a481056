"""Tracks the reliable samples that no subscription took, from the node that discards them back to their publisher."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from operator import itemgetter
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Set

MAX_RANGES = 8192
"""More than a window of the multicast group can have, in which every second sample may be for others."""
LOCAL = -1
"""Stands for the publisher's own node among the slot indexes of peers."""

Range = tuple[int, int]
"""The first number and the one after the last."""

_FIRST, _STOP = itemgetter(0), itemgetter(1)


class Discard(NamedTuple):
    """Reliable samples that were accepted for a subscriber, which left or overflowed before it took them."""

    publisher: int | None
    """The publisher's number; None if it has been removed, or belongs to a peer that cannot be notified."""
    uri: str
    samples: int


class Attempt(list[bytes]):
    """Samples that their publisher repeats from the first unmatched one.

    Once there is one, the unsent samples become unmatched too, so that a new subscriber does not get them early.
    """


class RangeSet:
    """Ascending, separate ranges of discarded samples.

    Beyond `MAX_RANGES`, the oldest two become one. That may cause a duplicate, but never hides a discard.
    """

    __slots__ = ("ranges",)

    def __init__(self) -> None:
        self.ranges: list[Range] = []

    def add(self, first: int, stop: int) -> None:
        """Add a range, and join it with those that it touches."""
        ranges = self.ranges
        low = bisect_left(ranges, first, key=_STOP)
        high = bisect_right(ranges, stop, key=_FIRST)
        if low < high:
            first = min(first, ranges[low][0])
            stop = max(stop, ranges[high - 1][1])
        ranges[low:high] = [(first, stop)]
        if len(ranges) > MAX_RANGES:
            ranges[:2] = [(ranges[0][0], ranges[1][1])]

    def within(self, first: int, stop: int) -> list[Range]:
        """Return the parts of the ranges that lie within one."""
        low = bisect_right(self.ranges, first, key=_STOP)
        high = bisect_left(self.ranges, stop, key=_FIRST)
        return [(max(first, start), min(stop, end)) for start, end in self.ranges[low:high]]

    def forget_before(self, number: int) -> None:
        """Remove everything before a number."""
        ranges = self.ranges
        del ranges[: bisect_right(ranges, number, key=_STOP)]
        if ranges and ranges[0][0] < number:
            ranges[0] = number, ranges[0][1]


class DiscardTally:
    """Decides the outcome of the samples that all of their destinations have discarded.

    They are lost if all of those were closing, and otherwise unmatched.
    """

    __slots__ = ("_destinations", "_discarded", "_given_up", "_on_unmatched")

    def __init__(self, destinations: int, on_unmatched: Callable[[int, int], None] = lambda *_: None) -> None:
        """`destinations` is the number of nodes that get each sample. `on_unmatched` gets a range of positions."""
        self._destinations = destinations
        self._on_unmatched = on_unmatched
        self._discarded: dict[int, RangeSet] = {}
        self._given_up: dict[int, RangeSet] = {}

    def add(self, destination: int, first: int, stop: int) -> None:
        """Record that a peer, or `LOCAL`, has discarded the publisher's samples in a range of positions."""
        for each in self._record(self._discarded, destination, first, stop):
            self._on_unmatched(*each)

    def give_up(self, peer: int, first: int, stop: int) -> int:
        """Like `add`, for a closing peer. Return how many of the samples are now lost."""
        lost = self._record(self._given_up, peer, first, stop)
        for start, end in [*lost, (stop, stop)]:
            if first < start:
                self.add(peer, first, start)
            first = end
        return sum(end - start for start, end in lost)

    def first_untaken(self, first: int, stop: int, silent: Set[int]) -> int | None:
        """Return the first position in a range that all destinations but the `silent` ones have discarded."""
        reports = [each for destination, each in self._discarded.items() if destination not in silent]
        if len(reports) + len(silent) < self._destinations:
            return None
        common = _common(reports, first, stop)
        return common[0][0] if common else None

    def _record(self, reports: dict[int, RangeSet], destination: int, first: int, stop: int) -> list[Range]:
        """Add a range to the reports of a destination, and return the parts that all destinations have reported."""
        reports.setdefault(destination, RangeSet()).add(first, stop)
        if len(reports) < self._destinations:
            return []
        return _common(reports.values(), first, stop)


def _common(reports: Iterable[RangeSet], first: int, stop: int) -> list[Range]:
    """Return the parts of a range that are in all reports."""
    common = [(first, stop)]
    for reported in reports:
        common = [part for each in common for part in reported.within(*each)]
    return common
