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
    """A position in a queue index's buffer of changes, which tells `write` how many of them to write.

    The position stays valid if that write fails.
    """

    upto: int
    """The end of the changes to write, given as a count of all changes since the queue index was opened."""


class Urgent(JournalPosition):
    """A `JournalPosition` that allows the write up to it to use the emergency reserve of disk space.

    It is for new messages that free disk space elsewhere once they are written.
    """

    __slots__ = ()


class Removals(JournalPosition):
    """A `JournalPosition` that restricts the write up to it to acknowledgements and delivery counts.

    New messages and updates of the queue's named counters stay in the buffer.
    """

    __slots__ = ()


class JournalChange(NamedTuple):
    """One change to a queue index, such as a publish or an acknowledgement, encoded as journal records."""

    position: int
    buffers: list[bytes]
    """The encoded records, to be concatenated."""
    records: int
    size: int
    """Total size in bytes of the encoded journal records in `buffers`."""
    entries: EntryBatch | None = None
    mark: tuple[bytes, int] | None = None


class JournalBuffer:
    """Changes that have not been written to the journal yet, in order. Not thread-safe."""

    def __init__(self) -> None:
        self.waiting: list[JournalChange] = []
        self._added = 0
        self.journaled = 0
        """Number of journal records added since the last checkpoint, including those not yet written to disk."""

    def add(self, record: bytes, mark: tuple[bytes, int] | None = None) -> None:
        """Buffer one encoded record for writing to the journal.

        If the record sets one of the queue's named counters, `mark` has the name and the value.
        """
        self.waiting.append(JournalChange(self._added, [record], 1, len(record), None, mark))
        self._added += 1
        self.journaled += 1

    def add_entries(self, buffers: list[bytes], size: int, entries: EntryBatch) -> None:
        """Append a change that publishes entries."""
        self.waiting.append(JournalChange(self._added, buffers, len(entries.ids), size, entries))
        self._added += 1
        self.journaled += len(entries.ids)

    def end(self) -> JournalPosition:
        """Return a `JournalPosition` that covers all changes added to the buffer so far."""
        return JournalPosition(self._added)

    def until(self, taken: JournalPosition) -> list[JournalChange]:
        """Return the buffered changes that come before the journal position `taken`.

        If `taken` is of the subclass `Removals`, return only acknowledgements and delivery counts.
        """
        changes = self.waiting[: bisect_left(self.waiting, taken.upto, key=_POSITION)]
        if isinstance(taken, Removals):
            return [change for change in changes if change.entries is None and change.mark is None]
        return changes

    def remove(self, changes: Sequence[JournalChange]) -> None:
        """Remove changes from the buffer after they were written to the journal.

        `changes` must be a result of `until`.
        """
        if not changes or self.waiting[len(changes) - 1] is changes[-1]:
            del self.waiting[: len(changes)]
        else:
            written = set(map(_POSITION, changes))
            self.waiting = [change for change in self.waiting if change.position not in written]


def coalesce(buffers: list[bytes], size: int) -> list[bytes]:
    """Join write buffers into one for a faster write, unless their total `size` is too large to copy."""
    return [b"".join(buffers)] if size <= MAX_JOINED_BYTES else buffers


class Journal:
    """The append-only file in which a queue index records its changes between checkpoints.

    The object also tracks older journal files until a checkpoint deletes them. `numbers` lists the file numbers that
    recovery found, in ascending order. Not thread-safe.
    """

    def __init__(self, files: IndexDirectory, numbers: list[int], health: DiskHealth) -> None:
        self._files = files
        self._numbers = numbers
        self._health = health
        self._file: File | None = self._last() if numbers else self._create(b"")
        """The open journal file, or None while its descriptor is released."""
        self._size = self._file.size()
        self._closed = False
        self.initial_size = FILE_HEAD_SIZE
        """Bytes that the journal's file header and initial records take.

        A checkpoint cannot free these bytes, because it writes them again in the new journal.
        """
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
        """Switch to a new journal file that begins with the encoded records in `start`.

        If this raises `OSError`, the old file stays in use.
        """
        file = self._file
        self._file = self._create(start)
        self._size = self.initial_size = self._file.size()
        if file:
            file.close()
        self.unsynced = False

    def delete_former(self) -> None:
        """Delete all journal files except the current one, which must already be durable. Raises `OSError`."""
        for number in self._numbers[:-1]:
            self._files.disk.unlink(self._files.name(Kind.JOURNAL, number))
            self._numbers.remove(number)
        # If an old journal reappeared after a crash, it would republish acknowledged entries.
        self._health.sync_directory()

    def size(self) -> int:
        """Return the size of the current file in bytes."""
        return self._size

    def release(self) -> None:
        """Close the journal's file descriptor until the next append. Raises `StoreFailedError`.

        The file is synced first, because a write error might not be reported to a descriptor that is opened later.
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
