"""Tracks reliable samples that a receiving node discarded because no subscription accepted them.

The receiving node reports such samples in its acknowledgements. The publishing node combines the reports of all
receivers to tell the publisher which samples reached nobody.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Set
from operator import itemgetter
from typing import NamedTuple

MAX_RANGES = 8192
"""Maximum number of ranges in a `RangeSet`.

The value is large enough for the worst case on a multicast channel, in which a node discards every second sample of a
full transmit window.
"""
LOCAL = -1
"""The value that stands for this node wherever destinations are given as indexes into the peer table."""

Range = tuple[int, int]
"""A half-open range: the first number and the one after the last."""

_FIRST, _STOP = itemgetter(0), itemgetter(1)


class Discard(NamedTuple):
    """A report of reliable samples that had a subscriber when they were written, but were not received.

    The subscriber unsubscribed, or its queue overflowed, before it got them.
    """

    publisher: int | None
    """The number of the local publisher that wrote the samples.

    It is None if that publisher has been removed, or if the samples came from a peer that cannot be told about
    discards.
    """
    uri: str
    samples: int


class Attempt(list[bytes]):
    """A batch of samples that its publisher will publish again if no subscriber receives them.

    The publisher repeats the batch from the first sample that reached nobody. So once one sample is discarded, the
    samples of the batch that are still unsent are dropped too. Otherwise a new subscriber could get them before the
    repeated sample.
    """


class RangeSet:
    """A sorted set of non-overlapping ranges of sample numbers, such as the numbers of discarded samples.

    If there are more than `MAX_RANGES`, the two oldest ranges are merged with the gap between them. Delivered samples
    in that gap then look discarded and may be published twice, but no discarded sample is forgotten.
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
        """Return the parts of this set's ranges that lie between `first` and `stop`."""
        low = bisect_right(self.ranges, first, key=_STOP)
        high = bisect_left(self.ranges, stop, key=_FIRST)
        return [(max(first, start), min(stop, end)) for start, end in self.ranges[low:high]]

    def overlap(self, others: Iterable[Range]) -> list[Range]:
        """Return the intersection of this set's ranges with the ranges in `others`."""
        return [part for other in others for part in self.within(*other)]

    def forget_before(self, number: int) -> None:
        """Remove all integers below `number` from the set."""
        ranges = self.ranges
        del ranges[: bisect_right(ranges, number, key=_STOP)]
        if ranges and ranges[0][0] < number:
            ranges[0] = number, ranges[0][1]


class DiscardTally:
    """Combines the reports in which receiving nodes say which samples of a publisher they have discarded.

    - If every receiver has discarded a sample because it was shutting down, the sample counts as lost.
    - If every receiver has discarded it, but not all for that reason, it counts as having no subscriber.
    - If every receiver with a durable subscription has discarded it, it is reported as not stored.
    """

    __slots__ = ("_destinations", "_discarded", "_durable", "_given_up", "_on_unmatched", "_on_unstored")

    def __init__(
        self,
        destinations: int,
        on_unmatched: Callable[[int, int], None] = lambda *_: None,
        durable: Set[int] = frozenset(),
        on_unstored: Callable[[int, int], None] = lambda *_: None,
    ) -> None:
        """Create a tracker of which receiving nodes have discarded which of a publisher's samples.

        `destinations` is the number of receiving nodes. `durable` has the peer indexes of the ones with a durable
        subscription.

        Both callbacks get a range of sample indexes. `on_unmatched` is called when every node has discarded the range.
        `on_unstored` is called when every node in `durable` has.
        """
        self._destinations = destinations
        self._on_unmatched = on_unmatched
        self._durable = durable
        self._on_unstored = on_unstored
        self._discarded: dict[int, RangeSet] = {}
        self._given_up: dict[int, RangeSet] = {}

    def add(self, destination: int, first: int, stop: int) -> None:
        """Record that a peer, or this node (`LOCAL`), has discarded a range of the publisher's samples."""
        for positions in self._record(self._discarded, destination, first, stop):
            self._on_unmatched(*positions)
        if destination in self._durable:
            for positions in self.unstored(first, stop):
                self._on_unstored(*positions)

    def give_up(self, peer: int, first: int, stop: int) -> int:
        """Record that a peer is shutting down without passing some received samples to its subscribers.

        The samples are those from the index `first` up to `stop`. Return how many of them every receiving node has now
        abandoned in this way.
        """
        lost = self._record(self._given_up, peer, first, stop)
        for start, end in [*lost, (stop, stop)]:
            if first < start:
                self.add(peer, first, start)
            first = end
        return sum(end - start for start, end in lost)

    def untaken(self, first: int, stop: int, silent: Set[int]) -> list[Range]:
        """Return the ranges of sample indexes between `first` and `stop` that all receiving nodes discarded.

        `silent` has the peer indexes of nodes to leave out of this check.
        """
        reports = [ranges for destination, ranges in self._discarded.items() if destination not in silent]
        return _common(reports, first, stop) if len(reports) + len(silent) >= self._destinations else []

    def unstored(self, first: int, stop: int, silent: Set[int] = frozenset()) -> list[Range]:
        """Return the ranges of samples that every node with a durable subscription has discarded.

        The result is limited to the sample indexes from `first` up to `stop`. `silent` has the indexes of nodes to
        leave out, because they cannot answer.
        """
        reports = [self._discarded.get(destination, RangeSet()) for destination in self._durable - silent]
        return _common(reports, first, stop)

    def _record(self, reports: dict[int, RangeSet], destination: int, first: int, stop: int) -> list[Range]:
        """Add a range of samples to the ranges that one receiver has reported in `reports`.

        Return the parts of that range which every receiver has now reported.
        """
        reports.setdefault(destination, RangeSet()).add(first, stop)
        if len(reports) < self._destinations:
            return []
        return _common(reports.values(), first, stop)


def _common(reports: Iterable[RangeSet], first: int, stop: int) -> list[Range]:
    """Return the intersection of all the range sets in `reports`, limited to `first` up to `stop`."""
    common = [(first, stop)]
    for reported in reports:
        common = reported.overlap(common)
    return common
