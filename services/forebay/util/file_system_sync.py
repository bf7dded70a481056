"""Syncs a whole file system with one call, where that is as reliable as syncing each file."""

import ctypes
import os
import re
import sys
from functools import cache

MIN_KERNEL = (5, 8)
"""From this version on, `syncfs` reports the write errors since its descriptor was opened."""
RELIABLE = {0xEF53: "ext4", 0x58465342: "xfs", 0x9123683E: "btrfs", 0x01021994: "tmpfs"}
"""By their numbers in `statfs`. Others, such as FUSE, may ignore the call or hide its errors."""
_STATFS_BYTES = 256


@cache
def _library() -> ctypes.CDLL | None:
    version = re.match(r"(\d+)\.(\d+)", os.uname().release)
    if sys.platform != "linux" or not version or tuple(map(int, version.groups())) < MIN_KERNEL:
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
    """Make all files and names on the file system of a descriptor durable. Raises `OSError`."""
    library = _library()
    assert library  # noqa: S101 - the caller has asked `can_sync_file_system`
    if library.syncfs(descriptor):
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
