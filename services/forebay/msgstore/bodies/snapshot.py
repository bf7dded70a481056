"""The format of the snapshot of the message index, which is written on a clean shutdown.

With a snapshot, the next start does not have to scan every message file.

This is format version 1. Each field is followed by its size in bytes. Integers are big-endian, and checksums are
CRC-32C. The index entries are stored in chunks:

    head     magic 8 | version 2 | zero 2 | marker 8 | next stamp 8 | files 4 | chunks 4 | checksum 4
    files    for each: number 8 | size 8; then the checksum of the list 4
    chunk    entry count 4 | checksum of the entries 4 | for each: ID 16 | address 8 | size 4 | references 4

The hash tables of a `SlabIndex` may follow, so that the next start need not insert each entry. They are stored as
parts, each of which has a length (4 bytes), a checksum (4 bytes), and one of these contents:

    usage    magic 8 | for each file: number 8 | live bytes 8 | messages 8
    table    non-empty buckets 4 | for each bucket: its content 4; there are 1,024 tables
"""

import sys
from array import array
from collections.abc import Iterable, Iterator
from itertools import starmap
from struct import Struct
from typing import NamedTuple

from google_crc32c import value

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.bodies.index import FileUsage, IndexEntry
from forebay.msgstore.bodies.slab_index import SHARDS, Columns, SlabIndex, Table
from forebay.msgstore.disk import Disk, Readable
from forebay.msgstore.errors import SnapshotError

VERSION = 1
MAGIC = b"FOREBAYX"
TABLES_MAGIC = b"FOREBAYT"
CHUNK = 4096
"""Number of message index entries in each checksummed chunk of a snapshot file. The last may have fewer."""

_HEAD = Struct(">8sHH8sQIII")
_FILE = Struct(">QQ")
_CRC = Struct(">I")
_CHUNK = Struct(">II")
_ENTRY = Struct(">16sQII")
_PART = Struct(">II")
_USAGE = Struct(">QQQ")

log = LibraryLogger(__name__)


class Snapshot(NamedTuple):
    """The message index that a clean shutdown saved, loaded from its file with verified checksums."""

    marker: bytes
    stamp: int
    files: dict[int, int]
    """Size of each message file by its number."""
    packed: list[bytes]
    usage: dict[int, FileUsage] | None = None
    """The size and number of the messages in use in each message file, by file number.

    It is saved with the optional hash tables, so it is None if the snapshot lacks them.
    """
    tables: tuple[Table, ...] = ()

    @property
    def mark(self) -> bytes:
        """The identifier of the shutdown that wrote this snapshot."""
        return shutdown_mark(self.marker, self.stamp)

    def chunks(self) -> Iterator[list[IndexEntry]]:
        """Yield the saved message index entries, one list at a time.

        This works only once, because each list's source data is freed to save memory.
        """
        return map(_entries, self._take_packed())

    def columns(self) -> Iterator[Columns]:
        """Yield the index entries once, one chunk at a time, as parallel arrays."""
        return map(_to_columns, self._take_packed())

    def _take_packed(self) -> Iterator[bytes]:
        self.packed.reverse()
        while self.packed:
            yield self.packed.pop()


class Head(NamedTuple):
    """A snapshot's header and file list, with verified checksums."""

    marker: bytes
    stamp: int
    files: dict[int, int]
    chunks: int
    """The number of checksummed chunks into which the snapshot file divides its index entries."""
    start: int
    """File offset of the first chunk of index entries. All chunks but the last have the same size."""


def shutdown_mark(marker: bytes, stamp: int) -> bytes:
    """Return the ID of a shutdown: the store's random record marker, then the serial number of the next record."""
    return marker + stamp.to_bytes(8, "big")


def save(
    disk: Disk,
    name: str,
    marker: bytes,
    stamp: int,
    files: dict[int, int],
    content: Iterable[bytes],
    entries: int,
) -> None:
    """Durably write a snapshot file of the message index.

    `content` is the index as encoded by `pack` or `pack_slab`. A failed write leaves no snapshot.
    """
    fresh = f"{name}.new"
    chunks = -(-entries // CHUNK)
    file = disk.create(fresh)
    try:
        file.append([_with_checksum(_HEAD.pack(MAGIC, VERSION, 0, marker, stamp, len(files), chunks, 0)[:-4])])
        file.append([_with_checksum(b"".join(_FILE.pack(*item) for item in files.items()))])
        for part in content:
            file.append([part])
        file.datasync()
    except OSError:
        disk.unlink(fresh)
        raise
    finally:
        file.close()
    disk.rename(fresh, name)
    disk.sync_folder(name.rpartition("/")[0])


def pack(pages: Iterable[Iterable[IndexEntry]]) -> Iterator[bytes]:
    """Encode the entries of a message index for a snapshot file. This works for every kind of `MessageIndex`."""
    return _chunks(b"".join(starmap(_ENTRY.pack, page)) for page in pages)


def pack_slab(index: SlabIndex, usage: dict[int, FileUsage]) -> Iterator[bytes]:
    """Encode the entries and hash tables of a `SlabIndex` for a snapshot file. The index must not change meanwhile."""
    yield from _chunks(map(_to_rows, index.columns()))
    yield _part(TABLES_MAGIC + b"".join(_USAGE.pack(number, *used) for number, used in usage.items()))
    for buckets, filled in index.tables():
        yield _part(_swapped(array("I", [filled]) + buckets).tobytes())


def take(disk: Disk, name: str) -> Snapshot | None:
    """Load the snapshot of the message index, and delete its file.

    Return None if there is no usable snapshot. The file is deleted because it is outdated as soon as the store changes.
    """
    if disk.exists(f"{name}.new"):
        disk.unlink(f"{name}.new")
    if not disk.exists(name):
        return None
    try:
        return _load(disk, name)
    except (SnapshotError, OSError) as error:
        log.warning("ignoring an index snapshot", file=name, error=str(error))
        return None
    finally:
        disk.unlink(name)
        disk.sync_folder(name.rpartition("/")[0])


def read_head(file: Readable) -> Head:
    """Read the header and the file list. Raises `SnapshotError`."""
    head = _read_checksummed(file, 0, _HEAD.size)
    magic, version, _, marker, stamp, file_count, chunk_count, _ = _HEAD.unpack(head)
    if magic != MAGIC or version != VERSION:
        raise SnapshotError(f"the snapshot has format version {version}, but this release reads {VERSION}")
    files = _read_checksummed(file, _HEAD.size, file_count * _FILE.size + _CRC.size)
    start = _HEAD.size + len(files)
    return Head(marker, stamp, dict(_FILE.iter_unpack(files[: -_CRC.size])), chunk_count, start)


def read_chunk(file: Readable, head: Head, number: int) -> bytes:
    """Read the packed entries of one chunk. Raises `SnapshotError`."""
    at = head.start + number * (_CHUNK.size + CHUNK * _ENTRY.size)
    data = file.pread(_CHUNK.size + CHUNK * _ENTRY.size, at)
    if len(data) < _CHUNK.size:
        raise SnapshotError(f"the snapshot is truncated at offset {file.size()}")
    count, crc = _CHUNK.unpack_from(data)
    chunk = data[_CHUNK.size : _CHUNK.size + count * _ENTRY.size]
    if len(chunk) < count * _ENTRY.size or value(chunk) != crc:
        raise SnapshotError(f"the snapshot is damaged near offset {at}")
    return chunk


def _entries(chunk: bytes) -> list[IndexEntry]:
    return [IndexEntry._make(fields) for fields in _ENTRY.iter_unpack(chunk)]


def _load(disk: Disk, name: str) -> Snapshot:
    file = disk.open(name)
    try:
        head = read_head(file)
        packed = [read_chunk(file, head, number) for number in range(head.chunks)]
        saved = Snapshot(head.marker, head.stamp, head.files, packed)
        return _with_tables(saved, file, head.start + sum(_CHUNK.size + len(chunk) for chunk in packed))
    finally:
        file.close()


def _with_tables(saved: Snapshot, file: Readable, at: int) -> Snapshot:
    """Read the optional hash tables at file offset `at`, and return the snapshot `saved` with them added.

    If they are missing or damaged, return `saved` unchanged.
    """
    parts = _read_parts(file, at)
    usage = next(parts, b"")
    if not usage.startswith(TABLES_MAGIC):
        return saved
    tables = []
    for part in parts:
        buckets = _swapped(array("I", part))
        tables.append(Table(buckets[1:], buckets[0]))
    if len(tables) != SHARDS:
        log.warning("ignoring the damaged hash tables of an index snapshot", file=file.name)
        return saved
    files = _USAGE.iter_unpack(usage.removeprefix(TABLES_MAGIC))
    return saved._replace(usage={number: FileUsage(*used) for number, *used in files}, tables=tuple(tables))


def _read_parts(file: Readable, at: int) -> Iterator[bytes]:
    """Yield the length-prefixed sections that start at offset `at` of a snapshot file.

    Stop at the end of the file, or at the first damaged section.
    """
    while len(head := file.pread(_PART.size, at)) == _PART.size:
        size, crc = _PART.unpack(head)
        at += _PART.size + size
        if not size or at > file.size() or value(part := file.pread(size, at - size)) != crc:
            return
        yield part


def _read_checksummed(file: Readable, at: int, size: int) -> bytes:
    """Read bytes that end with their own checksum, and verify it."""
    part = file.pread(size, at)
    if len(part) < size or value(part[: -_CRC.size]) != _CRC.unpack(part[-_CRC.size :])[0]:
        raise SnapshotError(f"the snapshot is damaged near offset {at}")
    return part


def _with_checksum(part: bytes) -> bytes:
    return part + _CRC.pack(value(part))


def _part(data: bytes) -> bytes:
    return _PART.pack(len(data), value(data)) + data


def _chunks(pages: Iterable[bytes]) -> Iterator[bytes]:
    """Regroup encoded message index entries into checksummed chunks of at most `CHUNK` entries."""
    size, waiting = CHUNK * _ENTRY.size, b""
    for page in pages:
        waiting += page
        while len(waiting) >= size:
            yield _chunk(waiting[:size])
            waiting = waiting[size:]
    if waiting:
        yield _chunk(waiting)


def _chunk(entries: bytes) -> bytes:
    return _CHUNK.pack(len(entries) // _ENTRY.size, value(entries)) + entries


def _to_rows(columns: Columns) -> bytes:
    """Encode index entries from parallel arrays into the snapshot's layout of one row per entry.

    A row is four 64-bit words. Two hold the message ID, one holds the address, and one holds the size and the reference
    count. Strided slice assignments fill in all rows without a loop.
    """
    halves, numbers = array("Q", columns.ids), array("I", bytes(8 * len(columns.refs)))
    numbers[0::2], numbers[1::2] = columns.sizes, columns.refs
    words = array("Q", bytes(_ENTRY.size * len(columns.refs)))
    words[0::4], words[1::4] = halves[0::2], halves[1::2]
    words[2::4] = _swapped(columns.addresses)
    words[3::4] = array("Q", _swapped(numbers).tobytes())
    return words.tobytes()


def _to_columns(chunk: bytes) -> Columns:
    """Decode a chunk of entries into parallel arrays."""
    words = array("Q", chunk)
    halves = array("Q", bytes(len(chunk) // 2))
    halves[0::2], halves[1::2] = words[0::4], words[1::4]
    numbers = _swapped(array("I", words[3::4].tobytes()))
    return Columns(halves.tobytes(), _swapped(words[2::4]), numbers[0::2], numbers[1::2])


def _swapped(numbers: array[int]) -> array[int]:
    """Convert between this machine's byte order and big-endian, in place."""
    if sys.byteorder == "little":
        numbers.byteswap()
    return numbers
