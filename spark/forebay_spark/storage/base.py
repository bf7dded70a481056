"""The interface of a file system."""

import uuid
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from typing import NamedTuple

from forebay_spark.errors import BusyError, StorageError
from forebay_spark.runtime.locations import Location

LOCK = "_lock"
"""Spark's readers skip names that start with an underscore."""


class ConflictError(BusyError):
    """A conditional write was refused, because another run has written the file."""

    @classmethod
    def at(cls, file: Location) -> "ConflictError":
        """Return the error for a file."""
        return cls(f"another run has changed {file}: run the job again, and only once at a time")


class UnfencedError(StorageError):
    """The server does not enforce conditional writes."""


class FileInfo(NamedTuple):
    """A file in a listing."""

    location: Location
    size: int
    modified: float
    """Seconds since the epoch, by the file system's clock."""


class Storage(ABC):
    """File operations that are durable when they return. All raise `OSError`, of which `StorageError` is a subclass."""

    @abstractmethod
    def exists(self, location: Location) -> bool:
        """Return whether there is a file or directory at a location."""

    @abstractmethod
    def is_directory(self, location: Location) -> bool:
        """Return whether there is a directory at a location."""

    @abstractmethod
    def files(self, directory: Location) -> list[FileInfo]:
        """Return all files below a directory, sorted, without Hadoop's checksum files. A missing directory has none."""

    @abstractmethod
    def directories(self, directory: Location) -> list[str]:
        """Return the sorted names of the directories in a directory, without listing their contents."""

    def prefixes(self, directory: Location) -> list[str]:
        """Like `directories`, in a single listing. It may include directories whose last file was deleted."""
        return self.directories(directory)

    @abstractmethod
    def read(self, file: Location) -> bytes:
        """Return the contents of a small file. Raises `FileNotFoundError`."""

    @abstractmethod
    def write(self, file: Location, data: bytes) -> None:
        """Create or replace a small file atomically, and create its directory."""

    @abstractmethod
    def version(self, file: Location) -> str | None:
        """Return the version of a file, or None if there is no file. Equal contents may have equal versions."""

    @abstractmethod
    def read_versioned(self, file: Location) -> tuple[bytes, str]:
        """Return the contents of a small file, and their version. Raises `FileNotFoundError`."""

    @abstractmethod
    def replace(self, file: Location, data: bytes, version: str | None) -> str:
        """Write a small file atomically if it still has this version, or with None if it does not exist.

        Returns the new version. Raises `ConflictError`, also if the write is delayed on its way to the server.
        """

    @abstractmethod
    def move_if_unchanged(self, source: Location, target: Location, version: str | None) -> None:
        """Move a file of any size, on the same condition for the target as in `replace`."""

    @abstractmethod
    def move(self, source: Location, target: Location) -> None:
        """Move a file and create its directory. An existing target is replaced atomically.

        If this is interrupted, the source may remain beside the complete target.
        """

    @abstractmethod
    def delete(self, location: Location) -> None:
        """Delete a file, or a directory with its contents, if it exists."""

    @abstractmethod
    def lock(self, directory: Location) -> AbstractContextManager[Callable[[], None]]:
        """Exclude other runs from a directory during a block. The lock of a killed run does not outlast it for long.

        The block gets a function to call before each destructive step. Both raise `BusyError`: on entry if another run
        holds the lock, and later if the lock was lost.
        """

    def check_writable(self, directory: Location) -> None:
        """Create and delete a file in a directory, so that a job fails before it consumes anything."""
        probe = directory / f"_probe-{uuid.uuid4().hex}"
        self.write(probe, b"")
        self.delete(probe)

    def check_fencing(self, directory: Location) -> None:
        """Raise `UnfencedError` unless `replace` refuses stale writes. Some servers ignore the conditions."""
        probe = directory / f"_probe-{uuid.uuid4().hex}"
        try:
            first = self.replace(probe, b"1", None)
            self.replace(probe, b"2", first)
            for stale in (None, first):
                with suppress(ConflictError):
                    self.replace(probe, b"3", stale)
                    raise UnfencedError(
                        f"the server of {directory} ignores conditional writes, "
                        "so a delayed write could undo a later one: upgrade the server"
                    )
        finally:
            self.delete(probe)
