"""The journal of a queue on its disk: the file that is appended to, and those that a checkpoint has not deleted yet."""

from contextlib import suppress
from itertools import chain
from time import perf_counter
from typing import NamedTuple

from forebay.msgstore.disk import File
from forebay.msgstore.errors import DiskFullError, MessageStoreError, StoreFailedError
from forebay.msgstore.indexfile import IndexDirectory, Kind
from forebay.msgstore.stats import QueueIndexStats
from forebay.msgstore.writer import NO_SPACE


class DiskHealth:
    """Makes errors of the disk ours, and remembers the one that is final."""

    def __init__(self, directory: str, stats: QueueIndexStats) -> None:
        self._directory = directory
        self._stats = stats
        self._failed: StoreFailedError | None = None

    def check(self) -> None:
        """Raise `StoreFailedError` when the disk has failed before: what is on it is unknown."""
        if self._failed:
            raise self._failed

    def translate_error(self, error: OSError) -> MessageStoreError:
        """What an error of a write means: a full disk, or the end."""
        if error.errno in NO_SPACE:
            return DiskFullError(f"no room for {self._directory} ({error}): free space or enlarge the volume")
        return self._fail(error)

    def sync(self, file: File) -> None:
        """Make a file durable. Raises `StoreFailedError`: a sync that failed is never tried again."""
        begun = perf_counter()
        try:
            file.datasync()
        except OSError as error:
            raise self._fail(error) from error
        self._stats.syncs += 1
        self._stats.sync_seconds += perf_counter() - begun

    def _fail(self, error: OSError) -> StoreFailedError:
        if self._failed is None:
            self._failed = StoreFailedError(f"the disk failed under {self._directory} ({error}): check it, restart")
        return self._failed


class JournalPosition(NamedTuple):
    """What happened up to one instant; it stays good however often its write fails."""

    upto: int
    """Happenings, counted from when the index was opened."""


class JournalChange(NamedTuple):
    """Records of one call."""

    buffers: list[bytes]
    """Octets of the records, end to end."""
    records: int


class JournalBuffer:
    """Happenings in their order. Its user locks."""

    def __init__(self) -> None:
        self._waiting: list[JournalChange] = []
        self._popped = 0
        self.journaled = 0
        """Records since the last checkpoint, written or not."""

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def waiting_records(self) -> int:
        """Number of records that are not written yet."""
        return sum(change.records for change in self._waiting)

    def add(self, buffers: list[bytes], records: int) -> None:
        """Something happened."""
        self._waiting.append(JournalChange(buffers, records))
        self.journaled += records

    def mark(self) -> JournalPosition:
        """All that happened up to now."""
        return JournalPosition(self._popped + len(self._waiting))

    def pop_until(self, taken: JournalPosition) -> list[JournalChange]:
        """Take out what is covered and still waits."""
        count = max(0, taken.upto - self._popped)
        changes, self._waiting = self._waiting[:count], self._waiting[count:]
        self._popped += len(changes)
        return changes

    def put_back(self, changes: list[JournalChange]) -> None:
        """It was not written after all."""
        self._waiting[:0] = changes
        self._popped -= len(changes)


def join_records(changes: list[JournalChange]) -> bytes:
    """All their records as one piece."""
    return b"".join(chain.from_iterable(change.buffers for change in changes))


class Journal:
    """Opened after recovery. Its user locks.

    numbers: of the journals that recovery has found, ascending.
    """

    def __init__(self, files: IndexDirectory, numbers: list[int], health: DiskHealth) -> None:
        self._files = files
        self._numbers = numbers
        self._health = health
        self._file = self._last() if numbers else self._create(b"")
        self.unsynced = False
        """Something was appended and is not durable yet."""

    def append(self, records: bytes) -> None:
        """Add records at the end. Raises `OSError`: none of them counts then."""
        self._file.append([records])
        self.unsynced = True

    def sync(self) -> None:
        """Make durable what was appended. Raises `StoreFailedError`."""
        if self.unsynced:
            self._health.sync(self._file)
            self.unsynced = False

    def replace(self, start: bytes) -> None:
        """Begin anew with these records, and delete all before, which the segments have by now.

        Raises `OSError`: the old journal goes on.
        """
        old, file = list(self._numbers), self._file
        self._file = self._create(start)
        file.close()
        for number in old:
            self._files.disk.unlink(self._files.name(Kind.JOURNAL, number))
            self._numbers.remove(number)
        # An old journal that came back would publish again what nobody remembers to be acknowledged.
        self._files.disk.sync_folder(self._files.directory)
        self.unsynced = False

    def size(self) -> int:
        """Octets of the file."""
        return self._file.size()

    def close(self) -> None:
        """Close the file."""
        self._file.close()

    def _last(self) -> File:
        return self._files.disk.open(self._files.name(Kind.JOURNAL, self._numbers[-1]))

    def _create(self, start: bytes) -> File:
        number = self._numbers[-1] + 1 if self._numbers else 0
        file = self._files.create(Kind.JOURNAL, number)
        self._numbers.append(number)
        try:
            if start:
                file.append([start])
                self._health.sync(file)
            self._files.disk.sync_folder(self._files.directory)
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
