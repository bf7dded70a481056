"""The directory of a queue index: naming, creating and recovering its journal and segment files."""

import re
from collections import Counter
from collections.abc import Iterator
from enum import Enum
from typing import NamedTuple

from forebay.msgstore.disk import Disk, File
from forebay.msgstore.disk_health import DiskHealth
from forebay.msgstore.record import FILE_HEAD_SIZE, Codec, FileHead, decode_file_head, encode_file_head, new_marker
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.scan import Damage, ScannedRecord, Scanner, guess_marker

_NAME = re.compile(r"(\d{10})\.(journal|segment)")
UNFINISHED = ".new"
"""Suffix of a compacted segment file until it replaces the original."""


class Kind(Enum):
    """The type of an index file. The value is its file name extension."""

    JOURNAL = "journal"
    SEGMENT = "segment"

    @property
    def magic(self) -> bytes:
        """The first bytes of a file of this type."""
        return b"FOREBAYJ" if self is Kind.JOURNAL else b"FOREBAYS"


class IndexFile(NamedTuple):
    """A file found in a queue's directory."""

    kind: Kind
    number: int
    head: FileHead | None
    """The file's header, or None if it is damaged."""
    guess: bytes | None
    """The record marker found in the file's first record, as a fallback if the file header is damaged.

    The marker is the random value that starts every record. None if the header is intact or no marker was found.
    """


class IndexDirectory:
    """The directory of one queue's index. Every record in its files starts with the same random marker."""

    def __init__(self, disk: Disk, directory: str, health: DiskHealth) -> None:
        disk.make_folder(directory)
        self.disk = disk
        self.directory = directory
        self._health = health
        self.found = sorted(self._list_files(), key=lambda file: file.number)
        """The files that existed when the index was opened."""
        self.segment_sizes: dict[int, int] = {}
        """Bytes of each segment file, by number; filled by `recover` and updated by checkpoints."""
        self.segment_bytes = 0
        """Total size of the segment files in bytes."""
        self.summary_bytes = 0
        """Size in bytes of the summary file, which spares the next start from reading the segment files.

        The file exists only while the index is closed.
        """
        known = Counter(file.head.marker if file.head else file.guess for file in self.found)
        del known[None]
        best = max(known, key=known.__getitem__, default=None)
        self.codec = Codec(best or new_marker())

    def name(self, kind: Kind, number: int) -> str:
        """Return a file's path."""
        return f"{self.directory}/{number:010d}.{kind.value}"

    def resize(self, number: int, size: int) -> int:
        """Update the remembered size of segment file `number`, and return the previous size.

        A size of 0 means that the file does not exist.
        """
        previous = self.segment_sizes.pop(number, 0)
        self.segment_bytes += size - previous
        if size:
            self.segment_sizes[number] = size
        return previous

    def create(self, kind: Kind, number: int, suffix: str = "") -> File:
        """Create a file and write its header, without syncing. If `OSError` is raised, no file is left."""
        name = self.name(kind, number) + suffix
        file = self.disk.create(name)
        try:
            file.append([encode_file_head(FileHead(number, self.codec.marker), kind.magic)])
        except OSError:
            file.close()
            self.disk.unlink(name)
            raise
        return file

    def recover(self, file: IndexFile, report: RecoveryReport) -> Iterator[tuple[Scanner, list[ScannedRecord]]]:
        """Scan a journal or segment file during recovery, and yield its valid records in lists.

        Each list comes with the `Scanner` from which the record bodies can be read. Damage is added to `report`. An
        incomplete write at the end of the file is cut off, and the file is synced.
        """
        handle = self.disk.open(self.name(file.kind, file.number))
        try:
            self._health.settle(handle)
            report.files += 1
            report.size_bytes += handle.size()
            if file.head is None:
                report.add([Damage(handle.name, 0, FILE_HEAD_SIZE, "", torn=handle.size() == FILE_HEAD_SIZE)])
            scanner = Scanner(handle, self.codec)
            for block in scanner.blocks():
                yield scanner, block
            report.add(scanner.damages)
            if scanner.damages and scanner.damages[-1].torn:
                handle.truncate(scanner.damages[-1].offset)
                self._health.sync(handle)
            if file.kind is Kind.SEGMENT:
                self.resize(file.number, handle.size())
        finally:
            handle.close()

    def _list_files(self) -> Iterator[IndexFile]:
        for name in self.disk.names(self.directory):
            if name.endswith(UNFINISHED) and _NAME.fullmatch(name.removesuffix(UNFINISHED)):
                self.disk.unlink(f"{self.directory}/{name}")
            elif match := _NAME.fullmatch(name):
                kind = Kind(match[2])
                full = f"{self.directory}/{name}"
                handle = self.disk.open(full)
                try:
                    head = decode_file_head(handle.pread(FILE_HEAD_SIZE, 0), full, kind.magic)
                    guess = None if head else guess_marker(handle)
                finally:
                    handle.close()
                if handle.size() < FILE_HEAD_SIZE:
                    # A crash interrupted its creation. Records appended to it would not be found again.
                    self.disk.unlink(full)
                else:
                    yield IndexFile(kind, int(match[1]), head, guess)
