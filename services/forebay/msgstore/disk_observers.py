"""Notify observers before `RealDisk` changes a file, so that a backup can retain the previous state.

The registry is process-wide because a service opens many `RealDisk` objects on one directory tree.
"""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Protocol


class DiskObserver(Protocol):
    """Receives changes to every path in the process, on the writing thread. Its methods must not raise."""

    def before_write(self, path: Path) -> None:
        """Called before a file or directory is created, or before data is appended to a file."""

    def before_remove(self, path: Path) -> None:
        """Called before a file or directory is deleted, renamed or replaced."""

    def before_truncate(self, path: Path, size: int) -> None:
        """Called before a file is truncated to `size` bytes."""


class DiskObservers:
    """The observers, such as running backups, that are notified before a file changes.

    Appends are announced without a lock, so a backup may see only part of one. That is harmless, because a crash can
    leave a partial append too.
    """

    def __init__(self) -> None:
        self._observers: tuple[DiskObserver, ...] = ()
        self._lock = threading.Lock()
        """Prevents a backup from starting or ending during a removal or a truncation."""

    def add(self, observer: DiskObserver) -> None:
        """Register an observer, once no removal or truncation is in progress."""
        with self._lock:
            self._observers = (*self._observers, observer)

    def discard(self, observer: DiskObserver) -> None:
        """Unregister an observer."""
        with self._lock:
            self._observers = tuple(other for other in self._observers if other is not observer)

    def before_write(self, path: Path) -> None:
        """Notify all observers that `path` is about to be created or appended to."""
        for observer in self._observers:
            observer.before_write(path)

    @contextmanager
    def removing(self, *paths: Path) -> Iterator[None]:
        """Notify all observers that `paths` are about to be deleted, renamed or replaced.

        Make that change inside the `with` block.
        """
        with self._lock:
            for observer in self._observers:
                for path in paths:
                    observer.before_remove(path)
            yield

    @contextmanager
    def truncating(self, path: Path, size: int) -> Iterator[None]:
        """Notify all observers that a file is about to be truncated. Truncate it inside the `with` block."""
        with self._lock:
            for observer in self._observers:
                observer.before_truncate(path, size)
            yield


OBSERVERS = DiskObservers()
