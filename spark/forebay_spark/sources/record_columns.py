"""Vectorized parsing of a message file's record headers into NumPy columns.

This fast path handles valid records only. At the first invalid one, `Scanner` takes over and reports the damage.
"""

from collections.abc import Iterator
from struct import Struct
from typing import NamedTuple

import numpy as np
from google_crc32c import extend
from numpy.typing import NDArray

from forebay.msgstore.record import CHECKSUM_START, FILE_HEAD_SIZE, HEAD_SIZE, VERSION, Codec
from forebay.msgstore.scan import BLOCK, Damage, ScannedRecord, Scanner
from forebay_spark.sources.sequential_file import SequentialFile

HEAD = np.dtype(
    [
        ("marker", "V8"),
        ("crc", ">u4"),
        ("version", "u1"),
        ("kind", "u1"),
        ("zero", ">u2"),
        ("length", ">u4"),
        ("stamp", ">u8"),
        ("id", "V16"),
    ]
)
"""A record header, as defined in `forebay.msgstore.record`."""
_START = Struct(">8sIBxxxI")
"""The header fields needed for validation: marker, checksum, version and body length."""
ROWS = 8192
"""Approximate number of records per batch."""


class RecordColumns(NamedTuple):
    """Valid records of one file, as columns of equal length."""

    offsets: NDArray[np.int64]
    lengths: NDArray[np.int64]
    """Body sizes in bytes."""
    stamps: NDArray[np.int64]
    ids: NDArray[np.void]


def read_records(file: SequentialFile, codec: Codec, damages: list[Damage]) -> Iterator[RecordColumns]:
    """Yield a file's valid records in batches, and append damaged ranges to `damages`.

    Raises `FormatError` for a record in a newer format.
    """
    reader = _FastReader(file, codec)
    while reader.read_block():
        if len(reader.headers) >= ROWS:
            yield reader.take()
    if reader.headers:
        yield reader.take()
    if reader.at < file.size():
        yield from _scan_from(file, codec, reader.at, damages)


class _FastReader:
    """Reads consecutive records up to the first invalid one."""

    def __init__(self, file: SequentialFile, codec: Codec) -> None:
        self.at = FILE_HEAD_SIZE
        """The offset up to which the file has been read."""
        self.headers: list[bytes] = []
        """The raw headers of the message records that were read since the last call of `take`.

        These records are consecutive in the file, and the last one ends at the offset `at`.
        """
        self._file = file
        self._codec = codec

    def read_block(self) -> bool:
        """Read the next block, and return whether it had any valid record."""
        try:
            data = self._file.pread(BLOCK, self.at)
        except OSError:
            return False
        read = self._walk(data)
        self.at += read
        return read > 0

    def take(self) -> RecordColumns:
        """Return the IDs, offsets and sizes of the message records read since the last call, and forget them."""
        headers = np.frombuffer(b"".join(self.headers), HEAD)
        self.headers = []
        lengths = headers["length"].astype(np.int64)
        offsets = self.at - np.cumsum((lengths + HEAD_SIZE)[::-1])[::-1]
        return RecordColumns(offsets, lengths, headers["stamp"].astype(np.int64), headers["id"])

    def _walk(self, data: bytes) -> int:
        """Collect the headers in a block, and return the offset of the first invalid or incomplete record."""
        unpack, checksum, add = _START.unpack_from, extend, self.headers.append
        start, marker, head_size, summed_from = self._codec.start, self._codec.marker, HEAD_SIZE, CHECKSUM_START
        at, size = 0, len(data)
        last = size - head_size
        while at <= last:
            begin, crc, version, length = unpack(data, at)
            stop = at + head_size + length
            if stop > size or begin != marker or version != VERSION:
                break
            if checksum(start, data[at + summed_from : stop]) != crc:
                break
            add(data[at : at + head_size])
            at = stop
        return at


def _scan_from(file: SequentialFile, codec: Codec, since: int, damages: list[Damage]) -> Iterator[RecordColumns]:
    """Yield the valid records of a message file from the byte offset `since` on.

    This is the slow path, which can skip damaged byte ranges. It appends those to `damages`.
    """
    scanner = Scanner(file, codec)
    for block in scanner.blocks():
        if found := [record for record in block if record.offset >= since]:
            yield _to_columns(found)
    damages += scanner.damages


def _to_columns(found: list[ScannedRecord]) -> RecordColumns:
    offsets, lengths, stamps, ids, _ = zip(*found, strict=True)
    numbers = np.array([offsets, lengths, stamps], np.int64)
    return RecordColumns(numbers[0], numbers[1], numbers[2], np.frombuffer(b"".join(ids), "V16"))
