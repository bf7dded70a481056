"""Creates, reads and deletes the files of the write-ahead log. All methods block and raise `OSError`.

A clean shutdown normally leaves none of these files:

- `wal/0000000007.wal` holds the log records, and is only appended to.
- `wal/0000000007.synced` says how many bytes of that log file are synced, so that truncation is detected.
- `wal.json` lists the numbers of the log files, so that a missing one is detected.
- `persistent/0000000000.messages` is an empty message file with format version 2. This guard file shows that a log
  exists, so that the loss of the whole log is detected.
"""

import json
import re
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing, suppress

from forebay.msgstore.bodies.recovery import GUARD_NUMBER
from forebay.msgstore.bodies.store import PERSISTENT
from forebay.msgstore.bodies.writer import file_name
from forebay.msgstore.disk import Disk, File, Readable, replace
from forebay.msgstore.record import (
    FILE_HEAD_SIZE,
    HEAD_SIZE,
    Codec,
    FileHead,
    decode_file_head,
    encode_file_head,
    new_marker,
)
from forebay.msgstore.scan import Damage, Scanner, guess_marker
from forebay.msgstore.wal.records import Commit, decode_commit
from forebay.msgstore.wal.synced_size import SyncedSizeWriter, read_synced_size

DIRECTORY = "wal"
MANIFEST = "wal.json"
GUARD = file_name(PERSISTENT, GUARD_NUMBER)
GUARD_VERSION = 2
MAGIC = b"FOREBAYW"

_NAME = re.compile(r"(\d{10})\.wal")


def log_name(number: int) -> str:
    """Return the path of a log file."""
    return f"{DIRECTORY}/{number:010d}.wal"


def _synced_name(number: int) -> str:
    return f"{DIRECTORY}/{number:010d}.synced"


def log_numbers(names: Iterable[str]) -> list[int]:
    """Return the ascending numbers of the log files among the names in `DIRECTORY`."""
    return sorted(int(match[1]) for match in map(_NAME.fullmatch, names) if match)


def decode_manifest(content: bytes) -> list[int]:
    """Return the log file numbers that the content of `wal.json` lists, or an empty list if it is damaged.

    Damage is tolerated because the log files can be read without this list.
    """
    try:
        return list(map(int, json.loads(content)["files"]))
    except ValueError, KeyError, TypeError:
        return []


class LogReader:
    """Reads one log file. Raises `FormatError` for a newer format."""

    def __init__(self, file: Readable, offset: int = FILE_HEAD_SIZE, synced_size: int = 0) -> None:
        self._name = file.name
        self._size = file.size()
        self._synced_size = synced_size
        self.offset = offset
        """File offset just past the last log record that has been read."""
        head = decode_file_head(file.pread(FILE_HEAD_SIZE, 0), file.name, MAGIC)
        marker = head.marker if head else guess_marker(file)
        self._scanner = Scanner(file, Codec(marker or new_marker()), start=offset)
        self._header_damage = []
        if head is None and file.size() > FILE_HEAD_SIZE:
            self._header_damage.append(Damage(file.name, 0, FILE_HEAD_SIZE, "", torn=False))

    @property
    def damages(self) -> list[Damage]:
        """The damaged or missing byte ranges that `commits` has found in the log file.

        Damage in a part that was already synced counts as real damage, never as a write that a crash interrupted.
        """
        damages = [
            found._replace(torn=found.torn and found.offset >= self._synced_size) for found in self._scanner.damages
        ]
        if self.offset == self._size < self._synced_size:
            damages.append(Damage(self._name, self._size, self._synced_size - self._size, "", torn=False))
        return self._header_damage + damages

    def commits(self) -> Iterator[tuple[int, Commit]]:
        """Yield the serial number and the content of each valid record."""
        for block in self._scanner.blocks():
            for found in block:
                self.offset = found.offset + HEAD_SIZE + found.size
                yield found.stamp, decode_commit(self._scanner.body(found))


class LogDirectory:
    """Creates and deletes log files. Not thread-safe."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self.numbers = log_numbers(disk.names(DIRECTORY))
        """Numbers of the log files that exist."""
        listed = self._listed()
        self.missing = [log_name(number) for number in listed if not self._has_header(number)]
        """Names of the write-ahead log's files that were missing at startup, or were too short to hold a header."""
        if disk.exists(GUARD) and not (disk.exists(MANIFEST) or self.numbers):
            self.missing.append(MANIFEST)
        self._highest = max([0, *self.numbers, *listed])

    def _has_header(self, number: int) -> bool:
        if number not in self.numbers:
            return False
        with closing(self._disk.open(log_name(number))) as file:
            return file.size() >= FILE_HEAD_SIZE

    def _listed(self) -> list[int]:
        if not self._disk.exists(MANIFEST):
            return []
        with closing(self._disk.open(MANIFEST)) as file:
            return decode_manifest(file.pread(file.size(), 0))

    def synced_size(self, number: int) -> int:
        """Return how many bytes of log file `number` are known to have been synced to disk."""
        return read_synced_size(self._disk, _synced_name(number))

    def create(self, marker: bytes) -> tuple[int, File, SyncedSizeWriter]:
        """Create the next write-ahead log file durably.

        Return its number, the open file, and the writer that records how much of the file is synced.
        """
        self._disk.make_folder(DIRECTORY)
        if not self._disk.exists(GUARD):
            self._list([])
            replace(self._disk, GUARD, encode_file_head(FileHead(GUARD_NUMBER, marker), version=GUARD_VERSION))
        number = self._highest + 1
        self._unlink(number)  # left by a failed attempt
        with ExitStack() as on_error:
            file = on_error.enter_context(closing(self._disk.create(log_name(number))))
            synced = on_error.enter_context(closing(self._disk.create(_synced_name(number))))
            file.append([encode_file_head(FileHead(number, marker), MAGIC)])
            file.datasync()
            self._disk.sync_folder(DIRECTORY)
            self._list([*filter(self._has_header, self.numbers), number])
            self.numbers.append(number)
            on_error.pop_all()
        self._highest = number
        return number, file, SyncedSizeWriter(synced)

    def _unlink(self, number: int) -> None:
        for name in (_synced_name(number), log_name(number)):
            with suppress(FileNotFoundError):
                self._disk.unlink(name)

    def delete(self, numbers: list[int]) -> None:
        """Delete the write-ahead log files with these numbers.

        If none remain, also delete the list of log files, and the guard file.
        """
        remaining = [number for number in self.numbers if number not in numbers]
        self._list([*filter(self._has_header, remaining)])
        self.numbers = remaining
        for number in numbers:
            self._unlink(number)
        self._disk.sync_folder(DIRECTORY)
        if not self.numbers:
            with suppress(FileNotFoundError):
                self._disk.unlink(GUARD)
            self._disk.sync_folder(PERSISTENT)
            self._disk.unlink(MANIFEST)

    def _list(self, numbers: list[int]) -> None:
        replace(self._disk, MANIFEST, json.dumps({"files": numbers}).encode())
