"""Gives read-only access to the data directory in which a Forebay service stores its messages.

It can also check that the Spark executors see the same directory as the driver.
"""

import hashlib
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from forebay.msgstore.bodies.recovery import GUARD_NUMBER
from forebay.msgstore.queue_index.files import Kind
from forebay.msgstore.wal import files as wal_files
from forebay_spark.errors import OptionError, UnsharedPathError
from forebay_spark.sources.sequential_file import SequentialFile

MESSAGES = ".messages"
"""Suffix of message files."""


@dataclass(frozen=True)
class DataDirectory:
    """A service's data directory, or the directory of a message store alone."""

    path: Path
    prefix: str = ""
    """The path of this directory relative to the one that the user specified.

    Queue names in the output are prefixed with it.
    """

    @classmethod
    def find(cls, path: Path) -> Self:
        """Return the `DataDirectory` for a path that the user has given.

        A Store keeps its files in the subdirectory `data`, so that is used if the path belongs to a Store.
        """
        nested = path / "data"
        if (nested / "persistent").is_dir():
            return cls(nested.absolute(), f"{nested.name}/")
        return cls(path.absolute())

    @property
    def messages(self) -> Path:
        """The subdirectory with the files that store the message bodies. Raises `OptionError` if there is none."""
        for directory in (self.path / "messages" / "persistent", self.path / "persistent"):
            if directory.is_dir():
                return directory
        raise OptionError(f"{self.path} has no message store: specify a service's data directory, or a copy of it")

    @property
    def snapshot(self) -> Path | None:
        """The path of the snapshot of the message index that the service writes at a clean shutdown.

        It is None if there is no snapshot, as when the service is running or was killed.
        """
        file = self.messages / "index.snapshot"
        return file if file.exists() else None

    @property
    def feed(self) -> Path | None:
        """The feed log directory, if this is an outfeed."""
        directory = self.path / "feed"
        return directory if directory.is_dir() else None

    @property
    def queues(self) -> list[Path]:
        """The directories of the queue indexes."""
        return sorted(directory for directory in self._directories() if any(map(_is_index, directory.iterdir())))

    @property
    def log_numbers(self) -> list[int]:
        """The file numbers of the Store's write-ahead log. The list is empty after a clean shutdown."""
        return wal_files.log_numbers(file.name for file in self.path.glob(f"{wal_files.DIRECTORY}/*"))

    @property
    def shutdown_id(self) -> tuple[int, int] | None:
        """An identifier of the service's last clean shutdown, or None if it is running or was killed.

        As long as the identifier stays the same, the data has not changed.
        """
        if self.snapshot is None or self.log_numbers or (self.feed is not None and not (self.feed / "clean").exists()):
            return None
        found = self.snapshot.stat()
        return found.st_ino, found.st_mtime_ns

    def open(self, file: Path) -> SequentialFile:
        """Open a file, naming it by its path relative to this directory. Raises `OSError`."""
        return SequentialFile(file, str(file.relative_to(self.path)))

    def message_file(self, number: int) -> Path:
        """Return the path of a message file."""
        return self.messages / f"{number:010d}{MESSAGES}"

    def sizes(self) -> dict[int, int]:
        """Return the size of each message file, in ascending order of file number."""
        found: dict[int, int] = {}
        with os.scandir(self.messages) as entries:
            for entry in entries:
                with suppress(FileNotFoundError):  # deleted by the running service
                    if entry.name.endswith(MESSAGES):
                        found[int(entry.name.removesuffix(MESSAGES))] = entry.stat().st_size
        found.pop(GUARD_NUMBER, None)
        return dict(sorted(found.items()))

    def _directories(self) -> Iterator[Path]:
        return (Path(directory) for directory, _, _ in os.walk(self.path))


def _is_index(file: Path) -> bool:
    kind = next((kind for kind in Kind if file.name.endswith(f".{kind.value}")), None)
    if kind is None:
        return False
    try:
        with file.open("rb") as opened:
            return opened.read(len(kind.magic)) == kind.magic
    except FileNotFoundError:  # deleted by the running service
        return False


@dataclass(frozen=True)
class DriverView:
    """A fingerprint with which a task checks that it sees the same directory as the driver.

    The check writes nothing. It is needed because the readers skip missing files, which a running service may have
    deleted. On an executor without the volume, they would see an empty store instead of failing.
    """

    path: Path
    inodes: dict[str, int]
    """The inode numbers of the data directory's subdirectories, as the driver sees them.

    An executor compares them to check that it sees the same directory, even while the files in it change.
    """
    listing: bytes
    """A hash of the names and sizes of the files that the driver sees in the data directory.

    An executor compares it if the inode numbers do not match, which can happen between machines.
    """

    @classmethod
    def of(cls, path: Path) -> Self:
        """Fingerprint a directory. Call this on the driver."""
        return cls(path, _inodes(path), _listing(path))

    def check(self) -> None:
        """Raise `UnsharedPathError` unless this process sees the same directory, or an equal copy."""
        same = bool(self.inodes) and self.inodes.items() <= _inodes(self.path).items()
        if not same and _listing(self.path) != self.listing:
            raise UnsharedPathError(f"an executor does not see the driver's files in {self.path}")


def _inodes(path: Path) -> dict[str, int]:
    return {child.name: child.stat().st_ino for child in path.glob("[!.]*") if child.is_dir()}


def _listing(path: Path) -> bytes:
    digest = hashlib.sha256()
    for directory, _, names in sorted(os.walk(path)):
        for file in sorted(Path(directory, name) for name in names):
            with suppress(FileNotFoundError):
                digest.update(b"%b %d\n" % (bytes(file), file.stat().st_size))
    return digest.digest()
