"""Small volumes that only this process and its children can see. They need root."""

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support.common.processes import LIBC

CLONE_NEWNS, MS_REC, MS_PRIVATE, MNT_DETACH = 0x20000, 0x4000, 0x40000, 2
MS_REMOUNT = 0x20


def enter_mount_namespace() -> None:
    """Call this before any thread starts."""
    _check(LIBC.unshare(CLONE_NEWNS), "creating a mount namespace, which needs root")
    _check(LIBC.mount(None, b"/", None, MS_REC | MS_PRIVATE, None), "making the mounts private")


@contextmanager
def small_volume(path: Path, size: int) -> Iterator[None]:
    """Create a directory with a tmpfs of `size` bytes."""
    path.mkdir()
    _check(LIBC.mount(b"none", bytes(path), b"tmpfs", 0, b"size=%d" % size), "mounting a tmpfs")
    try:
        yield
    finally:
        LIBC.umount2(bytes(path), MNT_DETACH)


def resize_volume(path: Path, size: int) -> None:
    _check(LIBC.mount(b"none", bytes(path), b"tmpfs", MS_REMOUNT, b"size=%d" % size), "resizing a tmpfs")


def _check(result: int, action: str) -> None:
    if result:
        raise OSError(ctypes.get_errno(), f"{action}: {os.strerror(ctypes.get_errno())}")
