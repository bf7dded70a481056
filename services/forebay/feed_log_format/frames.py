"""Checksummed framing for feed log files. A damaged frame does not affect the others.

    frame  = magic (2 bytes) | CRC-32C of all that follows (4) | body length (4) | body
    header = a frame at the start of a file; body = kind (4) | version (2) | number (8)

All integers are big-endian.
"""

import sys
from collections.abc import Iterator
from itertools import pairwise
from struct import Struct
from typing import NamedTuple

from google_crc32c import value as crc32c

from forebay.msgstore.errors import FormatError

MAGIC = b"\xfb\x5a"
MAX_BODY = 1 << 16
"""Maximum size of a frame's body in bytes. A larger length field indicates damage."""
VERSION = 1

_PREFIX = Struct(">2sI")
_START = Struct(">2sII")
_LENGTH = Struct(">I")
_HEADER = Struct(">4sHQ")
BODY_OFFSET = _START.size
"""Offset of the body within a frame."""
HEADER_SIZE = BODY_OFFSET + _HEADER.size


class Gap(NamedTuple):
    """A byte range that contains no valid frame."""

    offset: int
    size: int

    def describe(self, name: str, offset: int) -> str:
        """Describe this damaged byte range of the file `name` for a log message.

        `offset` is the position in the file at which the scanned data began.
        """
        return f"{name}: {self.size} bytes at offset {offset + self.offset} are damaged"


def frame_prefix(checked: bytes) -> bytes:
    """Return the first bytes of a feed log frame: the magic number and the checksum of `checked`.

    `checked` is the rest of the frame, that is, the length field and the body.
    """
    return _PREFIX.pack(MAGIC, crc32c(checked))


def frame(body: bytes) -> bytes:
    """Encode a complete frame."""
    checked = _LENGTH.pack(len(body)) + body
    return frame_prefix(checked) + checked


def header(kind: bytes, number: int) -> bytes:
    """Encode the header frame of a file."""
    return frame(_HEADER.pack(kind, VERSION, number))


def content_start(data: bytes, kind: bytes, name: str) -> int:
    """Return the offset at which the content of a feed log file begins, after the file's header.

    If the header is damaged, return 0, so that the remaining frames can still be read.

    Raises `FormatError` if the header is valid but has a different kind or version.
    """
    if _frame_end(data, 0) != HEADER_SIZE:
        return 0
    found, version, _ = _HEADER.unpack_from(data, BODY_OFFSET)
    if found != kind or version != VERSION:
        raise FormatError(f"{name} has kind {found!r}, version {version}; this release reads {kind!r}, {VERSION}")
    return HEADER_SIZE


def scan(data: bytes, gaps: list[Gap], start: int) -> Iterator[tuple[int, int]]:
    """Yield the start and end offset of each valid frame, and append damaged ranges to `gaps`.

    After damage, scanning resumes at the next valid frame at any offset.
    """
    for run in valid_runs(data, gaps, start):
        yield from pairwise(run)


def valid_runs(data: bytes, gaps: list[Gap], start: int) -> Iterator[list[int]]:
    """Scan a feed log file's data, and yield a list of offsets for each undamaged stretch of frames.

    The list has the start offset of each frame, followed by the end offset of the last frame. Damaged byte ranges are
    appended to `gaps`. If the data is damaged at `start`, the first list is just `[start]`, with no frames.
    """
    at, size = start, len(data)
    while at < size:
        run = _run(data, at)
        yield run
        at = run[-1]
        if at < size:
            following = _next_frame(data, at + 1)
            gaps.append(Gap(at, following - at))
            at = following


def torn_tail(data: bytes, gaps: list[Gap]) -> int | None:
    """Return the offset of a gap at the end of the data, as left by an incomplete write, or None."""
    if gaps and gaps[-1].offset + gaps[-1].size >= len(data):
        return gaps[-1].offset
    return None


def _next_frame(data: bytes, at: int) -> int:
    while (at := data.find(MAGIC, at)) >= 0:
        if _frame_end(data, at):
            return at
        at += 1
    return len(data)


def _frame_end(data: bytes, at: int) -> int:
    """Return the end of the valid frame at offset `at`, or 0 if there is none."""
    run = _run(data, at, 1)
    return run[1] if len(run) > 1 else 0


def _run(data: bytes, at: int, max_frames: int = sys.maxsize) -> list[int]:
    """Return the offsets of consecutive valid frames from `at`, followed by the offset where they end.

    The checks are inlined: with millions of frames, a call per frame would double the cost.
    """
    unpack, prefix_size, head_size, magic = _START.unpack_from, _PREFIX.size, BODY_OFFSET, MAGIC
    run, last = [at], len(data) - head_size
    while at <= last and len(run) <= max_frames:
        begin, crc, length = unpack(data, at)
        end = at + head_size + length
        if begin != magic or length > MAX_BODY or crc32c(data[at + prefix_size : end]) != crc or end > last + head_size:
            break
        run.append(end)
        at = end
    return run
