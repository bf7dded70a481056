"""The local file system. Hadoop's own implementation neither syncs nor locks files."""

import fcntl
import hashlib
import os
import shutil
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from io import BufferedIOBase
from pathlib import Path
from typing import IO, cast

from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage.base import LOCK, ConflictError, FileInfo, Storage

REPLACE_TIMEOUT = 30.0
"""Maximum seconds that a conditional write waits while another process is replacing the same file."""


class LocalStorage(Storage):
    """A `Storage` for the driver's local file system. Executors see its files only if they share the volume."""

    def exists(self, location: Location) -> bool:
        """Return whether the path exists."""
        return Path(location.path).exists()

    def is_directory(self, location: Location) -> bool:
        """Return whether the path is a directory."""
        return Path(location.path).is_dir()

    def files(self, directory: Location) -> list[FileInfo]:
        """Walk the directory, skipping files that are deleted meanwhile."""
        found = []
        for path in _walk(Path(directory.path)):
            with suppress(FileNotFoundError):
                if path.is_file() and not path.match(".*.crc"):
                    status = path.stat()
                    found.append(FileInfo(Location.of(path), status.st_size, status.st_mtime))
        return sorted(found)

    def directories(self, directory: Location) -> list[str]:
        """Return the names of a directory's subdirectories.

        Broken symbolic links are included. If a partition links to a disk that is missing, `files` then fails on it
        instead of skipping it silently.
        """
        try:
            with os.scandir(directory.path) as listing:
                return sorted(entry.name for entry in listing if not entry.is_file())
        except FileNotFoundError, NotADirectoryError:
            if _is_partition(directory.name) and Path(directory.path).is_symlink():
                raise
            return []

    def read(self, file: Location) -> bytes:
        """Read the file."""
        return Path(file.path).read_bytes()

    def write(self, file: Location, data: bytes) -> None:
        """Create or replace a file atomically, by writing a hidden temporary file and renaming it."""
        with _hidden_file(file, data) as fresh:
            self.move(fresh, file)

    def version(self, file: Location) -> str | None:
        """Return the file's SHA-256 hash as its version, or None if the file does not exist.

        A hash is used because inode numbers and timestamps can repeat.
        """
        with suppress(FileNotFoundError), Path(file.path).open("rb") as opened:
            return _version_of(opened)
        return None

    def read_versioned(self, file: Location) -> tuple[bytes, str]:
        """Return the file's contents, and their SHA-256 hash as the file's version."""
        data = self.read(file)
        return data, hashlib.sha256(data).hexdigest()

    def replace(self, file: Location, data: bytes, version: str | None) -> str:
        """Write a file atomically if it still has `version`, and return its new version.

        The data is written to a hidden temporary file, which is then moved into place.
        """
        with _hidden_file(file, data) as fresh:
            self.move_if_unchanged(fresh, file, version)
        return hashlib.sha256(data).hexdigest()

    def move_if_unchanged(self, source: Location, target: Location, version: str | None) -> None:
        """Rename `source` to `target`, provided that `target` still has the given version.

        The target is locked while its version is compared. If `version` is None, the target must not exist.
        """
        if version is None:
            self._move_if_absent(source, target)
            return
        # NFS locks only a file that is open for writing, but the file may belong to an executor's user.
        mode = "r+b" if os.access(target.path, os.W_OK) else "rb"
        try:
            current = open(target.path, mode)  # noqa: SIM115 - closed below
        except FileNotFoundError:
            raise ConflictError.at(target) from None
        with current:
            _lock_briefly(current, target)
            # The previous holder of the lock may have put another file under this name.
            replaced = not os.path.samestat(os.fstat(current.fileno()), Path(target.path).stat())
            if replaced or _version_of(current) != version:
                raise ConflictError.at(target)
            self.move(source, target)

    def _move_if_absent(self, source: Location, target: Location) -> None:
        _make_directory(Path(target.parent.path))
        _sync(Path(source.path))
        try:
            os.link(source.path, target.path)
        except OSError:
            if self.exists(target):
                raise ConflictError.at(target) from None
            self.move(source, target)  # a file system without hard links relies on `lock`
        else:
            _delete_checksum(target)
            _sync(Path(target.parent.path))
            self.delete(source)

    def move(self, source: Location, target: Location) -> None:
        """Sync the file, rename it and sync its new directory."""
        _make_directory(Path(target.parent.path))
        _sync(Path(source.path))
        _delete_checksum(target)
        Path(source.path).replace(target.path)
        _delete_checksum(source)
        _sync(Path(target.parent.path))

    def delete(self, location: Location) -> None:
        """Delete the file or the tree."""
        path = Path(location.path)
        with suppress(FileNotFoundError):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                _delete_checksum(location)
                path.unlink()
            _sync(path.parent)

    @contextmanager
    def lock(self, directory: Location) -> Iterator[Callable[[], None]]:
        """Hold a file lock during the block. It cannot be lost while the process runs."""
        _make_directory(Path(directory.path))
        with Path(directory.path, LOCK).open("ab") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as error:
                raise BusyError(f"another run is writing to {directory}: wait for it to finish") from error
            yield lambda: None


@contextmanager
def _hidden_file(beside: Location, data: bytes) -> Iterator[Location]:
    fresh = beside.parent / f".{uuid.uuid4().hex}.new"
    _make_directory(Path(beside.parent.path))
    try:
        Path(fresh.path).write_bytes(data)
        yield fresh
    finally:
        Path(fresh.path).unlink(missing_ok=True)


def _version_of(file: IO[bytes]) -> str:
    return hashlib.file_digest(cast("BufferedIOBase", file), "sha256").hexdigest()


def _lock_briefly(file: IO[bytes], location: Location) -> None:
    deadline = time.monotonic() + REPLACE_TIMEOUT
    while time.monotonic() < deadline:
        with suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return
        time.sleep(0.01)
    raise BusyError(f"another run has stalled while it was writing {location}: stop it")


def _walk(directory: Path) -> Iterator[Path]:
    """Yield the paths of the files below a directory, recursively.

    A partition directory (`NAME=VALUE`) may be a symbolic link, and causes an error if it cannot be read. Other
    unreadable directories are skipped. `Path.rglob` is not used because it would silently skip linked or unreadable
    partitions, so rows would go missing.
    """
    try:
        with os.scandir(directory) as listing:
            entries = list(listing)
    except (FileNotFoundError, NotADirectoryError, PermissionError) as error:
        if _is_partition(directory.name) and (isinstance(error, PermissionError) or directory.is_symlink()):
            raise
        return
    for entry in entries:
        if entry.is_dir(follow_symlinks=False) or (entry.is_symlink() and _is_partition(entry.name)):
            yield from _walk(Path(entry.path))
        else:
            yield Path(entry.path)


def _is_partition(name: str) -> bool:
    return "=" in name


def _delete_checksum(file: Location) -> None:
    """Delete Hadoop's `.crc` checksum file for `file`.

    A stale checksum would make Spark reject a new file of the same name.
    """
    Path(file.parent.path, f".{file.name}.crc").unlink(missing_ok=True)


def _make_directory(directory: Path) -> None:
    if not directory.is_dir():
        _make_directory(directory.parent)
        directory.mkdir(exist_ok=True)
        _sync(directory.parent)


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
