"""Disk space that is set aside, so that the writes which free space still succeed on a full volume."""

import errno
import os
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import RLock
from typing import Protocol, TypeVar

from forebay.util.library_log import LibraryLogger
from forebay.util.os_features import UNSUPPORTED, ZERO_BLOCK

T = TypeVar("T")

NAME = "reserve"
"""The file at the top of a service's data directory."""
NO_SPACE = frozenset({errno.ENOSPC, errno.EDQUOT})

MIN_BYTES = 256 << 10
MAX_BYTES = 64 << 20
VOLUME_DIVISOR = 8
"""The reserve takes at most this fraction of the volume."""
STEP_BYTES = 64 << 10
"""Released beyond what a write needs. Whatever has filled the volume may take it, so it is small."""
MARGIN_BYTES = 1 << 20
"""Free space that growing the reserve leaves."""
ATTEMPTS = 4

log = LibraryLogger(__name__)


class Ballast(Protocol):
    """Allocated space of adjustable size. Methods raise `OSError`."""

    def size(self) -> int:
        """Return the allocated bytes."""
        ...

    def resize(self, size: int) -> None:
        """Allocate or free space."""
        ...

    def volume(self) -> tuple[int, int]:
        """Return the volume's total and free bytes."""
        ...


class BallastFile:
    """A `Ballast` in a data directory. It bypasses `RealDisk`, because it is neither data nor part of a backup."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / NAME

    def size(self) -> int:
        """See `Ballast`."""
        try:
            return self._path.stat().st_size
        except FileNotFoundError:
            return 0

    def resize(self, size: int) -> None:
        """See `Ballast`."""
        descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            if size > (start := os.fstat(descriptor).st_size):
                _extend(descriptor, start, size)
            else:
                os.ftruncate(descriptor, size)
                os.fsync(descriptor)  # a journaling file system reuses the blocks only after a commit
        finally:
            os.close(descriptor)

    def volume(self) -> tuple[int, int]:
        """See `Ballast`."""
        usage = shutil.disk_usage(self._path.parent)
        return usage.total, usage.free


def _extend(descriptor: int, start: int, stop: int) -> None:
    if hasattr(os, "posix_fallocate"):
        try:
            os.posix_fallocate(descriptor, start, stop - start)
        except OSError as error:
            if error.errno not in UNSUPPORTED:
                raise
        else:
            return
    while start < stop:  # random, because a file system may compress zeros
        start += os.pwrite(descriptor, os.urandom(min(ZERO_BLOCK, stop - start)), start)


class Reserve:
    """Releases a ballast bit by bit, and rebuilds it when space returns. Methods block, and are thread-safe.

    Without a ballast there is no reserve, and writes fail as they would anyway.
    """

    def __init__(self, ballast: Ballast | None = None) -> None:
        self._ballast = ballast
        self._lock = RLock()
        self.size = ballast.size() if ballast else 0
        """Bytes that are set aside now."""
        self.target = self.size
        self.volume_bytes = 0
        """The size of the volume when it was last measured; 0 if it is unknown."""
        self.in_use = False
        """Space has been released and not regained. New data must not take it."""

    @classmethod
    def in_directory(cls, directory: Path) -> "Reserve":
        """Return the reserve of a data directory, as an earlier process has left it."""
        return cls(BallastFile(directory))

    def resume(self) -> None:
        """Keep new data from the last free space, which an earlier process may have released."""
        if self._ballast and self.size:
            with self._lock, suppress(OSError):
                self.volume_bytes, free = self._ballast.volume()
                self.in_use |= free <= MARGIN_BYTES

    def adjust(self, data_bytes: int) -> None:
        """Size the reserve for this much data, as far as there is space. Little data needs little to be drained."""
        if self._ballast is None:
            return
        with self._lock, suppress(OSError):
            self.volume_bytes = self._ballast.volume()[0]
            limit = min(MAX_BYTES, self.volume_bytes // VOLUME_DIVISOR)
            wanted = min(limit, MIN_BYTES << (2 * data_bytes // MIN_BYTES).bit_length())
            if not wanted <= self.target <= min(limit, 2 * wanted):
                self.target = wanted
            self.restore()

    def restore(self) -> bool:
        """Regain as much space as possible. Return whether new data may be written."""
        if self._ballast is None:
            return True
        with self._lock, suppress(OSError):
            self.size = self._ballast.size()
            spare = max(0, self._ballast.volume()[1] - MARGIN_BYTES)
            self._resize(min(self.target, self.size + spare))
            if self.in_use and self.size >= self.target and spare:
                self.in_use = False
                log.info("the disk reserve is complete again")
        return not self.in_use

    def make_room(self, size: int) -> bool:
        """Try to have `size` bytes free for a copy. A quarter of the reserve stays, for acknowledgements."""
        if self._ballast is None:
            return False
        with self._lock, suppress(OSError):
            missing = size + STEP_BYTES - self._ballast.volume()[1]
            return missing <= 0 or (missing <= self.size - self.target // 4 and self._release(missing))
        return False

    def release(self, size: int = 0) -> bool:
        """Free space for a write of `size` bytes that has failed. Return False if none is left."""
        with self._lock, suppress(OSError):
            return self._release(size + STEP_BYTES)
        return False

    def retry(self, write: Callable[[], T], size: int = 0) -> T:
        """Run a small, repeatable write, and release space for it if it raises an `OSError` for lack of space."""
        for _ in range(ATTEMPTS - 1):
            try:
                return write()
            except OSError as error:
                if error.errno not in NO_SPACE or not self.release(size):
                    raise
        return write()

    def _release(self, size: int) -> bool:
        self.size = self._ballast.size() if self._ballast else 0
        if not self.size:
            return False
        if not self.in_use:
            log.warning("the volume is full: using the disk reserve to free space")
        self.in_use = True
        self._resize(max(0, self.size - size))
        return True

    def _resize(self, size: int) -> None:
        if self._ballast and size != self.size:
            try:
                self._ballast.resize(size)
            finally:
                self.size = self._ballast.size()
