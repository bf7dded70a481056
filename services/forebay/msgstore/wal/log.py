"""The write-ahead log, to which all queue indexes of a data directory append their commits.

It also tracks which indexes have changes in each log file.
"""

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
"""Estimated cost of replaying one item of a write-ahead log record, in addition to the item's size.

An item is, for example, a message body or an index change. The cost is in bytes, and covers both memory and time.
"""
REMOVALS = frozenset({DELIVER, ACKNOWLEDGE})
"""The kinds of index change that consuming messages causes: deliveries and acknowledgements.

They help to free disk space, so they are treated specially on a full disk.
"""

_NO_ID = bytes(ID_SIZE)


class LogWriter(Protocol):
    """The interface of a queue index whose changes are written to the shared write-ahead log."""

    directory: str
    section: int
    """Serial number of the last set of changes (section) that this index wrote to the write-ahead log."""
    unlogged: list[Change]
    """The changes that the index will contribute to its next log record. Other threads may only append to the list."""

    def note_logged(self, changes: list[Change]) -> None:
        """Record that these changes of the index have just been appended to the write-ahead log."""

    def note_moved(self, seqs: range) -> None:
        """Remove the messages in `seqs` from this queue, because their move to another queue is now durable."""


_Sections = dict[LogWriter, tuple[str, int, list[Change]]]


@dataclass
class LogFile:
    """The size and contents of one write-ahead log file, as tracked in memory."""

    number: int
    size: int = FILE_HEAD_SIZE
    weight: int = 0
    bodies_stored: bool = False
    """Whether the message bodies in this log file have been copied to the message store.

    Bodies that are no longer needed are not copied.
    """
    sections: dict[str, int] = field(default_factory=dict)
    """The serial number of each index's last set of changes (section) in this file, by index directory."""


class WriteAheadLog:
    """The write-ahead log that the queue indexes of one data directory share.

    Iterate over `recover` to its end before calling any other method. Methods block and are thread-safe. They raise
    `DiskFullError` if the disk is full, and have then changed nothing. They raise `StoreFailedError` for a fatal disk
    error.
    """

    def __init__(self, disk: Disk, bodies: DeferredBodies, reserve: Reserve, fault: DiskFault) -> None:
        self.report = RecoveryReport()
        self.stats = QueueIndexStats()
        self.files: list[LogFile] = []
        """The log files, oldest first. The list is replaced, never changed in place."""
        self.current = LogFile(0)
        """The log file to which records are being appended, or a placeholder with the number 0 if there is none."""
        self.unsynced = False
        self.records = 0
        """The serial number of the last record in the write-ahead log. Each record holds one commit."""
        self.weight = 0
        """The amount of data appended to the log since the start, as an estimate of the cost of replaying it.

        It is the bytes of all records, plus `ITEM_WEIGHT` for each item (such as a message body or an index change) in
        them.
        """
        self._first_unsynced = 0
        """The serial number of the oldest log record that is not synced yet. Valid only while `unsynced` is true."""
        self.has_gap = False
        """Whether recovery skipped missing or damaged log records and continued with a later part of the log."""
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
        """Lock that is held while the current log file is appended to, synced, or replaced by a new one."""
        self._directory_lock = Lock()
        """Lock that is held while log files are created or deleted.

        It is separate from `_append_lock`, so that commits need not wait for that work. Acquire it before
        `_append_lock`.
        """

    # Reading
    def recover(self) -> Iterator[Commit]:
        """Read the write-ahead log at startup, and yield its commits in order.

        This also reports damage, cuts off an incomplete write at the end, and syncs the files.
        """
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

    def sections_of(self, directory: str, after: int) -> Iterator[Section]:
        """Read from the log the changes of the closed queue index in `directory`, one commit's share at a time.

        Each share is a numbered `Section`. All sections with a number above `after` are yielded. Earlier ones are
        yielded too if they are in the same log file as one of those.
        """
        for log_file in self.files:
            if log_file.sections.get(directory, 0) > after:
                with closing(self._disk.open(log_name(log_file.number))) as file:
                    for _, commit in LogReader(file).commits():
                        yield from (section for section in commit.sections if section.directory == directory)

    def last_section(self, directory: str) -> int:
        """Return the serial number of an index's last logged set of changes (section), or 0. It does not block."""
        return max((file.sections.get(directory, 0) for file in self.files), default=0)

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
        """Append one log record with these message bodies and the pending changes of these queue indexes.

        `mode` matters on a full disk. `Removals` writes only deliveries and acknowledgements, and `Urgent` may use the
        emergency reserve of disk space.

        `moved` lists entries that are moving to another queue. The record acknowledges them, and their indexes keep
        them until then. A record with such entries is always synced. Otherwise, a checkpoint or the deletion of their
        bodies could make their removal durable before the move is.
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
        """Return the directories of the indexes that have logged changes since the last call. It does not block."""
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
        """Record durably that the changes logged so far for a directory belong to an index that has been deleted."""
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
        """Sync the write-ahead log if a record with a serial number up to `stamp` is not durable yet.

        Otherwise return at once, without waiting for a commit in progress.
        """
        if self.unsynced and self._first_unsynced <= stamp:
            self.sync()

    def _sync(self) -> None:
        if self.unsynced and self._file:
            self._health.sync(self._file)
            self.unsynced = False
            if self._synced_size:
                self._synced_size.record(self.current.size)

    def save_synced_size(self) -> None:
        """Sync the companion file in which the log stores how many bytes of its current file are durable.

        Commits do not wait for this sync.
        """
        with self._directory_lock:
            if self._synced_size:
                self._synced_size.sync()

    # Files
    def rotate(self) -> None:
        """Start a new write-ahead log file, to which all further records are appended."""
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
        """Sync the write-ahead log, and delete the given old log files.

        The data in those files must already be stored elsewhere, or have been made obsolete by later log records.
        """
        self.sync()
        numbers = [file.number for file in files]
        with self._directory_lock, self._translating():
            self._reserve.retry(lambda: self._directory.delete(numbers))
            self.files = [file for file in self.files if file.number not in numbers]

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
    """Return a copy of each index's pending changes, with an acknowledgement added for each range in `moved`.

    `moved` lists the entries that are moving to another queue.
    """
    extended = {index: (directory, number, [*changes]) for index, (directory, number, changes) in sections.items()}
    for index, seqs in moved:
        _, _, changes = extended.setdefault(index, (index.directory, index.section + 1, []))
        changes.append((ACKNOWLEDGE, seqs.start, len(seqs), 0))
    return extended
