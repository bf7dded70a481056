"""Scan a record file, verifying every checksum and skipping and reporting damaged ranges."""

import errno
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from struct import Struct
from typing import Any, NamedTuple

from google_crc32c import extend

from forebay.msgstore.disk import Readable
from forebay.msgstore.errors import FormatError
from forebay.msgstore.record import CHECKSUM_START, FILE_HEAD_SIZE, HEAD_SIZE, MARKER_SIZE, RECORD, VERSION, Codec

BLOCK = 1 << 20
"""Bytes per read. A larger record is read in one piece if its body is needed."""


PAGE = 4096
"""Bytes per read when a scan retries after a read error. Unreadable data is skipped in units of this size."""

_EMPTY_SECTOR = bytes(512)

UNREADABLE = frozenset({errno.EIO, errno.ENOENT, errno.EBADMSG, errno.EUCLEAN})
"""Read errors that mean the data is lost. Any other error may be transient, so it never counts as damage."""


class ScannedRecord(NamedTuple):
    """The file offset and header fields of a record whose checksum a `Scanner` has verified."""

    offset: int
    size: int
    """Body size in bytes."""
    stamp: int
    id: bytes
    kind: int


_make_found: Callable[[tuple[int, int, int, bytes, int]], ScannedRecord] = partial(tuple.__new__, ScannedRecord)
"""Equivalent to `ScannedRecord._make` but twice as fast. It is called for every record."""


class Damage(NamedTuple):
    """A byte range of a file that holds no valid record."""

    file: str
    offset: int
    size: int
    id: str
    """The message ID in hex if the record header is still readable, otherwise empty."""
    torn: bool
    """Whether the damage is probably an unconfirmed write that a crash interrupted.

    Only a range at the end of the file can be torn, and never one that the disk failed to read.
    """

    @property
    def place(self) -> str:
        """A string that identifies this damage, so that `DamageLog.add_places` counts it only once."""
        return f"{self.file} {self.offset} {self.size}"

    def describe(self) -> str:
        """Return a one-line description of the damage, with its file, size and offset."""
        return f"{self.file}: {self.size} bytes at offset {self.offset} are damaged"


class Scanner:
    """Finds the valid records of one file. Once `blocks` is exhausted, `damages` lists the skipped ranges."""

    def __init__(self, file: Readable, codec: Codec, *, bodies: bool = True, start: int = FILE_HEAD_SIZE) -> None:
        """Prepare to scan the records of `file`, beginning at the offset `start`.

        If `bodies` is false, a large record is verified piece by piece instead of being loaded whole. The methods
        `body` and `starts` cannot be used then.
        """
        self._bodies = bodies
        self.first_hole: int | None = None
        """File offset of the first damaged range that looks as if it was never written, or None.

        A power loss can leave such a hole, by keeping only the later part of a write.
        """
        self.damages: list[Damage] = []
        self._file = file
        self._codec = codec
        self._at = start
        self._end = file.size()
        self._wanted = BLOCK
        self._data = b""
        self._base = 0
        self._unreadable_until = 0

    def body(self, found: ScannedRecord) -> bytes:
        """Return the body of a record in the most recently yielded block."""
        start = found.offset - self._base + HEAD_SIZE
        return self._data[start : start + found.size]

    def starts(self, block: Sequence[ScannedRecord], layout: Struct) -> list[tuple[Any, ...]]:
        """Unpack the leading fields of each record's body. The records must be in the most recently yielded block."""
        shift, unpack, data = HEAD_SIZE - self._base, layout.unpack_from, self._data
        return [unpack(data, found.offset + shift) for found in block]

    def blocks(self, pause: Callable[[], None] | None = None) -> Iterator[list[ScannedRecord]]:
        """Yield the records in order, one block at a time. Unreadable data counts as damage.

        `pause` is called after each block, to let other threads run. Raises `FormatError` for a record in a newer
        format.
        """
        while self._at < self._end:
            data = self._read()
            if len(data) < self._wanted:
                self._end = self._at + len(data)
            self._wanted = BLOCK
            self._data, self._base = data, self._at
            yield self._walk(data)
            if pause is not None:
                pause()

    def _read(self) -> bytes:
        try:
            return self._file.pread(self._wanted, self._at)
        except OSError:
            size = min(self._wanted, self._end - self._at)
            return b"".join(self._read_page(first, size) for first in range(0, size, PAGE))

    def _read_page(self, first: int, size: int) -> bytes:
        wanted = min(PAGE, size - first)
        try:
            return self._file.pread(wanted, self._at + first)
        except OSError as error:
            if error.errno not in UNREADABLE:
                raise
            self._unreadable_until = self._at + first + wanted
            return bytes(wanted)

    def _walk(self, data: bytes) -> list[ScannedRecord]:
        found: list[ScannedRecord] = []
        marker, start = self._codec.marker, self._codec.start
        unpack, make = RECORD.unpack_from, _make_found
        at, base, size = 0, self._at, len(data)
        last = size - HEAD_SIZE
        while at <= last:
            begin, crc, version, kind, length, stamp, id = unpack(data, at)
            stop = at + HEAD_SIZE + length
            if begin == marker:
                if stop > size and base + stop <= self._end:
                    if self._bodies or stop - at <= BLOCK or version != VERSION:
                        self._wanted = max(BLOCK, stop - at)
                    elif self._checksum(base + at + CHECKSUM_START, base + stop) == crc:
                        found.append(make((base + at, length, stamp, id, kind)))
                        at = stop
                    else:
                        at = self._resynchronize(data, at, id.hex())
                    break
                if extend(start, data[at + CHECKSUM_START : stop]) == crc and stop <= size:
                    if version != VERSION:
                        raise self._newer(version)
                    found.append(make((base + at, length, stamp, id, kind)))
                    at = stop
                    continue
            at = self._resynchronize(data, at, id.hex() if begin == marker else "")
        if base + size == self._end and at < size:
            self._add_damage(base + at, base + size, "")
            at = size
        self._at = base + at
        return found

    def _checksum(self, start: int, stop: int) -> int | None:
        """Return the checksum of a range of the file, or None if a part is unreadable."""
        crc: int = self._codec.start
        try:
            for first in range(start, stop, BLOCK):
                crc = extend(crc, self._file.pread(min(BLOCK, stop - first), first))
        except OSError as error:
            if error.errno not in UNREADABLE:
                raise
            return None
        return crc

    def _resynchronize(self, data: bytes, at: int, id: str) -> int:
        """Record the damage at `at`, and return the offset in `data` at which scanning continues.

        That is the next record marker, the bytes that start every record. If `data` has none and the file continues,
        its last few bytes are scanned again, because a marker may begin there.
        """
        next_at = data.find(self._codec.marker, at + 1)
        if next_at < 0:
            last = self._at + len(data) == self._end
            next_at = len(data) if last else max(at + 1, len(data) - MARKER_SIZE + 1)
        if self.first_hole is None and (not data[at] or data.find(_EMPTY_SECTOR, at, next_at) >= 0):
            self.first_hole = self._at + at
        self._add_damage(self._at + at, self._at + next_at, id)
        return next_at

    def _add_damage(self, start: int, stop: int, id: str) -> None:
        last = self.damages[-1] if self.damages else None
        if last and not id and last.offset + last.size == start:
            start, id = last.offset, self.damages.pop().id
        # A torn tail is cut off silently, which must not happen to data that the disk failed to read.
        torn = stop == self._end and self._unreadable_until <= start
        self.damages.append(Damage(self._file.name, start, stop - start, id, torn))

    def _newer(self, version: int) -> FormatError:
        return FormatError(f"{self._file.name} holds records of version {version}: upgrade forebay")


def guess_marker(file: Readable) -> bytes | None:
    """Return the random bytes (marker) that start each record, as read from the file's first record.

    Return None unless the first block of the file has a valid record with that marker. This is used when the file
    header, which also has the marker, is damaged.
    """
    marker = file.pread(MARKER_SIZE, FILE_HEAD_SIZE)
    if len(marker) == MARKER_SIZE and next(Scanner(file, Codec(marker)).blocks(), None):
        return marker
    return None
