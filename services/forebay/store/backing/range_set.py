"""A set of sequence numbers that takes 16 bytes for each range of consecutive ones."""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator


class RangeSet:
    """Ranges that touch are joined."""

    __slots__ = ("_bounds",)

    def __init__(self) -> None:
        self._bounds = array("Q")
        """The start and the end of each range in turn, ascending."""

    def __bool__(self) -> bool:
        return bool(self._bounds)

    def toggle(self, seqs: range) -> None:
        """Add a range that is wholly absent, or remove one that is wholly present."""
        for bound in (seqs.start, seqs.stop):
            at = bisect_left(self._bounds, bound)
            if at < len(self._bounds) and self._bounds[at] == bound:
                del self._bounds[at]
            else:
                self._bounds.insert(at, bound)

    def within(self, seqs: range) -> Iterator[range]:
        """Yield the parts of a range that are present, ascending."""
        bounds = self._bounds
        for at in range(bisect_right(bounds, seqs.start) // 2 * 2, len(bounds), 2):
            if not (part := range(max(bounds[at], seqs.start), min(bounds[at + 1], seqs.stop))):
                return
            yield part
