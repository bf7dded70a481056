"""File operations that not every Python build or file system has, each with a fallback."""

import errno
import fcntl
import os
from collections.abc import Sequence
from contextlib import suppress

UNSUPPORTED = frozenset({errno.EOPNOTSUPP, errno.EINVAL, errno.ENOSYS})
"""The `errno` values that mean that the kernel or file system does not support an operation."""
ZERO_BLOCK = 1 << 20


def write_vector(descriptor: int, buffers: Sequence[bytes | bytearray | memoryview], offset: int) -> int:
    """Write buffers at an offset and return the number of bytes written, which may be short."""
    if hasattr(os, "pwritev"):
        return os.pwritev(descriptor, buffers, offset)
    return os.pwrite(descriptor, b"".join(buffers), offset)


def read_into(descriptor: int, buffer: memoryview, offset: int) -> int:
    """Read from an offset into a buffer and return the number of bytes read, which may be short."""
    if hasattr(os, "preadv"):
        return os.preadv(descriptor, (buffer,), offset)
    data = os.pread(descriptor, len(buffer), offset)
    buffer[: len(data)] = data
    return len(data)


def sync_data(descriptor: int) -> None:
    """Make the content of a file durable."""
    if full_sync := getattr(fcntl, "F_FULLFSYNC", None):  # On macOS, `fsync` leaves the data in the drive's cache.
        try:
            fcntl.fcntl(descriptor, full_sync)
        except OSError as error:
            if error.errno not in (*UNSUPPORTED, errno.ENOTSUP):
                raise
        else:
            return
    getattr(os, "fdatasync", os.fsync)(descriptor)


def open_descriptors() -> list[int]:
    """Return this process's open file descriptors."""
    return list(map(int, os.listdir("/proc/self/fd" if os.path.isdir("/proc/self/fd") else "/dev/fd")))


def drop_cache(descriptor: int) -> None:
    """Ask the kernel to drop a file's clean pages from the page cache, so that later reads come from the disk."""
    if hasattr(os, "posix_fadvise"):
        with suppress(OSError):
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def allocate(descriptor: int, size: int) -> None:
    """Extend an empty file to `size` zero bytes without leaving a hole. Raises `OSError` if the disk is full."""
    if hasattr(os, "posix_fallocate"):
        try:
            os.posix_fallocate(descriptor, 0, size)
        except OSError as error:
            if error.errno not in UNSUPPORTED:
                raise
        else:
            return
    written = 0
    while written < size:
        written += os.pwrite(descriptor, bytes(min(ZERO_BLOCK, size - written)), written)


def read_ahead(descriptor: int) -> None:
    """Hint that a file will be read from start to end. The kernel then reads ahead further, in large pages."""
    if hasattr(os, "posix_fadvise"):
        with suppress(OSError):
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_SEQUENTIAL)
