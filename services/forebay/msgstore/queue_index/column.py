"""An array with one integer per message of a queue, indexed by sequence number.

Only the used part is allocated, so a queue with few messages needs little memory.
"""

import sys
import zlib
from array import array
from contextlib import suppress
from functools import lru_cache
from itertools import accumulate, chain
from operator import sub
from typing import Any, NamedTuple

_PLANES = range(8) if sys.byteorder == "little" else range(7, -1, -1)
"""The offsets of the eight bytes of a 64-bit integer on this machine, least significant byte first."""


class PackedColumn(NamedTuple):
    """A compressed array with one integer per message, and the sequence number of its first message.

    A queue index saves arrays in this form in its summary file.
    """

    first: int = 0
    data: bytes = b""
    """The array of per-message integers, compressed with zlib. Empty if the array has no values."""


class _Packed(NamedTuple):
    """The compressed values of a `Column`.

    Integer arrays are stored as differences between neighbors, because offsets and times rise steadily.
    """

    typecode: str
    """The `array.array` type code of the uncompressed values, or "" if they are a `bytearray`."""
    data: bytes


def _pack(values: bytearray | array[int]) -> _Packed:
    if isinstance(values, bytearray):
        return _Packed("", zlib.compress(values, 1))
    differences = array("q", map(sub, values, chain((0,), values), strict=False))
    # Byte by byte position, because the high bytes are all alike.
    data = differences.tobytes()
    return _Packed(values.typecode, zlib.compress(b"".join(data[at::8] for at in _PLANES), 1))


@lru_cache(maxsize=8)
def _unpack(packed: _Packed) -> Any:
    """Decompress packed values. The result is cached, and must not be changed."""
    planes = zlib.decompress(packed.data)
    if not packed.typecode:
        return bytearray(planes)
    data, count = bytearray(len(planes)), len(planes) // 8
    for plane, at in enumerate(_PLANES):
        data[at::8] = planes[plane * count : (plane + 1) * count]
    return array(packed.typecode, accumulate(array("q", data)))


class Column[V: (bytearray, "array[int]")]:
    """One integer for each sequence number, 0 by default. Only the span that has been written is allocated.

    One thread may write while others read.
    """

    __slots__ = ("_span", "_zero")

    def __init__(self, zero: V) -> None:
        """Create an empty array of per-message integers.

        `zero` is an `array` or `bytearray` with a single 0 in it. It determines the type in which the values are
        stored.
        """
        self._zero: V = zero
        self._span: tuple[int, V | _Packed] = 0, zero[:0]
        """The sequence number of the first stored value, and the array of values, which may be compressed.

        They form one tuple, so that a reader on another thread sees them change together.
        """

    def pack(self) -> None:
        """Compress the values until they are next changed."""
        base, values = self._span
        if values and not isinstance(values, _Packed):
            with suppress(OverflowError):
                self._span = base, _pack(values)

    def dump(self) -> PackedColumn:
        """Return the column's values in compressed form, which `load` can restore.

        Raises `OverflowError` if two adjacent values differ by 2**63 or more.
        """
        base, values = self._span
        if not values:
            return PackedColumn()
        return PackedColumn(base, (values if isinstance(values, _Packed) else _pack(values)).data)

    def load(self, packed: PackedColumn) -> None:
        """Restore the values that `dump` returned. They stay compressed until they are changed."""
        if packed.data:
            self._span = packed.first, _Packed(getattr(self._zero, "typecode", ""), packed.data)

    def unpack(self) -> tuple[int, V]:
        """Decompress the column's values so that they can be changed.

        Return the sequence number of the first value, and the values.
        """
        base, values = self._span
        if not isinstance(values, _Packed):
            return base, values
        plain: V = _unpack(values)[:]
        self._span = base, plain
        return base, plain

    def locate(self, seqs: range) -> tuple[V, int, int, int]:
        """Return the array that stores the column's values, and where the sequence numbers `seqs` are in it.

        The result is (array, sequence number of its first element, start index, stop index). The indexes select the
        allocated part of `seqs` when they are used as a slice. Call `unpack` first if you want to change the values.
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
        """Set the values of the sequence numbers in `seqs` to 0, and return the sum of their previous values."""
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
