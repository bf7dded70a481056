"""Takes over the file to which innd writes the lines that it could not pass to a channel. innd never reads it.

innd closes a full pipe in the middle of a line, and starts that file with the rest. The channel that got the first part
therefore leaves it beside the journal, and the next one joins the two.
"""

import glob
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import structlog

from forebay.cli.channel.journal import Journal
from forebay.cli.channel.lines import MAX_LINE_BYTES, is_instruction, starts_with_token

TAKEN = ".taken-"

log = structlog.stdlib.get_logger(__name__)


class BatchFiles:
    """The batch file as it was at the start of this channel, and those that earlier channels have not finished."""

    def __init__(self, path: Path) -> None:
        """Rename the file, so that innd starts a new one. It has closed the file before it started the channel.

        Raises `OSError` if the directory cannot be changed.
        """
        with suppress(FileNotFoundError):
            path.rename(f"{path}{TAKEN}{time.time_ns()}")
        self._paths = sorted(path.parent.glob(f"{glob.escape(path.name)}{TAKEN}*"))
        self._has_joined = False

    def move_into(self, journal: Journal) -> None:
        """Append the files to the journal, and delete them. Raises `OSError`, after which it can be called again."""
        while len(self._paths) > 1:
            self._move_first(journal, "")
        if self._has_joined:
            return
        cut = journal.beside("cut")
        start = _text(cut.read_bytes()) if cut.exists() else ""
        if self._paths and self._paths[0].exists():
            self._move_first(journal, start)
        elif start:
            journal.add([report_cut(start)])
        cut.unlink(missing_ok=True)
        self._has_joined = True

    def keep_cut(self, journal: Journal, line: str) -> bool:
        """Leave the first part of a line for the next channel. Returns False if an earlier one is still there."""
        if self._has_joined:
            journal.beside("cut").write_bytes(line.encode("utf-8", "surrogateescape"))
        return self._has_joined

    def _move_first(self, journal: Journal, start: str) -> None:
        path = self._paths[0]
        if path.exists():  # Another channel may have had the journal first.
            # Commands are left out, because they were meant for the time at which they were given.
            journal.add(line for line in _lines(path, start) if line.strip() and not is_instruction(line))
            journal.sync()
            path.unlink()
        del self._paths[0]


def report_cut(line: str) -> str:
    """Warn of a line without an end, and return it. It is still of use if it has its storage token."""
    log.warning("the input ends in the middle of a line, which may have been cut", line=line[:1000])
    return line


def _lines(path: Path, start: str) -> Iterator[str]:
    """Yield the lines of a file, the first one after `start` if it is the rest of that."""
    with path.open("rb") as file:
        while data := file.readline(MAX_LINE_BYTES + 1):
            line = _text(data).removeprefix("\ufeff")
            if start and starts_with_token(line):
                yield report_cut(start)
                start = ""
            line = start + line
            start = ""
            yield line[:-1] if line.endswith("\n") else report_cut(line)
    if start:
        yield report_cut(start)


def _text(data: bytes) -> str:
    return data.decode("utf-8", "surrogateescape")
