"""Tracks which queue entries have been removed from a compressed Redis stream.

The compressed data is never rewritten. Instead, the stream's metadata lists the ordinal numbers (positions) of the
removed entries.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import chain


@dataclass(frozen=True, slots=True)
class RemovedPositions:
    """The set of entries that were removed from a compressed Redis stream.

    Each entry is identified by its position in the stream, counted from 1. As text, the set is a list of inclusive
    ranges, such as `1-500 502-502`.
    """

    ranges: tuple[tuple[int, int], ...] = ()
    """The removed entries as ascending (first, last) ranges of their positions in the Redis stream."""

    @classmethod
    def parse(cls, text: str) -> RemovedPositions:
        """Parse a list of inclusive ranges, such as `1-500 502-502`. Raises `ValueError`."""
        pairs = (part.split("-") for part in text.split())
        return cls(tuple((int(first), int(last)) for first, last in pairs))

    def __str__(self) -> str:
        return " ".join(f"{first}-{last}" for first, last in self.ranges)

    def plus(self, positions: Iterable[int], passed: int = 0) -> RemovedPositions:
        """Return a copy of this set in which more entries of the stream count as removed.

        They are the entries at `positions`, and the first `passed` entries of the stream.
        """
        added = [(position, position) for position in positions]
        if passed:
            added.append((1, passed))
        merged: list[tuple[int, int]] = []
        for first, last in sorted(chain(self.ranges, added)):
            if merged and first <= merged[-1][1] + 1:
                merged[-1] = (merged[-1][0], max(last, merged[-1][1]))
            else:
                merged.append((first, last))
        return RemovedPositions(tuple(merged))

    def remaining[T](self, items: Sequence[T], first_position: int, after: int = 0) -> list[T]:
        """Filter consecutive entries of a compressed Redis stream, leaving out those that were removed.

        `first_position` is the position of `items[0]` in the stream. Entries at positions up to `after` are also left
        out.
        """
        kept: list[T] = []
        start = max(0, after + 1 - first_position)
        for first, last in self.ranges:
            if first - first_position >= len(items):
                break
            if last - first_position >= start:
                kept += items[start : max(start, first - first_position)]
                start = last + 1 - first_position
        kept += items[start:]
        return kept
