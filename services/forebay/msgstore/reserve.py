"""An emergency reserve of disk space, which is released when the volume is full.

Freeing space requires some writes, such as acknowledgements. The reserve lets those writes succeed.
"""

import errno
import os
import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import RLock
from typing import Protocol

from forebay.common.library_log import LibraryLogger
from forebay.runtime.os_features import UNSUPPORTED, ZERO_BLOCK

NAME = "reserve"
"""Name of the reserve's file, at the top of a service's data directory."""
NO_SPACE = frozenset({errno.ENOSPC, errno.EDQUOT})

MIN_BYTES = 256 << 10
MAX_BYTES = 64 << 20
VOLUME_DIVISOR = 8
"""The reserve takes at most the volume's size divided by this number."""
STEP_BYTES = 64 << 10
"""Extra bytes of reserved disk space to release, beyond what a failed write needs.

The amount is small, because whatever has filled the volume may use up the released space too.
"""
MARGIN_BYTES = 1 << 20
"""Bytes of disk space that are left free when the emergency reserve grows toward its target size."""
ATTEMPTS = 4

log = LibraryLogger(__name__)


class Ballast(Protocol):
    """Placeholder disk space that can be resized, to be given up when the volume is full. Methods raise `OSError`."""

    def size(self) -> int:
        """Return the number of bytes of disk space that the placeholder currently occupies."""
        ...

    def resize(self, size: int) -> None:
        """Grow or shrink the reserved disk space to `size` bytes."""
        ...

    def volume(self) -> tuple[int, int]:
        """Return the volume's total and free bytes."""
        ...


class BallastFile:
    """A file of adjustable size that occupies reserved space in a data directory.

    It bypasses `RealDisk`, because it is neither data nor part of a backup.
    """

    def __init__(self, directory: Path) -> None:
        self._path = directory / NAME

    def size(self) -> int:
        """Return the size of the placeholder file in bytes, or 0 if the file does not exist."""
        try:
            return self._path.stat().st_size
        except FileNotFoundError:
            return 0

    def resize(self, size: int) -> None:
        """Grow or shrink the placeholder file, so that it occupies `size` bytes of disk space."""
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
        """Return the volume's total and free bytes."""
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
    """An emergency reserve of disk space, for writes that must succeed on a full volume.

    Space is released in steps when the volume is full, and reserved again later. A `Ballast`, normally a placeholder
    file, occupies the space. Without one, nothing is reserved, and writes to a full volume simply fail.

    Methods block, and are thread-safe.
    """

    def __init__(self, ballast: Ballast | None = None) -> None:
        self._ballast = ballast
        self._lock = RLock()
        self.size = ballast.size() if ballast else 0
        """Bytes of disk space that the reserve currently occupies."""
        self.target = self.size
        self.volume_bytes = 0
        """The size of the volume when it was last measured; 0 if it is unknown."""
        self.in_use = False
        """Whether reserved disk space has been released and not regained. New data must not use the released space."""

    @classmethod
    def in_directory(cls, directory: Path) -> Reserve:
        """Return the emergency disk reserve of a data directory, at the size that its placeholder file has now."""
        return cls(BallastFile(directory))

    def resume(self) -> None:
        """At startup, treat the reserve as partly used (`in_use`) if the volume is nearly full.

        The previous process may have released reserved space, which new data must not take.
        """
        if self._ballast and self.size:
            with self._lock, suppress(OSError):
                self.volume_bytes, free = self._ballast.volume()
                self.in_use |= free <= MARGIN_BYTES

    def adjust(self, data_bytes: int) -> None:
        """Resize the reserve in proportion to `data_bytes`, as far as there is space.

        A volume with little data needs only a small reserve for the writes that remove that data.
        """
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
        """Grow the disk reserve back toward its target size, as far as free space allows.

        Return whether new data may be written, which is not the case while released space has yet to be regained.
        """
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
        """Release reserved disk space so that `size` bytes are free for a write, and return whether that succeeded.

        This method never releases the last quarter of the reserve's target size, which is kept for acknowledgements.
        Without a `Ballast`, the result is always False.
        """
        if self._ballast is None:
            return False
        with self._lock, suppress(OSError):
            missing = size + STEP_BYTES - self._ballast.volume()[1]
            return missing <= 0 or (missing <= self.size - self.target // 4 and self._release(missing))
        return False

    def release(self, size: int = 0) -> bool:
        """Give up some reserved disk space, so that a failed write of `size` bytes can be retried.

        Return False if the reserve has no space left.
        """
        with self._lock, suppress(OSError):
            return self._release(size + STEP_BYTES)
        return False

    def retry[T](self, write: Callable[[], T], size: int = 0) -> T:
        """Run a small write that is safe to repeat, and return its result.

        If it raises an `OSError` for lack of space, release some reserved space and try again.
        """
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
