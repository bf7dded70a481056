"""What there is in the data folder of a service, or in a copy of it, and where."""

import hashlib
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from forebay.msgstore.indexfile import Kind
from forebay_spark.errors import OptionError, UnsharedPathError
from forebay_spark.sources.sequential_file import SequentialFile

MESSAGES = ".messages"
"""Ends the names of message files."""


@dataclass(frozen=True)
class DataDirectory:
    """A data folder, or the folder of a message store alone. Nothing in it is changed."""

    path: Path

    @property
    def messages(self) -> Path:
        """Where the message files are. Raises `OptionError`."""
        for directory in (self.path / "messages" / "persistent", self.path / "persistent"):
            if directory.is_dir():
                return directory
        raise OptionError(f"{self.path} holds no messages: name the data folder of a service, or a copy of it")

    @property
    def snapshot(self) -> Path | None:
        """The index as a clean stop leaves it; None while the service runs, and after it was killed."""
        file = self.messages / "index.snapshot"
        return file if file.exists() else None

    @property
    def feed(self) -> Path | None:
        """The feed log of an outfeed."""
        directory = self.path / "feed"
        return directory if directory.is_dir() else None

    @property
    def queues(self) -> list[Path]:
        """The indexes of queues."""
        return sorted(directory for directory in self._directories() if any(map(_is_index, directory.iterdir())))

    @property
    def shutdown_id(self) -> tuple[int, int] | None:
        """Tells one clean stop from another: while it is the same, nothing changes. None when there was none."""
        if self.snapshot is None or (self.feed is not None and not (self.feed / "clean").exists()):
            return None
        found = self.snapshot.stat()
        return found.st_ino, found.st_mtime_ns

    def open(self, file: Path) -> SequentialFile:
        """Open a file; its name is relative to the folder. Raises `OSError`."""
        return SequentialFile(file, str(file.relative_to(self.path)))

    def message_file(self, number: int) -> Path:
        """A message file."""
        return self.messages / f"{number:010d}{MESSAGES}"

    def sizes(self) -> dict[int, int]:
        """Octets of the message files, by their numbers, which rise."""
        found: dict[int, int] = {}
        with os.scandir(self.messages) as entries:
            for entry in entries:
                with suppress(FileNotFoundError):  # a service is at work
                    if entry.name.endswith(MESSAGES):
                        found[int(entry.name.removesuffix(MESSAGES))] = entry.stat().st_size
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
    except FileNotFoundError:  # a service is at work
        return False


@dataclass(frozen=True)
class DriverView:
    """A directory as the driver saw it."""

    path: Path
    inodes: dict[str, int]
    """Of its subdirectories. They identify it while files come and go."""
    listing: bytes
    """Digest of all names and sizes, for file systems whose inode numbers differ between machines."""

    @classmethod
    def of(cls, path: Path) -> Self:
        """Examine a directory, on the driver."""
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
