"""A queue index's write-ahead journal and its in-memory buffer."""

import errno
from bisect import bisect_left
from collections.abc import Sequence
from contextlib import suppress
from operator import attrgetter
from typing import NamedTuple

from forebay.msgstore.disk import File
from forebay.msgstore.disk_health import DiskHealth
from forebay.msgstore.errors import StoreFailedError
from forebay.msgstore.queue_index.entry_batch import EntryBatch
from forebay.msgstore.queue_index.files import IndexDirectory, Kind
from forebay.msgstore.record import FILE_HEAD_SIZE

MAX_JOINED_BYTES = 4 << 20

_POSITION = attrgetter("position")


class JournalPosition(NamedTuple):
    """A position in the journal buffer. It stays valid if writing up to it fails."""

    upto: int
    """The number of changes since the index was opened."""


class Urgent(JournalPosition):
    """A position up to which new entries may take disk space from the reserve, because they free other space."""

    __slots__ = ()


class Removals(JournalPosition):
    """A position up to which only acknowledgements and deliveries are written. Entries and marks stay buffered."""

    __slots__ = ()


class JournalChange(NamedTuple):
    """The records produced by one call to the index."""

    position: int
    buffers: list[bytes]
    """The encoded records, to be concatenated."""
    records: int
    size: int
    """Bytes of the buffers."""
    entries: EntryBatch | None = None
    mark: tuple[bytes, int] | None = None


class JournalBuffer:
    """Changes that have not been written to the journal yet, in order. Not thread-safe."""

    def __init__(self) -> None:
        self.waiting: list[JournalChange] = []
        self._added = 0
        self.journaled = 0
        """Records since the last checkpoint, whether written or not."""

    def add(self, record: bytes, mark: tuple[bytes, int] | None = None) -> None:
        """Append a change that consists of one record."""
        self.waiting.append(JournalChange(self._added, [record], 1, len(record), None, mark))
        self._added += 1
        self.journaled += 1

    def add_entries(self, buffers: list[bytes], size: int, entries: EntryBatch) -> None:
        """Append a change that publishes entries."""
        self.waiting.append(JournalChange(self._added, buffers, len(entries.ids), size, entries))
        self._added += 1
        self.journaled += len(entries.ids)

    def end(self) -> JournalPosition:
        """Return the current end position."""
        return JournalPosition(self._added)

    def until(self, taken: JournalPosition) -> list[JournalChange]:
        """Return the changes that a position selects."""
        changes = self.waiting[: bisect_left(self.waiting, taken.upto, key=_POSITION)]
        if isinstance(taken, Removals):
            return [change for change in changes if change.entries is None and change.mark is None]
        return changes

    def remove(self, changes: Sequence[JournalChange]) -> None:
        """Remove changes that `until` has returned, once they are written."""
        if not changes or self.waiting[len(changes) - 1] is changes[-1]:
            del self.waiting[: len(changes)]
        else:
            written = set(map(_POSITION, changes))
            self.waiting = [change for change in self.waiting if change.position not in written]


def coalesce(buffers: list[bytes], size: int) -> list[bytes]:
    """Join buffers of this total size, which makes writing them faster, unless the copy would be large."""
    return [b"".join(buffers)] if size <= MAX_JOINED_BYTES else buffers


class Journal:
    """The current journal file, and older ones that no checkpoint has deleted yet. Not thread-safe.

    `numbers` lists the journals that recovery found, in ascending order.
    """

    def __init__(self, files: IndexDirectory, numbers: list[int], health: DiskHealth) -> None:
        self._files = files
        self._numbers = numbers
        self._health = health
        self._file: File | None = self._last() if numbers else self._create(b"")
        """None while it is released."""
        self._size = self._file.size()
        self._closed = False
        self.initial_size = FILE_HEAD_SIZE
        """The part of the size that a checkpoint would write again."""
        self.unsynced = False
        """Whether there are appended records that have not been synced."""

    def append(self, records: Sequence[bytes]) -> None:
        """Append records. If `OSError` is raised, none were appended."""
        if self._closed:
            raise OSError(errno.EBADF, "the journal is closed")
        file = self._file = self._file or self._last()
        file.append(records)
        self._size = file.size()
        self.unsynced = True

    def sync(self) -> None:
        """Sync the appended records. Raises `StoreFailedError`."""
        if self.unsynced and self._file:
            self._health.sync(self._file)
            self.unsynced = False

    def replace(self, start: bytes) -> None:
        """Start a new journal with the records in `start`. After an `OSError`, the old one stays in use."""
        file = self._file
        self._file = self._create(start)
        self._size = self.initial_size = self._file.size()
        if file:
            file.close()
        self.unsynced = False

    def delete_former(self) -> None:
        """Delete the journals that a durable one has replaced. Raises `OSError`."""
        for number in self._numbers[:-1]:
            self._files.disk.unlink(self._files.name(Kind.JOURNAL, number))
            self._numbers.remove(number)
        # If an old journal reappeared after a crash, it would republish acknowledged entries.
        self._health.sync_directory()

    def size(self) -> int:
        """Return the size of the current file in bytes."""
        return self._size

    def release(self) -> None:
        """Give up the file descriptor until the next append. Raises `StoreFailedError`.

        It syncs first, because a write error might not be reported to a descriptor that is opened later.
        """
        self.sync()
        self._close_file()

    def close(self) -> None:
        """Close the file for good."""
        self._closed = True
        self._close_file()

    def _close_file(self) -> None:
        file, self._file = self._file, None
        if file:
            file.close()

    def _last(self) -> File:
        return self._files.disk.open(self._files.name(Kind.JOURNAL, self._numbers[-1]))

    def _create(self, start: bytes) -> File:
        number = self._numbers[-1] + 1 if self._numbers else 0
        file = self._files.create(Kind.JOURNAL, number)
        self._numbers.append(number)
        try:
            if number:  # It replaces another.
                file.append([start])
                self._health.sync(file)
            self._health.sync_directory()
        except StoreFailedError:
            file.close()
            raise
        except OSError:
            file.close()
            self._numbers.remove(number)
            with suppress(OSError):
                self._files.disk.unlink(file.name)
            raise
        return file
