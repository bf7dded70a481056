"""One sync for all files of a disk. Not every `Disk` offers it."""

import os
from pathlib import Path
from typing import Protocol, runtime_checkable

from forebay.util.file_system_sync import sync_file_system


class Barrier(Protocol):
    """Open it before the writes whose errors it is to report."""

    def sync(self) -> None:
        """Make the content and the names of all files durable. Raises `OSError`."""

    def close(self) -> None:
        """Release its resources."""


@runtime_checkable
class BarrierDisk(Protocol):
    """What a `Disk` can offer beyond its protocol."""

    has_barrier: bool

    def barrier(self) -> Barrier:
        """Open a barrier. Raises `OSError`."""
        ...


class FileSystemBarrier:
    """A `Barrier` for the file system of a directory."""

    def __init__(self, directory: Path) -> None:
        self._descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)

    def sync(self) -> None:
        """Call `syncfs`."""
        sync_file_system(self._descriptor)

    def close(self) -> None:
        """See `Barrier`."""
        os.close(self._descriptor)
