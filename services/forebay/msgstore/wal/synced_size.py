"""Records how much of a log file is synced, because a file that has lost its end looks like an interrupted write.

The size is appended to a file beside it after each sync. No commit syncs that file, so it never claims too much, and
only a power loss makes it claim too little.
"""

import zlib
from contextlib import closing, suppress
from struct import Struct

from forebay.msgstore.disk import Disk, File

_SIZE = Struct(">Q")
_ENTRY = Struct(">QI")
"""A size and its CRC-32."""


class SyncedSizeWriter:
    """Methods block, and ignore errors: those that matter reach the log's own writes too."""

    def __init__(self, file: File) -> None:
        self._file = file
        self._unsynced = False

    def record(self, size: int) -> None:
        """Note that the log file is durable up to this size."""
        with suppress(OSError):
            self._file.append([_encode(size)])
            self._unsynced = True

    def sync(self) -> None:
        """Make the last size durable. It may run beside `record`."""
        if self._unsynced:
            self._unsynced = False
            with suppress(OSError):
                self._file.datasync()

    def close(self) -> None:
        """Close the file."""
        self._file.close()


def read_synced_size(disk: Disk, name: str) -> int:
    """Return the last intact size in a file, or 0. Releases before 0.5.0 wrote no such file. Blocks."""
    with suppress(OSError), closing(disk.open(name)) as file:
        content = file.pread(file.size(), 0)
        for end in range(len(content) - len(content) % _ENTRY.size, 0, -_ENTRY.size):
            entry = content[end - _ENTRY.size : end]
            size: int = _SIZE.unpack_from(entry)[0]
            if entry == _encode(size):
                return size
    return 0


def _encode(size: int) -> bytes:
    return _ENTRY.pack(size, zlib.crc32(_SIZE.pack(size)))
