"""A sparse array by sequence number, so that a queue with few messages needs little memory."""

from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from array import array

V = TypeVar("V", bytearray, "array[int]")


class Column(Generic[V]):
    """One integer for each sequence number, 0 by default. Only the span that has been written is allocated.

    One thread may write while others read.
    """

    __slots__ = ("_span", "_zero")

    def __init__(self, zero: V) -> None:
        """`zero` holds a single 0, and determines the type of the values."""
        self._zero: V = zero
        self._span: tuple[int, V] = 0, zero[:0]
        """The first sequence number and the values. They are replaced together, for readers on other threads."""

    def locate(self, seqs: range) -> tuple[V, int, int, int]:
        """Return the values, the sequence number of the first, and the slice bounds of a range's allocated part."""
        base, values = self._span
        start, stop = seqs.start - base, seqs.stop - base
        return values, base, max(start, 0), max(stop, 0)

    def read(self, seqs: range) -> V:
        """Return a copy of the values of a range."""
        values, base, start, stop = self.locate(seqs)
        found = values[start:stop]
        if missing := len(seqs) - len(found):
            before = min(missing, max(base - seqs.start, 0))
            return self._zero * before + found + self._zero * (missing - before)
        return found

    def clear(self, seqs: range) -> int:
        """Set the values of a range to 0, and return their sum."""
        values, _, start, stop = self.locate(seqs)
        found = values[start:stop]
        values[start:stop] = self._zero * len(found)
        return sum(found)

    def write(self, first: int, new: V) -> None:
        """Set the values of consecutive sequence numbers."""
        base, values = self._span
        if first < base or not values:
            base, values = self._span = first, self._zero * (base - first if values else 0) + values
        start = first - base
        if start > len(values):
            values += self._zero * (start - len(values))
        values[start : start + len(new)] = new
