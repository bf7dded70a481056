"""Lets a task check that it sees the driver's data directory, without writing to it.

Readers tolerate files that a running service deletes, so they would take a missing mount for an empty store.
"""

import hashlib
import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from forebay_spark.errors import UnsharedPathError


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
