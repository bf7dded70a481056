"""File helpers for the feed log: read, write durably and truncate."""

import errno
from collections.abc import Sequence
from contextlib import suppress

from forebay.msgstore.disk import Buffer, Disk
from forebay.msgstore.errors import StoreFailedError

DISK_FULL_ERRNOS = frozenset({errno.ENOSPC, errno.EDQUOT})


def read_file(disk: Disk, name: str, start: int = 0, end: int | None = None) -> bytes:
    """Read a byte range of a file; by default, all of it."""
    file = disk.open(name)
    try:
        return file.pread((file.size() if end is None else end) - start, start)
    finally:
        file.close()


def write_fresh(disk: Disk, name: str, chunks: Sequence[Buffer]) -> None:
    """Write and sync a temporary file, replacing any leftover. If writing fails, the file is removed."""
    if disk.exists(name):
        disk.unlink(name)
    file = disk.create(name)
    try:
        file.append(chunks)
        file.datasync()
    except OSError:
        with suppress(OSError):
            disk.unlink(name)
        raise
    finally:
        file.close()


def sync_names(disk: Disk, directory: str = "") -> None:
    """Sync a directory, so that the renames and deletions in it survive a crash.

    Raises `StoreFailedError` on any failure, even a full disk, because the rename or deletion has already happened and
    cannot be undone.
    """
    try:
        disk.sync_folder(directory)
    except OSError as error:
        raise disk_failure(error) from error


def disk_failure(error: OSError) -> StoreFailedError:
    """Convert an I/O error to a `StoreFailedError`, which means that the feed log may be inconsistent."""
    return StoreFailedError(f"feed log: a write or sync failed ({error}); restart after checking the disk")


def truncate_file(disk: Disk, name: str, size: int) -> None:
    """Truncate a file durably."""
    file = disk.open(name)
    try:
        file.truncate(size)
        file.datasync()
    finally:
        file.close()
