"""Appends commits to the write-ahead log, and tracks which indexes each of its files is needed for."""

import errno
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from threading import Lock
from typing import Protocol

from forebay.msgstore.bodies.deferred import DeferredBodies
from forebay.msgstore.bodies.flying_writes import Put
from forebay.msgstore.disk import Disk, File
from forebay.msgstore.disk_health import DiskFault, DiskHealth
from forebay.msgstore.errors import StoreClosedError
from forebay.msgstore.queue_index.journal import JournalPosition, Removals, Urgent, coalesce
from forebay.msgstore.queue_index.records import ACKNOWLEDGE, DELIVER
from forebay.msgstore.record import FILE_HEAD_SIZE, HEAD_SIZE, ID_SIZE, Codec, new_marker
from forebay.msgstore.recovery_report import RecoveryReport
from forebay.msgstore.reserve import NO_SPACE, Reserve
from forebay.msgstore.scan import Damage
from forebay.msgstore.stats import QueueIndexStats
from forebay.msgstore.wal.files import DIRECTORY, LogDirectory, LogReader, log_name
from forebay.msgstore.wal.records import ERASURE, Change, Commit, Section, encode_commit
from forebay.msgstore.wal.synced_size import SyncedSizeWriter

ITEM_WEIGHT = 100
"""Bytes that each item of a record counts beyond its size, for the memory and the time to replay it."""
REMOVALS = frozenset({DELIVER, ACKNOWLEDGE})
"""The kinds of change that help to free space."""

_NO_ID = bytes(ID_SIZE)


class LogWriter(Protocol):
    """An index whose changes go to the log."""

    directory: str
    section: int
    """The number of its last section."""
    unlogged: list[Change]
    """The changes for its next section. Other threads may only append to them."""

    def note_logged(self, changes: list[Change]) -> None:
        """Handle the section that has just been appended."""

    def note_moved(self, seqs: range) -> None:
        """Remove entries whose move has just become durable."""


_Sections = dict[LogWriter, tuple[str, int, list[Change]]]


@dataclass
class LogFile:
    """What is known about one file."""

    number: int
    size: int = FILE_HEAD_SIZE
    weight: int = 0
    bodies_stored: bool = False
    """The message store has written those of its bodies that are still needed."""
    sections: dict[str, int] = field(default_factory=dict)
    """The number of the last section of each index, by directory."""


class WriteAheadLog:
    """The log of a data directory. Exhaust `recover` first.

    Methods block and are thread-safe. They raise `DiskFullError`, after which nothing has changed, or
    `StoreFailedError`, which is fatal.
    """

    def __init__(self, disk: Disk, bodies: DeferredBodies, reserve: Reserve, fault: DiskFault) -> None:
        self.report = RecoveryReport()
        self.stats = QueueIndexStats()
        self.files: list[LogFile] = []
        """Oldest first. The list is replaced, never changed in place."""
        self.current = LogFile(0)
        """The file that records are appended to; number 0 while there is none."""
        self.unsynced = False
        self.records = 0
        """The stamp of the last record."""
        self.weight = 0
        """The weight of all records that have been appended since the start."""
        self._first_unsynced = 0
        """The stamp of the oldest record that is not durable, while there is one."""
        self.has_gap = False
        """Recovery has passed over lost records."""
        self._disk = disk
        self._bodies = bodies
        self._reserve = reserve
        self._directory = LogDirectory(disk)
        self._codec = Codec(new_marker())
        self._health = DiskHealth(disk, DIRECTORY, self.stats, fault)
        self._file: File | None = None
        self._synced_size: SyncedSizeWriter | None = None
        self._changed: dict[str, None] = {}
        self._closed = False
        self._append_lock = Lock()
        """Guards the current file."""
        self._directory_lock = Lock()
        """Held while files are created or deleted, which commits do not wait for. Take it first."""

    # Reading
    def recover(self) -> Iterator[Commit]:
        """Yield the stored commits. Also report damage, truncate a torn tail and sync the files."""
        self.report.add([Damage(name, 0, 0, "", torn=False) for name in self._directory.missing])
        for number in self._directory.numbers:
            self.has_gap |= any(name < log_name(number) for name in self._directory.missing)
            with closing(self._disk.open(log_name(number))) as file:
                yield from self._recover_file(file, LogFile(number))

    def _recover_file(self, file: File, found: LogFile) -> Iterator[Commit]:
        self._health.settle(file)
        reader = LogReader(file, synced_size=self._directory.synced_size(found.number))
        previous = self.files[-1] if self.files else None
        # Otherwise the records before this file may have been deleted, because they were no longer needed.
        continues = bool(previous and previous.number + 1 == found.number and previous.size > FILE_HEAD_SIZE)
        for stamp, commit in reader.commits():
            if stamp != self.records + 1:
                if any(FILE_HEAD_SIZE <= damage.offset < reader.offset for damage in reader.damages):
                    self.has_gap = True
                elif previous and continues:
                    self.has_gap = True
                    self.report.add([Damage(log_name(previous.number), previous.size, 0, "", torn=False)])
            self.records = stamp
            for directory, number, _ in commit.sections:
                found.sections[directory] = number
            yield commit
        self.report.add(reader.damages)
        if reader.damages and reader.damages[-1].torn:
            file.truncate(reader.damages[-1].offset)
            self._health.sync(file)
        found.size = file.size()
        self.files = [*self.files, found]

    def ends_before(self, number: int, size: int) -> bool:
        """Return whether recovery has found the file with this number shorter than a size."""
        return any(each.number == number and each.size < size for each in self.files if each is not self.current)

    def sections_of(self, directory: str, after: int) -> Iterator[Section]:
        """Yield the sections of a closed index that have a number above `after`."""
        for each in self.files:
            if each.sections.get(directory, 0) > after:
                with closing(self._disk.open(log_name(each.number))) as file:
                    for _, commit in LogReader(file).commits():
                        yield from (section for section in commit.sections if section.directory == directory)

    def last_section(self, directory: str) -> int:
        """Return the highest number of a directory's sections, or 0. It does not block."""
        return max((each.sections.get(directory, 0) for each in self.files), default=0)

    # Writing
    def append(
        self,
        indexes: Iterable[LogWriter],
        bodies: Sequence[Put] = (),
        *,
        sync: bool,
        mode: type[JournalPosition] = JournalPosition,
        moved: Sequence[tuple[LogWriter, range]] = (),
    ) -> None:
        """Write the unlogged changes of these indexes, and bodies, as one record. `mode` applies on a full disk.

        The record also acknowledges the `moved` entries, which their indexes keep until then. It is then always synced,
        because a checkpoint or the release of their bodies could otherwise make their removal durable without it.
        """
        if self._file is None:
            self.rotate()
        with self._append_lock:
            self._health.check()
            sections: _Sections = {}
            for index in indexes:
                changes = index.unlogged.copy()
                if mode is Removals:
                    changes = [change for change in changes if change[0] in REMOVALS]
                if changes:
                    sections[index] = index.directory, index.section + 1, changes
            content = _with_acknowledgements(sections, moved) if moved else sections
            if content or bodies:
                self._write(bodies, [*content.values()], urgent=mode is Urgent)
            if sync or moved:
                self._sync()
            # Under the lock, so that whoever has rotated the log knows everything that the old file holds.
            if bodies:
                self._bodies.add(bodies)
            for index, seqs in moved:  # First, or a checkpoint could claim a section that it does not include.
                index.note_moved(seqs)
            for index, (directory, number, _) in content.items():
                self.current.sections[directory] = number
                index.note_logged(sections[index][2] if index in sections else [])
                self._changed[directory] = None

    def take_changed(self) -> list[str]:
        """Return the directories that have got sections since the last call. It does not block."""
        # One at a time, because another thread may be adding some.
        return [self._changed.popitem()[0] for _ in range(len(self._changed))]

    def _write(self, bodies: Sequence[Put], sections: list[tuple[str, int, list[Change]]], *, urgent: bool) -> None:
        if (file := self._file) is None:
            raise StoreClosedError("the write-ahead log is closed")
        items = encode_commit(bodies, sections)
        size = sum(map(len, items))
        content = coalesce(items, size)
        record = [self._codec.head(_NO_ID, content, size, self.records + 1), *content]
        try:
            if self._reserve.in_use and not self._reserve.restore():
                raise OSError(errno.ENOSPC, "the remaining space is reserved for consumers")
            file.append(record)
        except OSError as error:
            frees_space = not bodies and all(change[0] in REMOVALS for _, _, changes in sections for change in changes)
            with self._translating():
                if error.errno in NO_SPACE and frees_space:
                    self._reserve.retry(lambda: file.append(record), size)
                elif error.errno in NO_SPACE and urgent:
                    self._reserve.make_room(size)
                    file.append(record)
                else:
                    raise
        self.records += 1
        if not self.unsynced:
            self._first_unsynced = self.records
        self.unsynced = True
        self.current.size += HEAD_SIZE + size
        weight = size + ITEM_WEIGHT * len(items)
        self.current.weight += weight
        self.weight += weight

    def append_erasure(self, directory: str) -> None:
        """Record durably that the sections of a directory so far belong to an index that has been deleted."""
        if self._file is None:
            self.rotate()
        with self._append_lock:
            self._health.check()
            number = self.last_section(directory) + 1
            self._write((), [(directory, number, [ERASURE])], urgent=True)
            self._sync()
            self.current.sections[directory] = number

    def sync(self) -> None:
        """Make all records durable."""
        with self._append_lock:
            self._health.check()
            self._sync()

    def sync_through(self, stamp: int) -> None:
        """Make the records up to a stamp durable. If they are, it does not wait for a commit in progress."""
        if self.unsynced and self._first_unsynced <= stamp:
            self.sync()

    def _sync(self) -> None:
        if self.unsynced and self._file:
            self._health.sync(self._file)
            self.unsynced = False
            if self._synced_size:
                self._synced_size.record(self.current.size)

    def save_synced_size(self) -> None:
        """Let the record of what is synced survive a power loss. Commits do not wait for it."""
        with self._directory_lock:
            if self._synced_size:
                self._synced_size.sync()

    # Files
    def rotate(self) -> None:
        """Continue in a new file."""
        with self._directory_lock, self._translating():
            if self._closed:
                raise StoreClosedError("the write-ahead log is closed")
            self._health.check()
            number, file, synced_size = self._reserve.retry(lambda: self._directory.create(self._codec.marker))
            self._switch(file, synced_size, LogFile(number))

    def _switch(self, file: File | None, synced_size: SyncedSizeWriter | None, current: LogFile) -> None:
        with self._append_lock:
            try:
                self._health.check()
                self._sync()
            finally:
                if self._file:
                    self._file.close()
                if self._synced_size:
                    self._synced_size.close()
                self._file = file
                self._synced_size = synced_size
                self.current = current
                if file:
                    self.files = [*self.files, current]

    def delete(self, files: Sequence[LogFile]) -> None:
        """Delete former files whose content is stored elsewhere, or is made obsolete by later records."""
        self.sync()
        numbers = [each.number for each in files]
        with self._directory_lock, self._translating():
            self._reserve.retry(lambda: self._directory.delete(numbers))
            self.files = [each for each in self.files if each.number not in numbers]

    def close(self) -> None:
        """Sync and close the current file. Files can still be deleted afterwards."""
        with self._directory_lock:
            self._closed = True
            self._switch(None, None, LogFile(0))

    @contextmanager
    def _translating(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise self._health.translate_error(error) from error


def _with_acknowledgements(sections: _Sections, moved: Sequence[tuple[LogWriter, range]]) -> _Sections:
    """Return a copy of the sections, with acknowledgements at their ends."""
    extended = {index: (directory, number, [*changes]) for index, (directory, number, changes) in sections.items()}
    for index, seqs in moved:
        _, _, changes = extended.setdefault(index, (index.directory, index.section + 1, []))
        changes.append((ACKNOWLEDGE, seqs.start, len(seqs), 0))
    return extended
