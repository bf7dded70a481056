"""An append-only journal of the peers' progress through the feed log.

It records which articles each peer no longer needs, and each peer's checkpoint. All changes of one flush of the feed
log share one write and one sync. When the journal grows too large, it is replaced by a snapshot of the current state.
"""

from collections.abc import Iterable
from contextlib import suppress

from forebay.feed_log_format.frames import header
from forebay.feed_log_format.releases import DIRECTORY, KIND, checkpoints, journal_name, releases, runs
from forebay.msgstore.disk import Disk, File
from forebay.outfeed.log.disk_files import disk_failure, sync_names, write_fresh
from forebay.outfeed.log.ownership import PendingChanges

MIN_GROWTH = 1 << 20
"""Minimum bytes that must be appended to the journal before it is replaced with a snapshot of the state."""


def changes(pending: PendingChanges) -> list[bytes]:
    """Encode the peers' unsaved progress through the feed log as records to append to the journal file.

    The progress consists of new checkpoints, and of the articles that each peer no longer needs.
    """
    frames = list(checkpoints(pending.checkpoints))
    for (number, peer), slots in pending.releases.items():
        frames += releases(number, peer, runs(slots))
    return frames


class OwnershipJournal:
    """The open journal file that records each peer's progress through the feed log.

    Only one thread may use it at a time.
    """

    def __init__(self, disk: Disk, number: int, file: File, state_size: int) -> None:
        self._disk = disk
        self._number = number
        self._file = file
        self._state_size = state_size

    @classmethod
    def create(cls, disk: Disk, number: int, frames: Iterable[bytes]) -> OwnershipJournal:
        """Atomically create a journal file that contains the encoded records `frames`.

        Raises `OSError` if it was not created, or `StoreFailedError` if the result is unknown.
        """
        name = journal_name(number)
        write_fresh(disk, f"{name}.new", [header(KIND, number), *frames])
        disk.rename(f"{name}.new", name)
        sync_names(disk, DIRECTORY)
        return cls.open(disk, number)

    @classmethod
    def open(cls, disk: Disk, number: int) -> OwnershipJournal:
        """Open the journal file with this number for appending. The file must not end in a partly written record."""
        file = disk.open(journal_name(number))
        return cls(disk, number, file, file.size())

    @property
    def grown(self) -> bool:
        """Whether the journal file has grown enough to be replaced by a snapshot."""
        return self._file.size() - self._state_size > max(MIN_GROWTH, self._state_size)

    def append(self, frames: list[bytes]) -> None:
        """Append the encoded records `frames` to the journal file, and sync it.

        Raises `OSError` if nothing was written, or `StoreFailedError` if the result is unknown.
        """
        self._file.append([b"".join(frames)])
        try:
            self._file.datasync()
        except OSError as error:
            raise disk_failure(error) from error

    def replace(self, frames: Iterable[bytes]) -> None:
        """Replace the journal file with a new one that begins with the encoded records `frames`.

        Raises `OSError` if the old journal remains in use, or `StoreFailedError` if the result is unknown.
        """
        successor = self.create(self._disk, self._number + 1, frames)
        self.close()
        with suppress(OSError):  # the next start removes it
            self._disk.unlink(self._file.name)
        self._number, self._file, self._state_size = successor._number, successor._file, successor._state_size

    def close(self) -> None:
        """Close the file."""
        self._file.close()
