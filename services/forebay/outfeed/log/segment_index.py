"""A sparse in-memory index of record offsets in one feed log segment."""

from array import array
from bisect import bisect_right
from collections.abc import Sequence

INDEX_STEP = 256
"""Number of feed log records per index entry. The index stores the file offset of only every Nth record."""


class SegmentIndex:
    """A sparse index that locates records in one segment file of the feed log.

    For one in every `INDEX_STEP` records, it stores the record's number and its byte offset.
    """

    def __init__(self) -> None:
        self.size = 0
        """File size in bytes."""
        self._count = 0
        self._slots = array("H")
        self._offsets = array("I")

    def add(self, slots: Sequence[int], starts: Sequence[int], base: int, size: int) -> None:
        """Update the index for records that were appended to the segment file.

        `slots` has the records' indexes within the segment. `starts` has their byte offsets, counted from the file
        offset `base`. `size` is the new file size.
        """
        for position in range(-self._count % INDEX_STEP, len(slots), INDEX_STEP):
            self._slots.append(slots[position])
            self._offsets.append(base + starts[position])
        self._count += len(slots)
        self.size = size

    def span(self, first: int, last: int) -> tuple[int, int]:
        """Return a byte range of the file that contains the records with the indexes from `first` to `last`."""
        block = bisect_right(self._slots, first) - 1
        following = bisect_right(self._slots, last)
        end = self._offsets[following] if following < len(self._slots) else self.size
        return self._offsets[max(block, 0)] if self._slots else self.size, end
