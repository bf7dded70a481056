"""In-memory state of each message file, and a cache that limits how many are open."""

import errno

from forebay.common.library_log import LibraryLogger
from forebay.msgstore.disk import Disk, File
from forebay.msgstore.record import FILE_HEAD_SIZE

log = LibraryLogger(__name__)


class MessageFile:
    """The size and state of one file of message bodies.

    Hold `SharedState.lock` to use it. Appending to `handle` and updating `size` do not need the lock.
    """

    __slots__ = ("count", "handle", "live", "locked", "name", "number", "readers", "retired", "sealed", "size")

    def __init__(self, number: int, name: str) -> None:
        self.number = number
        self.name = name
        self.size = FILE_HEAD_SIZE
        """File size in bytes, counting only complete writes."""
        self.live = 0
        """Bytes of the messages in this file that are still in use, including their headers."""
        self.count = 0
        """Number of messages in this file that are still in use."""
        self.readers = 0
        self.handle: File | None = None
        self.sealed = False
        """Whether the file is closed for appending."""
        self.locked = False
        """Whether the file is being garbage collected."""
        self.retired = False
        """Whether the file is to be deleted once it has no readers."""

    @property
    def opened(self) -> File:
        """The open handle. Raises `FileNotFoundError` if the file is missing from the disk."""
        if self.handle is None:
            raise FileNotFoundError(errno.ENOENT, "message file is missing", self.name)
        return self.handle

    @property
    def garbage(self) -> int:
        """Bytes of unreferenced or damaged records."""
        return self.size - FILE_HEAD_SIZE - self.live

    @property
    def mostly_garbage(self) -> bool:
        """Whether deleted or damaged messages take more than half of the file."""
        return self.garbage > self.live

    def add_live(self, size: int, count: int = 1) -> None:
        """Count `count` more messages of this file as in use. `size` is their total size on disk in bytes."""
        self.live += size
        self.count += count

    def drop_live(self, size: int, count: int = 1) -> None:
        """Count `count` messages of this file as no longer in use. `size` is their total size on disk in bytes."""
        self.live -= size
        self.count -= count


class FileHandleCache:
    """Opens message files on demand, and closes idle ones above a limit. Not thread-safe."""

    def __init__(self, disk: Disk, limit: int) -> None:
        self._disk = disk
        self._limit = limit
        self._open: dict[int, MessageFile] = {}

    def open(self, file: MessageFile) -> None:
        """Open a file unless it is open. If it is missing, log an error and leave its handle None."""
        if file.handle is not None:
            return
        try:
            self.adopt(file, self._disk.open(file.name))
        except FileNotFoundError:
            log.error("a message file is missing", file=file.name)

    def adopt(self, file: MessageFile, handle: File) -> None:
        """Add `handle` to the cache as the open handle of the message file `file`. The cache closes it later."""
        file.handle = handle
        self._open[file.number] = file
        self.trim()

    def trim(self) -> None:
        """Close message files until the limit on open files is met, starting with the earliest opened.

        Files that are being read or appended to stay open.
        """
        surplus = len(self._open) - self._limit
        if surplus > 0:
            idle = [file for file in self._open.values() if file.sealed and not file.readers]
            for file in idle[:surplus]:
                self.close(file)

    def close(self, file: MessageFile) -> None:
        """Close the file's handle if it is open."""
        if file.handle is not None:
            file.handle.close()
            file.handle = None
            del self._open[file.number]

    def close_all(self) -> None:
        """Close every file."""
        for file in list(self._open.values()):
            self.close(file)
