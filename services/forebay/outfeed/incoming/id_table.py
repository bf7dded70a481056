"""One history file: a memory-mapped, open-addressing hash table of 16-byte keys.

Entries are only added and never moved, so any part of the file that survives a power failure is consistent. A table
does not grow; when it is full, the history adds a larger one.
"""

import mmap
import os
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from struct import Struct

import google_crc32c

from forebay.outfeed.errors import OutfeedError
from forebay.runtime.os_features import allocate, sync_data

MAGIC = b"FOREBAYH"
VERSION = 1
HEADER_BYTES = 4096
KEY_BYTES = 16
_HEADER = Struct("<8sIIqQ")
_CHECKSUM = Struct("<I")
unpack_key = Struct("<QQ").unpack
_TARGET_LOAD = 0.6
_MAX_LOAD = 0.9
_SCANNED_SLOTS = 8192


class TableDamagedError(OutfeedError):
    """A file is not a history table, or its header is corrupt."""


def halves(key: bytes) -> tuple[int, int]:
    """Split a 16-byte message ID hash into two integers.

    The first is never 0, because 0 marks a free slot in the hash table.
    """
    first, second = unpack_key(key)
    return first or 1, second


class IdTable:
    """A hash table in a file, which holds hashes of message IDs that arrived on one day.

    A day can have several tables.
    """

    def __init__(self, path: Path, descriptor: int, day: int, slots: int) -> None:
        """Memory-map an open hash table file.

        The table becomes responsible for closing `descriptor`. To get a table, call `IdTable.create` or `IdTable.open`
        rather than this constructor.
        """
        self.path = path
        self.day = day
        self.slots = slots
        self.count = 0
        self._descriptor = descriptor
        self._closing = threading.Lock()
        self._map = mmap.mmap(descriptor, HEADER_BYTES + slots * KEY_BYTES)
        self._words = memoryview(self._map)[HEADER_BYTES:].cast("Q")
        self._first_mask = slots - 1
        self._word_mask = 2 * slots - 1

    @classmethod
    def create(cls, path: Path, day: int, slots: int) -> IdTable:
        """Create an empty table. `slots` must be a power of two. Raises `OSError`, leaving no file behind."""
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        try:
            # A hole in a mapped file would kill the process when the disk is full.
            allocate(descriptor, HEADER_BYTES + slots * KEY_BYTES)
            header = _HEADER.pack(MAGIC, VERSION, 0, day, slots)
            os.pwrite(descriptor, header + _CHECKSUM.pack(google_crc32c.value(header)), 0)
            return cls(path, descriptor, day, slots)
        except OSError:
            os.close(descriptor)
            path.unlink()
            raise

    @classmethod
    def open(cls, path: Path) -> IdTable:
        """Open an existing hash table file.

        Its `count` is valid only after the caller has iterated over `firsts`. Raises `TableDamagedError`.
        """
        descriptor = os.open(path, os.O_RDWR | os.O_CLOEXEC)
        try:
            return cls(path, descriptor, *_read_header(descriptor))
        except TableDamagedError:
            os.close(descriptor)
            raise

    def has(self, first: int, second: int) -> bool:
        """Return whether the table contains a key, which is given as its two integer halves."""
        words = self._words
        at = (first & self._first_mask) << 1
        while word := words[at]:
            if word == first and words[at + 1] == second:
                return True
            at = (at + 2) & self._word_mask
        return False

    def add(self, keys: Sequence[tuple[int, int]]) -> None:
        """Insert new message ID hashes, each given as a pair of 64-bit integers.

        The caller must make sure that the table has room for them.
        """
        words, first_mask, word_mask = self._words, self._first_mask, self._word_mask
        for first, second in keys:
            at = (first & first_mask) << 1
            while words[at]:
                at = (at + 2) & word_mask
            # The second half first: a slot counts as taken by its first half.
            words[at + 1] = second
            words[at] = first
        self.count += len(keys)

    def capacity(self, overfill: bool = False) -> int:
        """Return how many more keys the hash table can take before it reaches its target load factor.

        With `overfill`, use the maximum load factor, at which lookups are slower but still terminate.
        """
        return int(self.slots * (_MAX_LOAD if overfill else _TARGET_LOAD)) - self.count

    def firsts(self) -> Iterator[int]:
        """Yield the first half (8 bytes) of every message ID hash in the table, as an integer.

        As a side effect, set `count` to the number of hashes found.
        """
        self.count = 0
        for start in range(0, 2 * self.slots, 2 * _SCANNED_SLOTS):
            found = [word for word in self._words[start : start + 2 * _SCANNED_SLOTS : 2].tolist() if word]
            self.count += len(found)
            yield from found

    def sync(self) -> None:
        """Sync the table to disk, letting other threads run. Raises `OSError`."""
        with self._closing:
            if self._descriptor >= 0:
                sync_data(self._descriptor)

    def close(self) -> None:
        """Unmap the file."""
        with self._closing:
            self._words.release()
            self._map.close()
            os.close(self._descriptor)
            self._descriptor = -1


def _read_header(descriptor: int) -> tuple[int, int]:
    """Read a hash table file's header, and return the day that it covers and its number of slots.

    Raises `TableDamagedError`.
    """
    raw = os.pread(descriptor, _HEADER.size + _CHECKSUM.size, 0)
    if len(raw) < _HEADER.size + _CHECKSUM.size:
        raise TableDamagedError("the file is shorter than its header")
    header = raw[: _HEADER.size]
    magic, version, _, day, slots = _HEADER.unpack(header)
    if magic != MAGIC or _CHECKSUM.unpack(raw[_HEADER.size :]) != (google_crc32c.value(header),):
        raise TableDamagedError("the header is corrupt")
    if version != VERSION:
        raise TableDamagedError(f"the format version is {version}, but this release reads {VERSION}")
    if os.fstat(descriptor).st_size != HEADER_BYTES + slots * KEY_BYTES or slots & (slots - 1):
        raise TableDamagedError(f"the file size does not match its {slots} slots")
    return day, slots
