"""The channel's journal: a file of input lines that the outfeed has not yet confirmed."""

import fcntl
import os
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Self

from forebay.cli.blocking_input import in_daemon_thread

COMPACT_BYTES = 8 << 20
"""Size above which the journal is rewritten with only the unconfirmed lines."""


class Journal:
    """A locked journal file. A second channel waits until the first exits.

    Entries survive a process crash but not a machine crash, which would also lose the pipe from innd.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = -1
        self._file = -1

    async def __aenter__(self) -> Self:
        """Lock and open the journal. Raises `OSError`."""
        lock = self._path.with_name(f"{self._path.name}.lock")
        self._lock = os.open(lock, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o640)
        await in_daemon_thread(partial(fcntl.flock, self._lock, fcntl.LOCK_EX))
        self._open()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        os.close(self._file)
        os.close(self._lock)

    @property
    def needs_compaction(self) -> bool:
        """Whether the journal should be rewritten."""
        return os.fstat(self._file).st_size > COMPACT_BYTES

    def unconfirmed(self) -> list[str]:
        """Return the lines left by the previous run. Some may already have been confirmed."""
        text = self._path.read_bytes().decode("utf-8", "surrogateescape")
        # An unterminated last line was truncated by a machine crash.
        return text.split("\n")[:-1]

    def add(self, lines: Iterable[str]) -> None:
        """Append lines. Raises `OSError`."""
        rest = memoryview(_encoded(lines))
        while rest:  # a nearly full disk may write only a part
            rest = rest[os.write(self._file, rest) :]

    def rewrite(self, lines: Iterable[str]) -> None:
        """Replace the journal's content atomically. Raises `OSError`, leaving it unchanged."""
        new = self._path.with_name(f"{self._path.name}.new")
        new.write_bytes(_encoded(lines))
        new.replace(self._path)
        os.close(self._file)
        self._open()

    def _open(self) -> None:
        self._file = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o640)


def _encoded(lines: Iterable[str]) -> bytes:
    return "".join(f"{line}\n" for line in lines).encode("utf-8", "surrogateescape")
