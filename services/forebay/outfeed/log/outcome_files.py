"""Rotated, size-limited files of the outcome log, which other programs may read and remove.

A file is named `<epoch milliseconds>.part` while it is written and renamed to `.jsonl` when complete. The oldest
complete files are deleted if the total size exceeds the limit.
"""

from contextlib import closing
from dataclasses import dataclass
from itertools import count

from forebay.common.clock import Clock, wall_ms
from forebay.msgstore.disk import Disk, File, settle
from forebay.outfeed.log.disk_files import read_file, truncate_file

DIRECTORY = "outcomes"
PART = ".part"
COMPLETE = ".jsonl"


@dataclass(frozen=True, slots=True)
class OutcomeLogSettings:
    """Limits of the outcome log."""

    file_size: int = 16 << 20
    """Size in bytes at which a file is rotated. It may be exceeded by one batch."""
    file_age: float = 300.0
    """Age in seconds at which a non-empty file is rotated."""
    total_size: int = 1 << 30
    """Maximum bytes of complete files. Above it, the oldest are deleted."""
    reserve: int = 16 << 20
    """Free disk space in bytes below which nothing is written, to leave space for articles."""
    pending: int = 1 << 18
    """Maximum number of buffered outcomes. Further ones are dropped and counted."""


class OutcomeFiles:
    """Writes and rotates the files that log each article's delivery outcome.

    Use it from one thread. Any method may raise `OSError`, after which the object can still be used.
    """

    def __init__(self, disk: Disk, settings: OutcomeLogSettings, clock: Clock) -> None:
        self.deleted = 0
        """Number of files deleted to stay within `total_size`."""
        self._disk = disk
        self._settings = settings
        self._clock = clock
        self._file: File | None = None
        self._opened_at = 0.0

    def recover(self) -> None:
        """Complete the files that a crash or an error left open, truncating them after the last full line."""
        self._disk.make_folder(DIRECTORY)
        for name in self._disk.names(DIRECTORY):
            if name.endswith(PART):
                self._recover(f"{DIRECTORY}/{name}")

    def write(self, lines: bytes) -> None:
        """Append complete lines."""
        self.rotate()
        if self._disk.free_bytes() < self._settings.reserve:
            raise OSError(f"less than {self._settings.reserve} bytes of disk are free")
        if self._file is None:
            self._file = self._create()
            self._opened_at = self._clock.monotonic()
        self._file.append([lines])

    def rotate(self) -> None:
        """Close the current file if it has reached its size or age limit."""
        file, settings = self._file, self._settings
        if file and (
            file.size() >= settings.file_size or self._clock.monotonic() - self._opened_at >= settings.file_age
        ):
            self.close()

    def close(self) -> None:
        """Close the current file."""
        if self._file is None:
            return
        file, self._file = self._file, None
        try:
            file.datasync()
        finally:
            file.close()
        self._publish(file.name)
        self.recover()  # The disk works again, so the files whose sync has failed can follow.
        self._delete_oldest()

    def _recover(self, name: str) -> None:
        with closing(self._disk.open(name)) as file:
            settle(file)
        whole = read_file(self._disk, name).rfind(b"\n") + 1
        if not whole:
            self._disk.unlink(name)
            return
        truncate_file(self._disk, name, whole)
        self._publish(name)

    def _create(self) -> File:
        now = wall_ms(self._clock)
        stems = (f"{DIRECTORY}/{now + later:013d}" for later in count())
        stem = next(s for s in stems if not self._disk.exists(s + PART) and not self._disk.exists(s + COMPLETE))
        return self._disk.create(stem + PART)

    def _publish(self, name: str) -> None:
        self._disk.rename(name, name.removesuffix(PART) + COMPLETE)
        self._disk.sync_folder(DIRECTORY)

    def _delete_oldest(self) -> None:
        files = [(name, self._size(name)) for name in self._disk.names(DIRECTORY) if name.endswith(COMPLETE)]
        surplus = sum(size for _, size in files) - self._settings.total_size
        for name, size in files:
            if surplus <= 0:
                break
            surplus -= size
            try:
                self._disk.unlink(f"{DIRECTORY}/{name}")
            except FileNotFoundError:
                continue  # another program has archived it
            self.deleted += 1

    def _size(self, name: str) -> int:
        try:
            file = self._disk.open(f"{DIRECTORY}/{name}")
        except FileNotFoundError:  # removed by another program since it was listed
            return 0
        try:
            return file.size()
        finally:
            file.close()
