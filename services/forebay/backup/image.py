"""Gives a backup a point-in-time view (image) of a data directory while the service keeps writing to it.

The service writes through `RealDisk`, which only appends to files. To remember a file's content, it is therefore enough
to record its length before the first change. A file that is about to be deleted gets a hard link, so that it stays
readable. Writers never wait for the backup to copy the files.

The image equals what SIGKILL would have left on disk when the image was opened. The services can recover from that
state.

The hard links stay in `.backup` until the backup has sent their files. If those files exceed 8 MiB while the disk is
nearly full, the backup is aborted. Nearly full means less free space than `spec.storage.freeLimit` for a Store, or than
32 MiB for an Outfeed.
"""

import os
import shutil
import stat
import threading
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import count
from pathlib import Path
from typing import BinaryIO, Self

from forebay.backup.errors import BackupError
from forebay.msgstore.disk_observers import OBSERVERS

RETAINED = ".backup"
"""Subdirectory with hard links to deleted files that a running backup has yet to read."""


@dataclass(slots=True)
class _Entry:
    size: int | None
    """Size of the file in bytes, or None for a directory."""
    inode: int
    link: Path | None = None


def release_retained(directory: Path) -> None:
    """Delete the hard links with which a backup kept deleted files readable.

    This includes links that a killed process left behind.
    """
    shutil.rmtree(directory / RETAINED, ignore_errors=True)


class DirectoryImage:
    """A point-in-time view of a directory that is being written to, as it was on entering the `with` block.

    Only one may be open per directory.
    """

    def __init__(self, directory: Path, excluded: Collection[str] = ()) -> None:
        """Prepare a point-in-time view of `directory`.

        `excluded` has globs of relative paths to omit, with everything below them.
        """
        self.retained_bytes = 0
        """Total size in bytes of the deleted files that are kept on disk, because the backup has not read them yet."""
        self._directory = directory
        self._prefix = os.path.join(os.path.abspath(directory), "")
        self._excluded = [glob for name in (RETAINED, *excluded) for glob in (name, f"{name}/*")]
        self._entries: dict[str, _Entry | None] = {}
        """The state of each path when the backup began, by relative path.

        The value is None if the path did not exist, is excluded, or has already been read.
        """
        self._complete = False
        self._failure = ""
        self._link_numbers = count()
        self._lock = threading.Lock()

    def __enter__(self) -> Self:
        OBSERVERS.add(self)
        return self

    def __exit__(self, *_: object) -> None:
        OBSERVERS.discard(self)
        release_retained(self._directory)

    def scan(self) -> dict[str, int | None]:
        """List the files in the image with the sizes that they had when the backup began, sorted by relative path.

        Directories have the size None. Raises `BackupError`, `OSError`.
        """
        self._walk(self._directory)
        with self._lock:
            self._complete = True
        self._check()
        return {name: entry.size for name in sorted(self._entries) if (entry := self._entries[name])}

    @contextmanager
    def open(self, name: str) -> Iterator[BinaryIO]:
        """Open a file that `scan` has listed.

        Each file may be opened once, and must be read only up to the size that `scan` reported. Raises `BackupError`,
        `OSError`.
        """
        with self._lock:
            self._check()
            entry = self._entries[name]
            assert entry  # noqa: S101 - `scan` returned it
            file = (entry.link or self._directory / name).open("rb")
        with file:
            if os.fstat(file.fileno()).st_ino != entry.inode:
                raise BackupError(f"{name} was replaced during the backup")
            yield file
        with self._lock:
            self._check()
            self._entries[name] = None
            if entry.link:
                self.retained_bytes -= entry.size or 0
        if entry.link:
            entry.link.unlink()

    def before_write(self, path: Path) -> None:
        """Record the length of a file before it is appended to."""
        with self._observing():
            self._record(path)

    def before_remove(self, path: Path) -> None:
        """Hard-link a file that is about to be deleted, so that the backup can still read it."""
        with self._observing():
            entry = self._record(path)
            if entry and entry.size is not None and not entry.link:
                link = self._directory / RETAINED / str(next(self._link_numbers))
                link.parent.mkdir(exist_ok=True)
                os.link(path, link)
                entry.link = link
                self.retained_bytes += entry.size

    def before_truncate(self, path: Path, size: int) -> None:
        """Fail the running backup if truncating a file to `size` removes bytes that the backup must contain.

        Only the rollback of an incomplete write does that.
        """
        with self._observing():
            entry = self._record(path)
            if entry and not entry.link and size < (entry.size or 0):
                self._failure = f"an incomplete write to {path.name} was rolled back"

    @contextmanager
    def _observing(self) -> Iterator[None]:
        """Hold this object's lock during the `with` block, and record an `OSError` as a failure of the backup.

        The error is not raised, so that the service's write does not fail.
        """
        with self._lock:
            try:
                yield
            except OSError as error:
                self._failure = f"cannot retain {error.filename}: {error.strerror}"

    def _record(self, path: Path) -> _Entry | None:
        absolute = os.path.abspath(path)
        if not absolute.startswith(self._prefix):
            return None
        name = absolute.removeprefix(self._prefix)
        if not self._complete and name not in self._entries:
            excluded = any(fnmatchcase(name, glob) for glob in self._excluded)
            self._entries[name] = None if excluded else _examine(path)
        return self._entries.get(name)

    def _walk(self, directory: Path) -> None:
        # Whatever is deleted meanwhile has been recorded by `before_remove`.
        with suppress(FileNotFoundError):
            for path in directory.iterdir():
                with self._lock:
                    entry = self._record(path)
                if entry and entry.size is None:
                    self._walk(path)

    def _check(self) -> None:
        if self._failure:
            raise BackupError(self._failure)


def _examine(path: Path) -> _Entry | None:
    try:
        status = path.stat()
    except FileNotFoundError:
        return None
    if stat.S_ISDIR(status.st_mode):
        return _Entry(None, status.st_ino)
    return _Entry(status.st_size, status.st_ino) if stat.S_ISREG(status.st_mode) else None
