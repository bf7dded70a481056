"""The file system interface of the message store. Tests can replace `Disk` and `File` to simulate power loss."""

import errno
import os
from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from forebay.msgstore.barrier import Barrier, FileSystemBarrier
from forebay.msgstore.disk_observers import OBSERVERS
from forebay.runtime.file_system_sync import can_sync_file_system
from forebay.runtime.os_features import UNSUPPORTED, drop_cache, read_into, sync_data, write_vector

Buffer = bytes | bytearray | memoryview
"""A bytes-like object with one-byte items."""

MAX_IOVECS = 1024
"""Maximum buffers per `writev` call (IOV_MAX on Linux)."""

COPY_BLOCK = 1 << 20
_NO_COPY_RANGE = UNSUPPORTED | {errno.EXDEV, errno.EPERM}  # EPERM: a seccomp profile that does not know the call


class Readable(Protocol):
    """A file opened for reading."""

    @property
    def name(self) -> str:
        """The path relative to the disk's root."""
        ...

    def pread(self, size: int, offset: int) -> bytes:
        """Read `size` bytes at `offset`, or fewer at the end of the file."""
        ...

    def size(self) -> int:
        """Return the file size in bytes."""
        ...


class File(Readable, Protocol):
    """An open file. One thread may append, and any thread may read."""

    def append(self, buffers: Sequence[Buffer]) -> int:
        """Append all buffers and return their start offset. If `OSError` is raised, nothing was appended."""
        ...

    def copy_from(self, source: File, size: int, offset: int) -> int:
        """Like `append`, but copy `size` bytes from another file, in the kernel where possible."""
        ...

    def pread_into(self, buffer: memoryview, offset: int, *, wait: bool) -> int | None:
        """Fill a buffer and return the byte count, which is smaller only at the end of the file.

        If `wait` is false, return None instead of waiting for the disk.
        """
        ...

    def datasync(self) -> None:
        """Make the content durable. A new file's name also needs `Disk.sync_folder`."""
        ...

    def truncate(self, size: int) -> None:
        """Truncate the file to `size` bytes."""
        ...

    def close(self) -> None:
        """Close the file."""
        ...


class Disk(Protocol):
    """A directory tree. Names are `/`-separated paths relative to its root."""

    def create(self, name: str) -> File:
        """Create an empty file. Raises `FileExistsError`."""
        ...

    def open(self, name: str) -> File:
        """Open an existing file for reading and appending. Raises `FileNotFoundError`."""
        ...

    def names(self, folder: str = "") -> list[str]:
        """Return the sorted base names in a directory, or an empty list if it does not exist."""
        ...

    def exists(self, name: str) -> bool:
        """Return whether a file or directory exists."""
        ...

    def make_folder(self, name: str) -> None:
        """Durably create a directory and its parents, unless it exists."""
        ...

    def remove_folder(self, name: str) -> None:
        """Remove an empty directory."""
        ...

    def rename(self, old: str, new: str) -> None:
        """Rename a file, replacing any existing target. Durable after `sync_folder`."""
        ...

    def unlink(self, name: str) -> None:
        """Remove a file; durable after `sync_folder`."""
        ...

    def sync_folder(self, folder: str = "") -> None:
        """Make a directory's entries durable."""
        ...

    def free_bytes(self) -> int:
        """Return the available space in bytes."""
        ...


def replace(disk: Disk, name: str, data: Buffer) -> None:
    """Atomically replace a small file: after a power loss it has either the old or the new content."""
    fresh = f"{name}.new"
    if disk.exists(fresh):
        disk.unlink(fresh)
    file = disk.create(fresh)
    try:
        file.append([data])
        file.datasync()
    finally:
        file.close()
    disk.rename(fresh, name)
    disk.sync_folder(name.rpartition("/")[0])


class CachedFile(ABC):
    """Base class for a `File` that goes through the page cache, and rewrites its data after a failed sync.

    After a failed sync, the kernel treats the affected pages as written. They remain readable, even for the next
    process, and later syncs succeed without writing them to disk. This class therefore writes the data again at once.
    For the same reason, recovery first calls `settle`, which syncs a file and evicts it from the cache.
    """

    _synced_bytes = 0
    """The file's size in bytes at the last successful sync through this handle.

    After a failed sync, the data beyond this offset is written again.
    """

    def datasync(self) -> None:
        """Make the file's content durable. If this fails, the next call tries to sync the same content again."""
        size = self.size()
        try:
            self._flush()
        except OSError:
            with suppress(OSError):  # `settle` then reveals what the disk lacks.
                self._write_again()
            raise
        self._synced_bytes = size

    def _write_again(self) -> None:
        for offset in range(self._synced_bytes, self.size(), COPY_BLOCK):
            self._overwrite(self.pread(COPY_BLOCK, offset), offset)

    def truncate(self, size: int) -> None:
        """Truncate the file to `size` bytes."""
        self._truncate(size)
        self._synced_bytes = min(self._synced_bytes, size)

    @abstractmethod
    def size(self) -> int:
        """Return the file size in bytes."""

    @abstractmethod
    def pread(self, size: int, offset: int) -> bytes:
        """Read `size` bytes at `offset`, or fewer at the end of the file."""

    @abstractmethod
    def drop_cache(self) -> None:
        """Evict the file's clean pages from the page cache, so that reads show what is really on disk."""

    @abstractmethod
    def _flush(self) -> None: ...

    @abstractmethod
    def _overwrite(self, data: bytes, offset: int) -> None: ...

    @abstractmethod
    def _truncate(self, size: int) -> None: ...


def settle(file: File) -> None:
    """Sync a file and evict it from the page cache, before it is recovered after an unclean stop.

    Whatever is then read from the file is known to be durable.
    """
    file.datasync()
    if isinstance(file, CachedFile):
        file.drop_cache()


class RealFile(CachedFile):
    """A `File` backed by a file descriptor."""

    def __init__(self, path: Path, name: str, flags: int) -> None:
        self._name = name
        self._path = path
        self._fd = os.open(path, os.O_RDWR | os.O_CLOEXEC | flags, 0o600)
        self._end = os.fstat(self._fd).st_size
        self._nowait = hasattr(os, "RWF_NOWAIT") and hasattr(os, "preadv")

    @property
    def name(self) -> str:
        """The path relative to the disk's root."""
        return self._name

    def append(self, buffers: Sequence[Buffer]) -> int:
        """Append with `pwritev`, and truncate a partial write on error."""
        OBSERVERS.before_write(self._path)
        start = self._end
        try:
            for first in range(0, len(buffers), MAX_IOVECS):
                self._write(buffers[first : first + MAX_IOVECS])
        except OSError:
            self.truncate(start)
            raise
        return start

    def _write(self, buffers: Sequence[Buffer]) -> None:
        size = sum(map(len, buffers))
        done = write_vector(self._fd, buffers, self._end)
        self._end += done
        if done < size:
            # A short write means a full disk or a signal. Only the next write shows which.
            rest = memoryview(b"".join(buffers))[done:]
            while rest:
                done = os.pwrite(self._fd, rest, self._end)
                self._end += done
                rest = rest[done:]

    def copy_from(self, source: File, size: int, offset: int) -> int:
        """Append with `copy_file_range`, or through memory where that is unsupported."""
        OBSERVERS.before_write(self._path)
        start = self._end
        try:
            if not (isinstance(source, RealFile) and self._copy_range(source, size, offset)):
                self._copy_through(source, size, offset)
        except OSError:
            self.truncate(start)
            raise
        return start

    def _copy_range(self, source: RealFile, size: int, offset: int) -> bool:
        if not hasattr(os, "copy_file_range"):
            return False
        start = self._end
        while (done := self._end - start) < size:
            try:
                copied = os.copy_file_range(source._fd, self._fd, size - done, offset + done, self._end)
            except OSError as error:
                if error.errno not in _NO_COPY_RANGE or done:
                    raise
                return False
            if not copied:
                raise OSError(errno.EIO, f"{source.name} ends before offset {offset + size}")
            self._end += copied
        return True

    def _copy_through(self, source: File, size: int, offset: int) -> None:
        for first in range(offset, offset + size, COPY_BLOCK):
            wanted = min(COPY_BLOCK, offset + size - first)
            block = source.pread(wanted, first)
            if len(block) < wanted:
                raise OSError(errno.EIO, f"{source.name} ends before offset {offset + size}")
            self._write([block])

    def pread(self, size: int, offset: int) -> bytes:
        """Read up to `size` bytes at `offset`."""
        data = os.pread(self._fd, size, offset)
        if len(data) < size and data:
            # A signal or the 2 GiB limit can shorten a read. Only an empty read means end of file.
            while len(data) < size and (more := os.pread(self._fd, size - len(data), offset + len(data))):
                data += more
        return data

    def pread_into(self, buffer: memoryview, offset: int, *, wait: bool) -> int | None:
        """Read with `preadv`, using RWF_NOWAIT if `wait` is false and the file system supports it."""
        if wait or not self._nowait:
            done = 0
            while done < len(buffer) and (more := read_into(self._fd, buffer[done:], offset + done)):
                done += more
            return done
        try:
            done = os.preadv(self._fd, (buffer,), offset, os.RWF_NOWAIT)
        except BlockingIOError:
            return None
        except OSError as error:
            if error.errno not in UNSUPPORTED:
                raise
            self._nowait = False
            return self.pread_into(buffer, offset, wait=True)
        return done if done == len(buffer) or offset + done >= self._end else None

    def drop_cache(self) -> None:
        """Evict the file's clean pages from the page cache, so that reads show what is really on disk."""
        drop_cache(self._fd)

    def _flush(self) -> None:
        sync_data(self._fd)

    def _overwrite(self, data: bytes, offset: int) -> None:
        done = 0
        while done < len(data):
            done += os.pwrite(self._fd, data[done:], offset + done)

    def size(self) -> int:
        """Return the file size in bytes."""
        return self._end

    def _truncate(self, size: int) -> None:
        with OBSERVERS.truncating(self._path, size):
            os.ftruncate(self._fd, size)
        self._end = size

    def close(self) -> None:
        """Close the file descriptor. Idempotent."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


class RealDisk:
    """A `Disk` backed by a directory, which is created if missing."""

    def __init__(self, path: str | Path) -> None:
        self.path = Path(path)
        self.make_folder("")
        self.has_barrier = can_sync_file_system(self.path)

    def create(self, name: str) -> File:
        """Create a file with O_EXCL and mode 0600."""
        path = self.path / name
        OBSERVERS.before_write(path)
        return RealFile(path, name, os.O_CREAT | os.O_EXCL)

    def open(self, name: str) -> File:
        """Open a file for reading and appending."""
        return RealFile(self.path / name, name, 0)

    def names(self, folder: str = "") -> list[str]:
        """Return the sorted names in a directory."""
        try:
            return sorted(os.listdir(self.path / folder))
        except FileNotFoundError:
            return []

    def exists(self, name: str) -> bool:
        """Return whether a file or directory exists."""
        return (self.path / name).exists()

    def make_folder(self, name: str) -> None:
        """Create a directory and its parents, and sync the parent of each new one."""
        path = self.path / name
        missing = [part for part in (path, *path.parents) if not part.exists()]
        for directory in missing:
            OBSERVERS.before_write(directory)
        path.mkdir(parents=True, exist_ok=True)
        for directory in reversed(missing):
            _sync(directory.parent)

    def remove_folder(self, name: str) -> None:
        """Remove an empty directory."""
        with OBSERVERS.removing(path := self.path / name):
            path.rmdir()

    def rename(self, old: str, new: str) -> None:
        """Rename a file atomically."""
        with OBSERVERS.removing(source := self.path / old, target := self.path / new):
            os.replace(source, target)

    def unlink(self, name: str) -> None:
        """Delete a file. Open handles can still read it."""
        with OBSERVERS.removing(path := self.path / name):
            os.unlink(path)

    def sync_folder(self, folder: str = "") -> None:
        """Call `fsync` on a directory."""
        _sync(self.path / folder)

    def barrier(self) -> Barrier:
        """Open a `Barrier`, a handle that syncs all files of this file system with one call."""
        return FileSystemBarrier(self.path)

    def free_bytes(self) -> int:
        """Return the space available to an unprivileged process."""
        stat = os.statvfs(self.path)
        return stat.f_bavail * stat.f_frsize


def _sync(directory: Path) -> None:
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)
