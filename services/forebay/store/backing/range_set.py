"""A set of sequence numbers that takes 16 bytes for each range of consecutive ones."""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator


class RangeSet:
    """A compact set of sequence numbers, stored as ranges. Adjacent ranges are merged."""

    __slots__ = ("_bounds",)

    def __init__(self) -> None:
        self._bounds = array("Q")
        """The start and stop of each range of sequence numbers, as one flat ascending array."""

    def __bool__(self) -> bool:
        return bool(self._bounds)

    def toggle(self, seqs: range) -> None:
        """Add a range of sequence numbers if it is absent from the set, or remove it if it is present.

        The range must be wholly absent or wholly present.
        """
        for bound in (seqs.start, seqs.stop):
            at = bisect_left(self._bounds, bound)
            if at < len(self._bounds) and self._bounds[at] == bound:
                del self._bounds[at]
            else:
                self._bounds.insert(at, bound)

    def within(self, seqs: range) -> Iterator[range]:
        """Yield the subranges of `seqs` that are in this set, in ascending order."""
        bounds = self._bounds
        for at in range(bisect_right(bounds, seqs.start) // 2 * 2, len(bounds), 2):
            if not (part := range(max(bounds[at], seqs.start), min(bounds[at + 1], seqs.stop))):
                return
            yield part
