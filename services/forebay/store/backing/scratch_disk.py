"""File storage for the index of a temporary queue.

Each file stays in memory until it outgrows `MAX_MEMORY_BYTES`. The files are never synced.
"""

import weakref
from collections.abc import Sequence
from contextlib import closing, suppress
from threading import Lock
from uuid import uuid4

from forebay.msgstore.disk import Buffer, Disk, File

SCRATCH = "scratch"
"""Subdirectory of `DATA` for the files that have outgrown memory. Startup deletes them."""
MAX_MEMORY_BYTES = 2048


class ScratchFile:
    """A `File` in memory that moves to the real disk when it grows. It holds no descriptor between calls."""

    def __init__(self, disk: Disk, name: str) -> None:
        self.name = name
        self._disk = disk
        self._lock = Lock()
        self._content = b""
        self._path = ""
        """The file's path on the real disk, or empty while the file is in memory."""
        self._size = 0

    def append(self, buffers: Sequence[Buffer]) -> int:
        """Append all buffers and return their start offset. See `File`."""
        with self._lock:
            start, size = self._size, sum(map(len, buffers))
            if self._path:
                with closing(self._disk.open(self._path)) as file:
                    file.append(buffers)
            elif start + size <= MAX_MEMORY_BYTES:
                self._content += b"".join(buffers)
            else:
                self._move_to_disk(buffers)
            self._size += size
            return start

    def _move_to_disk(self, buffers: Sequence[Buffer]) -> None:
        path = f"{SCRATCH}/{uuid4().hex}"
        self._disk.make_folder(SCRATCH)
        with closing(self._disk.create(path)) as file:
            # Like a real file, it can be read after `unlink`, for as long as it is in use.
            delete = weakref.finalize(self, _delete, self._disk, path)
            try:
                file.append([self._content, *buffers])
            except OSError:
                delete()
                raise
        self._path, self._content = path, b""

    def copy_from(self, source: File, size: int, offset: int) -> int:
        """Like `append`, but copy `size` bytes from another file."""
        return self.append([source.pread(size, offset)])

    def pread(self, size: int, offset: int) -> bytes:
        """Read `size` bytes at `offset`, or fewer at the end of the file."""
        with self._lock:
            if not self._path:
                return self._content[offset : offset + size]
        with closing(self._disk.open(self._path)) as file:
            return file.pread(size, offset)

    def pread_into(self, buffer: memoryview, offset: int, *, wait: bool) -> int | None:
        """Fill a buffer and return the byte count, which is smaller only at the end of the file. See `File`.

        If `wait` is False and the file has moved to the real disk, read nothing and return None.
        """
        if self._path and not wait:
            return None
        data = self.pread(len(buffer), offset)
        buffer[: len(data)] = data
        return len(data)

    def size(self) -> int:
        """Return the file size in bytes."""
        return self._size

    def truncate(self, size: int) -> None:
        """Truncate the file to `size` bytes."""
        with self._lock:
            if self._path:
                with closing(self._disk.open(self._path)) as file:
                    file.truncate(size)
            self._content, self._size = self._content[:size], size

    def datasync(self) -> None:
        """Do nothing, because the file does not outlast the process."""

    def close(self) -> None:
        """Do nothing, because no descriptor is open."""


class ScratchDisk:
    """A `Disk` of `ScratchFile`s. A directory exists while it has files."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._files: dict[str, ScratchFile] = {}

    def create(self, name: str) -> File:
        """Create an empty file. See `Disk`."""
        if name in self._files:
            raise FileExistsError(name)
        return self._files.setdefault(name, ScratchFile(self._disk, name))

    def open(self, name: str) -> ScratchFile:
        """Open an existing file for reading and appending. See `Disk`."""
        if (file := self._files.get(name)) is None:
            raise FileNotFoundError(name)
        return file

    def names(self, folder: str = "") -> list[str]:
        """Return the sorted base names in a directory, or an empty list if it does not exist."""
        prefix = folder and f"{folder}/"
        return sorted({name[len(prefix) :].partition("/")[0] for name in list(self._files) if name.startswith(prefix)})

    def exists(self, name: str) -> bool:
        """Return whether a file or directory exists."""
        return name in self._files or bool(self.names(name))

    def rename(self, old: str, new: str) -> None:
        """Rename a file, replacing any existing target. See `Disk`."""
        self._files[new] = file = self.open(old)
        file.name = new
        del self._files[old]

    def unlink(self, name: str) -> None:
        """Remove a file."""
        del self._files[self.open(name).name]

    def free_bytes(self) -> int:
        """Return the available space in bytes."""
        return self._disk.free_bytes()

    def make_folder(self, name: str) -> None:
        """Do nothing, because directories are implicit."""

    remove_folder = make_folder

    def sync_folder(self, folder: str = "") -> None:
        """Do nothing, because no file outlasts the process."""


def _delete(disk: Disk, path: str) -> None:
    with suppress(OSError):
        disk.unlink(path)
