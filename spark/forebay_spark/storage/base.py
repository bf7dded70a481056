"""The interface of a file system."""

import uuid
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from typing import NamedTuple

from forebay_spark.errors import BusyError, StorageError
from forebay_spark.runtime.locations import Location

LOCK = "_lock"
"""Name of the lock in a locked directory. Spark's readers skip names that start with an underscore."""


class ConflictError(BusyError):
    """A conditional write was refused, because another run has written the file."""

    @classmethod
    def at(cls, file: Location) -> ConflictError:
        """Create the error that says that another run of the job has changed `file`."""
        return cls(f"another run has changed {file}: run the job again, and only once at a time")


class UnfencedError(StorageError):
    """The server does not enforce conditional writes."""


class FileInfo(NamedTuple):
    """A file in a listing."""

    location: Location
    size: int
    modified: float
    """The modification time, in seconds since the epoch, by the file system's clock."""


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
        """Return the names of a directory's subdirectories, using only one listing of the storage.

        Unlike `directories`, this may include subdirectories whose last file was deleted.
        """
        return self.directories(directory)

    @abstractmethod
    def read(self, file: Location) -> bytes:
        """Return the contents of a small file. Raises `FileNotFoundError`."""

    @abstractmethod
    def write(self, file: Location, data: bytes) -> None:
        """Create or replace a small file atomically, and create its directory."""

    @abstractmethod
    def version(self, file: Location) -> str | None:
        """Return a tag that identifies the file's current contents, or None if the file does not exist.

        Rewriting a file with the same contents may leave its tag unchanged.
        """

    @abstractmethod
    def read_versioned(self, file: Location) -> tuple[bytes, str]:
        """Return the contents of a small file, and their version. Raises `FileNotFoundError`."""

    @abstractmethod
    def replace(self, file: Location, data: bytes, version: str | None) -> str:
        """Write a small file atomically, on the condition that its current version is `version`.

        If `version` is None, the file must not exist. Return the new version. Raises `ConflictError` if the condition
        is not met. It is checked when the write takes effect, so a delayed request cannot overwrite a newer file.
        """

    @abstractmethod
    def move_if_unchanged(self, source: Location, target: Location, version: str | None) -> None:
        """Move a file of any size to `target`, provided that `target` still has the given version.

        If `version` is None, `target` must not exist. Raises `ConflictError` if the condition does not hold.
        """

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
        """Lock a directory against other runs of a job during a `with` block.

        Raises `BusyError` if another run holds the lock. If a run is killed, its lock is freed shortly afterwards.

        The block receives a function to call before each destructive step. That function raises `BusyError` if the lock
        has been lost.
        """

    def check_writable(self, directory: Location) -> None:
        """Check that a directory is writable, by creating and deleting a file in it.

        This lets a job fail before it consumes any of its input.
        """
        probe = directory / f"_probe-{uuid.uuid4().hex}"
        self.write(probe, b"")
        self.delete(probe)

    def check_fencing(self, directory: Location) -> None:
        """Test whether the server enforces conditional writes, and raise `UnfencedError` if it does not.

        Some servers ignore the condition, so that `replace` would overwrite a file that has changed.
        """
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
