"""Syncs a whole file system with one call, where that is as reliable as syncing each file."""

import ctypes
import os
import re
import sys
from functools import cache

MIN_KERNEL = (5, 8)
"""First Linux version in which `syncfs` reports the write errors since its descriptor was opened."""
JOURNAL_ERRORS_KERNEL = (5, 17)
"""First Linux version in which `syncfs` also reports errors of the file system's journal (commit 5679897eb104)."""
RELIABLE = {0xEF53: "ext4", 0x58465342: "xfs", 0x9123683E: "btrfs", 0x01021994: "tmpfs"}
"""File systems on which `syncfs` is reliable, by their `statfs` type.

Others, such as FUSE, may ignore the call or hide its errors.
"""
_STATFS_BYTES = 256


def _kernel() -> tuple[int, ...]:
    version = re.match(r"(\d+)\.(\d+)", os.uname().release)
    return tuple(map(int, version.groups())) if version else ()


@cache
def _library() -> ctypes.CDLL | None:
    if sys.platform != "linux" or _kernel() < MIN_KERNEL:
        return None
    library = ctypes.CDLL(None, use_errno=True)
    return library if hasattr(library, "syncfs") else None


def can_sync_file_system(path: os.PathLike[str]) -> bool:
    """Return whether `sync_file_system` is reliable for the file system of a path."""
    library = _library()
    status = ctypes.create_string_buffer(_STATFS_BYTES)
    if library is None or library.statfs(os.fsencode(path), status):
        return False
    return ctypes.c_ulong.from_buffer(status).value in RELIABLE


def sync_file_system(descriptor: int) -> None:
    """Flush all files and directories of the file system that contains `descriptor` to disk. Raises `OSError`."""
    library = _library()
    assert library  # noqa: S101 - the caller has asked `can_sync_file_system`
    if library.syncfs(descriptor):
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    if _kernel() < JOURNAL_ERRORS_KERNEL:
        # A journal commits in order, so one more change cannot be synced if an earlier one has failed.
        os.utime(descriptor)
        os.fsync(descriptor)
