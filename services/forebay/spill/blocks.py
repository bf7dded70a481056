"""Encodes and decodes blocks.

A block is one Redis stream entry that holds many queue entries in compressed form. A stream that consists of blocks is
called *packed*. In this layout, the numbers in parentheses are sizes in bytes:

    block   = version (1) | the content as a zstd frame with a checksum
    content = header width (1) | number of entries (4) | their transposed records | their remaining bytes, in order
    record  = append time minus that of the previous entry, ms (8) | length (4) | the entry's first bytes (header width)

Numbers are little-endian. Transposed means that the first bytes of all records come first, then all second bytes, and
so on, which puts similar bytes next to each other.

The ID of a packed entry is `APPEND_TIME-POSITION`, where positions count the entries of its stream from 1. A block has
the ID of its last entry, so a range that starts after an entry's ID begins with the block of the next entry.
"""

import struct
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, pairwise
from operator import add, sub
from typing import NamedTuple

import zstandard

from forebay.spill.errors import SpillAnswerError
from forebay.spill.redis.scripts import BATCH_BYTES

FIELD = b"z"
"""The name of the field that holds a compressed block's data in a Redis stream entry."""
VERSION = 1
COMPRESSION_LEVEL = 6
MAX_CONTENT_BYTES = 1 << 30
"""Maximum bytes that a block may have after decompression.

It exceeds the largest entry that Redis accepts, so any single entry fits into a block.
"""
MIN_GAIN = 0.1
"""Minimum fraction of memory that compressing queue entries into blocks must free.

If it frees less, the entries stay uncompressed.
"""
_PREFIX = struct.Struct("<BI")
_TIME_BYTES, _LENGTH_BYTES = 8, 4


class DamagedBlockError(SpillAnswerError):
    """A block cannot be decoded."""


class Block(NamedTuple):
    """A group of consecutive queue entries that Redis stores compressed, as a single stream entry."""

    first: int
    """The position of the block's first entry among all entries of its Redis stream, counted from 1."""
    times: Sequence[int]
    """The time at which each of the block's entries was appended to the queue, in order.

    The times are in milliseconds since the epoch, and never decrease. A block of message batches (see `batch_rows`) has
    sequence numbers here instead, and a block of dropped entries has zeros.
    """
    entries: list[bytes]

    @property
    def positions(self) -> range:
        """The positions of the block's entries among all entries of their Redis stream, counted from 1."""
        return range(self.first, self.first + len(self.entries))

    @property
    def id(self) -> bytes:
        """The Redis stream ID under which this block is stored. It is the ID of the block's last queue entry."""
        return b"%d-%d" % (self.times[-1], self.positions[-1])

    def entry_ids(self) -> list[bytes]:
        """Return the IDs of all entries."""
        return [b"%d-%d" % pair for pair in zip(self.times, self.positions, strict=True)]


def position(entry_id: bytes) -> int:
    """Return the ordinal number of a queue entry within a compressed Redis stream, counted from 1.

    In such a stream, entry IDs have the form `<time>-<number>`.
    """
    return int(entry_id.partition(b"-")[2])


def allocated(size: int) -> int:
    """Return the bytes of memory that Redis really allocates for a value of `size` bytes.

    Its allocator rounds sizes up, in four steps between one power of two and the next.
    """
    step = 1 << max(4, (size - 1).bit_length() - 3)
    return -(-size // step) * step


def is_worthwhile(before: int, after: int) -> bool:
    """Return whether compressing entries from `before` to `after` bytes frees enough memory."""
    return after <= before * (1 - MIN_GAIN)


def gather(rows: Iterable[tuple[int, bytes]], max_entries: int) -> Iterator[tuple[list[int], list[bytes]]]:
    """Group (append time, data) pairs for compression, and yield the times and data of each group.

    Stream IDs must increase, so a row that is older than its predecessor gets the predecessor's time.
    """
    times: list[int] = []
    entries: list[bytes] = []
    newest = size = 0
    for appended, data in rows:
        if entries and (len(entries) == max_entries or size + len(data) > BATCH_BYTES):
            yield times, entries
            times = []
            entries = []
            size = 0
        newest = max(newest, appended)
        times.append(newest)
        entries.append(data)
        size += len(data)
    if entries:
        yield times, entries


def encode(block: Block, header_width: int = 0) -> bytes:
    """Compress a block of queue entries for storage in Redis.

    If each entry starts with a fixed-size binary header, pass that size as `header_width`, so that the headers are
    stored together and compress better.
    """
    entries, count = block.entries, len(block.entries)
    lengths = list(map(len, entries))
    width = header_width if min(lengths) >= header_width else 0
    steps = map(sub, block.times, [0, *block.times], strict=False)
    content = [
        _PREFIX.pack(width, count),
        _transpose(struct.pack(f"<{count}Q", *steps), _TIME_BYTES),
        _transpose(struct.pack(f"<{count}I", *lengths), _LENGTH_BYTES),
        _transpose(b"".join([entry[:width] for entry in entries]), width),
        *[entry[width:] for entry in entries],
    ]
    compressor = zstandard.ZstdCompressor(COMPRESSION_LEVEL, write_checksum=True)
    return bytes([VERSION]) + compressor.compress(b"".join(content))


def decode(block_id: bytes, data: bytes) -> Block:
    """Parse a block. Raises `DamagedBlockError`, or `SpillAnswerError` if a later release wrote it."""
    if data[:1] > bytes([VERSION]):
        raise SpillAnswerError(
            f"block {block_id.decode()} has format version {data[0]}, but this release reads {VERSION}: "
            "run the release that wrote it"
        )
    try:
        times, entries = _parse(_decompress(data[1:]))
    except (struct.error, zstandard.ZstdError, ValueError) as error:
        raise DamagedBlockError(f"block {block_id.decode()} is damaged: {error}") from error
    return Block(position(block_id) - len(entries) + 1, times, entries)


def _decompress(frame: bytes) -> bytes:
    if (size := zstandard.frame_content_size(frame)) > MAX_CONTENT_BYTES:
        raise ValueError(f"it claims to hold {size} bytes")
    return zstandard.decompress(frame)


def _parse(content: bytes) -> tuple[list[int], list[bytes]]:
    width, count = _PREFIX.unpack_from(content)
    sizes = (count * size for size in (_TIME_BYTES, _LENGTH_BYTES, width))
    times_at, lengths_at, headers_at, rest_at = accumulate(sizes, initial=_PREFIX.size)
    steps = struct.unpack(f"<{count}Q", _untranspose(content[times_at:lengths_at], _TIME_BYTES))
    lengths = struct.unpack(f"<{count}I", _untranspose(content[lengths_at:headers_at], _LENGTH_BYTES))
    if not count or headers_at + sum(lengths) != len(content):
        raise ValueError(f"its content does not match its count of {count} entries")
    ends = accumulate([length - width for length in lengths], initial=rest_at)
    entries = [content[start:end] for start, end in pairwise(ends)]
    if width:
        headers = struct.unpack(f"{width}s" * count, _untranspose(content[headers_at:rest_at], width))
        entries = list(map(add, headers, entries, strict=False))
    return list(accumulate(steps)), entries


def _transpose(records: bytes, width: int) -> bytes:
    return b"".join([records[offset::width] for offset in range(width)])


def _untranspose(planes: bytes, width: int) -> bytearray:
    count = len(planes) // width
    records = bytearray(len(planes))
    for offset in range(width):
        records[offset::width] = planes[offset * count : (offset + 1) * count]
    return records
