"""Records how many bytes of a write-ahead log file are synced, so that recovery can detect truncation.

Without this size, a file that has lost confirmed records at its end would look like a harmless interrupted write.

The size is appended to a companion file after each sync of the log, so it is never too high. Commits do not sync the
companion file, so the size can be too low after a power loss.
"""

import zlib
from contextlib import closing, suppress
from struct import Struct

from forebay.msgstore.disk import Disk, File

_SIZE = Struct(">Q")
_ENTRY = Struct(">QI")
"""Binary layout of one saved value: the number of synced bytes in the log file, and its CRC-32."""


class SyncedSizeWriter:
    """Appends the synced size of a write-ahead log file to the companion file that recovery checks it against.

    Methods block. They ignore disk errors, because any error that matters also affects the log's own writes.
    """

    def __init__(self, file: File) -> None:
        self._file = file
        self._unsynced = False

    def record(self, size: int) -> None:
        """Append to the companion file that the first `size` bytes of the write-ahead log file are synced."""
        with suppress(OSError):
            self._file.append([_encode(size)])
            self._unsynced = True

    def sync(self) -> None:
        """Sync the companion file that stores how much of the log file is durable.

        This may run concurrently with `record`.
        """
        if self._unsynced:
            self._unsynced = False
            with suppress(OSError):
                self._file.datasync()

    def close(self) -> None:
        """Close the file."""
        self._file.close()


def read_synced_size(disk: Disk, name: str) -> int:
    """Read from the companion file `name` how many bytes of a write-ahead log file were synced.

    Return the last undamaged value, or 0 if there is none. Releases before 0.5.0 wrote no such file. Blocks.
    """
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
