"""Tracks the ranges of samples that a receiver has buffered but not delivered yet.

The receiver lists these ranges in its selective acknowledgements, so that the sender does not retransmit them.
"""

from bisect import bisect_right

from forebay.protocols.conduit.wire.messages import MAX_HELD_RANGES


class HeldRanges:
    """The samples that a receiver has buffered, as disjoint ranges of offsets from the next sample to deliver."""

    __slots__ = ("_firsts", "_origin", "_stops")

    def __init__(self) -> None:
        self._origin = 0
        self._firsts: list[int] = []
        self._stops: list[int] = []

    def add(self, offset: int) -> None:
        """Record a newly buffered sample.

        `offset` is its distance from the next sample to deliver, and must not have been added before.
        """
        firsts, stops, number = self._firsts, self._stops, self._origin + offset
        at = bisect_right(firsts, number)
        if not at or stops[at - 1] != number:
            firsts.insert(at, number)
            stops.insert(at, number)
            at += 1
        stops[at - 1] += 1
        if at < len(firsts) and firsts[at] == number + 1:
            del firsts[at], stops[at - 1]

    def advance(self, count: int) -> None:
        """Record that the next `count` samples were delivered.

        Offsets count from the next sample to deliver, so the offsets of all buffered samples decrease by `count`.
        """
        self._origin += count
        done = bisect_right(self._stops, self._origin)
        del self._firsts[:done], self._stops[:done]

    def listed(self) -> tuple[tuple[int, int], ...]:
        """Return the ranges of buffered samples to list in a selective acknowledgement.

        If there are more than `MAX_HELD_RANGES`, the middle ones are left out. The ranges at both ends matter most:
        retransmissions change the first ones, and new samples change the last ones.
        """
        ranges, origin, half = list(zip(self._firsts, self._stops, strict=True)), self._origin, MAX_HELD_RANGES // 2
        del ranges[half:-half]
        return tuple((max(first - origin, 0), stop - origin) for first, stop in ranges)
