"""The channel's journal: a file of input lines that the outfeed has not yet confirmed."""

import fcntl
import os
import shutil
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from types import TracebackType
from typing import Self

import structlog

from forebay.cli.blocking_input import in_daemon_thread

COMPACT_BYTES = 8 << 20
"""Minimum number of bytes that must have been read from the journal file before it is compacted.

Compaction keeps only the lines that the outfeed has not confirmed. See `needs_compaction`.
"""
READ_BYTES = 1 << 16
WRITE_LINES = 1000

log = structlog.stdlib.get_logger(__name__)


class Journal:
    """A file that queues the input lines of `forebay channel` until the outfeed confirms their articles.

    It is locked, so that only one channel process uses it at a time.

    Entries survive a process crash but not a machine crash, which would also lose the pipe from innd.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.added = 0
        """Total number of lines added to the journal, including those that the previous process left in the file.

        The outfeed may already have confirmed the articles of those older lines.
        """
        self.taken = 0
        """Number of journal lines that the method `read` has returned so far."""
        self._lock = -1
        self._file = -1
        self._offset = 0
        self._compacted_offset = 0

    async def __aenter__(self) -> Self:
        """Lock and open the journal, after waiting for any channel that is using it. Raises `OSError`."""
        self._open_lock()
        await in_daemon_thread(partial(fcntl.flock, self._lock, fcntl.LOCK_EX))
        self._open()
        self._count_lines()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def try_open(self) -> bool:
        """Lock and open the journal, or return False if a channel is using it. Raises `OSError`."""
        self._open_lock()
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            self._open()
            self._count_lines()
        except OSError as error:
            self.close()
            if isinstance(error, BlockingIOError):
                return False
            raise
        return True

    def close(self) -> None:
        """Close the journal, and release its lock."""
        if self._file >= 0:
            os.close(self._file)
        os.close(self._lock)

    def _open_lock(self) -> None:
        self._lock = os.open(self.beside("lock"), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o640)

    def beside(self, suffix: str) -> Path:
        """Return the journal's path with `.suffix` appended, for an auxiliary file such as its lock."""
        return self.path.with_name(f"{self.path.name}.{suffix}")

    @property
    def unread(self) -> int:
        """Number of lines that `read` has not returned."""
        return self.added - self.taken

    @property
    def needs_compaction(self) -> bool:
        """Whether enough of the journal file has been read that it should be rewritten to free space.

        A rewrite copies the unread lines, so it is only due once it would free at least as many bytes as it copies.
        """
        return self._offset - self._compacted_offset > max(COMPACT_BYTES, self._size - self._offset)

    def read(self, limit: int) -> list[str]:
        """Return up to `limit` of the next lines. They stay in the file until `rewrite`. Raises `OSError`."""
        with open(self._file, "rb", closefd=False) as file:
            file.seek(self._offset)
            lines = file.readlines(READ_BYTES)[:limit]
        self._offset += sum(map(len, lines))
        self.taken += len(lines)
        return [line[:-1].decode("utf-8", "surrogateescape") for line in lines]

    def add(self, lines: Iterable[str]) -> None:
        """Append lines. Raises `OSError`, and then has appended none."""
        size = self._size
        remaining = iter(lines)
        count = 0
        try:
            while some := list(islice(remaining, WRITE_LINES)):
                rest = memoryview(_encoded(some))
                while rest:  # a nearly full disk may write only a part
                    rest = rest[os.write(self._file, rest) :]
                count += len(some)
        except OSError:
            os.ftruncate(self._file, size)
            raise
        self.added += count

    def sync(self) -> None:
        """Flush the journal file to disk (fsync). Raises `OSError`."""
        os.fsync(self._file)

    def rewrite(self, lines: Iterable[str]) -> None:
        """Atomically rewrite the journal file, so that it contains `lines` followed by the lines not read yet.

        Raises `OSError` on failure, in which case the journal is unchanged.
        """
        head = _encoded(lines)
        self._compacted_offset = self._offset  # A failure is not repeated after every verdict.
        if head or self.unread:
            self._replace(head)
        else:
            os.ftruncate(self._file, 0)  # This also works on a full disk.
        self._offset = len(head)
        self._compacted_offset = 0

    def _replace(self, head: bytes) -> None:
        new = self.beside("new")
        try:
            with new.open("wb") as target, open(self._file, "rb", closefd=False) as source:
                target.write(head)
                source.seek(self._offset)
                shutil.copyfileobj(source, target)
                target.flush()
                os.fsync(target.fileno())
            new.replace(self.path)
        except OSError:
            with suppress(OSError):
                new.unlink()
            raise
        os.close(self._file)
        self._open()

    @property
    def _size(self) -> int:
        return os.fstat(self._file).st_size

    def _open(self) -> None:
        self._file = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o640)

    def _count_lines(self) -> None:
        """Count the journal's lines, and remove a last line that a crash left incomplete.

        The next line would otherwise be appended to it.
        """
        at = end = 0
        while data := os.pread(self._file, READ_BYTES, at):
            if count := data.count(b"\n"):
                self.added += count
                end = at + data.rindex(b"\n") + 1
            at += len(data)
        if end < at:
            rest = os.pread(self._file, 1000, end).decode("utf-8", "replace")
            log.warning("skipping a line of the journal that was cut", line=rest)
            os.ftruncate(self._file, end)


def _encoded(lines: Iterable[str]) -> bytes:
    return "".join(f"{line}\n" for line in lines).encode("utf-8", "surrogateescape")
