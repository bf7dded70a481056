"""A sparse array by sequence number, so that a queue with few messages needs little memory."""

import sys
import zlib
from array import array
from contextlib import suppress
from functools import lru_cache
from itertools import accumulate, chain
from operator import sub
from typing import Any, Generic, NamedTuple, TypeVar

V = TypeVar("V", bytearray, "array[int]")

_PLANES = range(8) if sys.byteorder == "little" else range(7, -1, -1)
"""The position of each byte in a 64-bit integer, the least significant first."""


class PackedColumn(NamedTuple):
    """A column in the form in which `summary` stores it."""

    first: int = 0
    data: bytes = b""
    """Empty if no value has been written."""


class _Packed(NamedTuple):
    """Compressed values. Those of an array are stored as differences, because offsets and times rise steadily."""

    typecode: str
    """Empty for a bytearray."""
    data: bytes


def _pack(values: "bytearray | array[int]") -> _Packed:
    if isinstance(values, bytearray):
        return _Packed("", zlib.compress(values, 1))
    differences = array("q", map(sub, values, chain((0,), values)))
    # Byte by byte position, because the high bytes are all alike.
    data = differences.tobytes()
    return _Packed(values.typecode, zlib.compress(b"".join(data[at::8] for at in _PLANES), 1))


@lru_cache(maxsize=8)
def _unpack(packed: _Packed) -> Any:
    """Return values that must not be changed."""
    planes = zlib.decompress(packed.data)
    if not packed.typecode:
        return bytearray(planes)
    data, count = bytearray(len(planes)), len(planes) // 8
    for plane, at in enumerate(_PLANES):
        data[at::8] = planes[plane * count : (plane + 1) * count]
    return array(packed.typecode, accumulate(array("q", data)))


class Column(Generic[V]):
    """One integer for each sequence number, 0 by default. Only the span that has been written is allocated.

    One thread may write while others read.
    """

    __slots__ = ("_span", "_zero")

    def __init__(self, zero: V) -> None:
        """`zero` holds a single 0, and determines the type of the values."""
        self._zero: V = zero
        self._span: tuple[int, V | _Packed] = 0, zero[:0]
        """The first sequence number and the values. They are replaced together, for readers on other threads."""

    def pack(self) -> None:
        """Compress the values until they are next changed."""
        base, values = self._span
        if values and not isinstance(values, _Packed):
            with suppress(OverflowError):
                self._span = base, _pack(values)

    def dump(self) -> PackedColumn:
        """Return the values for `load`. Raises `OverflowError` if two neighbors differ by 2**63 or more."""
        base, values = self._span
        if not values:
            return PackedColumn()
        return PackedColumn(base, (values if isinstance(values, _Packed) else _pack(values)).data)

    def load(self, packed: PackedColumn) -> None:
        """Take the values that `dump` has returned. They stay compressed until they are changed."""
        if packed.data:
            self._span = packed.first, _Packed(getattr(self._zero, "typecode", ""), packed.data)

    def unpack(self) -> tuple[int, V]:
        """Make the values changeable, and return them with the sequence number of the first."""
        base, values = self._span
        if not isinstance(values, _Packed):
            return base, values
        plain: V = _unpack(values)[:]
        self._span = base, plain
        return base, plain

    def locate(self, seqs: range) -> tuple[V, int, int, int]:
        """Return the values, the sequence number of the first, and the slice bounds of a range's allocated part.

        To change the values, `unpack` them first.
        """
        base, values = self._span
        start, stop = seqs.start - base, seqs.stop - base
        return _unpack(values) if isinstance(values, _Packed) else values, base, max(start, 0), max(stop, 0)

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
        base, values = self.unpack()
        start = max(seqs.start - base, 0)
        stop = max(seqs.stop - base, 0)
        found = values[start:stop]
        values[start:stop] = self._zero * len(found)
        return sum(found)

    def write(self, first: int, new: V) -> None:
        """Set the values of consecutive sequence numbers."""
        base, values = self.unpack()
        if first < base or not values:
            base, values = self._span = first, self._zero * (base - first if values else 0) + values
        start = first - base
        if start > len(values):
            values += self._zero * (start - len(values))
        values[start : start + len(new)] = new
