"""Imports the batch file of innd, INN's news server, into the journal of `forebay channel`.

innd normally writes one line per article to the channel process through a pipe. If it cannot, it writes the lines to a
batch file, which it never reads again.

When the pipe is full, innd may close it in the middle of a line and write the rest of that line to the batch file. The
channel process therefore saves the first part of the line in a file next to its journal. The next channel process joins
the two parts.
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
    """The batch files in which innd has saved the article lines that it could not pass to `forebay channel`.

    They include files that earlier runs of the channel did not finish importing.
    """

    def __init__(self, path: Path) -> None:
        """Take over the batch file at `path` by renaming it, so that INN's server (innd) starts a new file.

        innd saves article lines in this file when it cannot pass them to `forebay channel`. It has closed the file
        before it starts the command. Raises `OSError` if the directory cannot be changed.
        """
        with suppress(FileNotFoundError):
            path.rename(f"{path}{TAKEN}{time.time_ns()}")
        self._paths = sorted(path.parent.glob(f"{glob.escape(path.name)}{TAKEN}*"))
        self._has_joined = False

    def move_into(self, journal: Journal) -> None:
        """Append the article lines of innd's batch files to the channel's journal, and delete the files.

        Raises `OSError`, after which it can be called again.
        """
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
        """Save an incomplete last line from innd, so that the next run of `forebay channel` can complete it.

        The previous run may have saved such a line too. If that line has not been imported yet, this method saves
        nothing and returns False.
        """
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
    """Log a warning that an input line may have been truncated, and return the line unchanged.

    The line can still be used if it contains the whole storage token, which is INN's key for the article.
    """
    log.warning("the input ends in the middle of a line, which may have been cut", line=line[:1000])
    return line


def _lines(path: Path, start: str) -> Iterator[str]:
    """Yield the lines of a batch file, in which INN's innd has saved the input that it could not send to the channel.

    `start` is the first part of a line that innd cut off when it closed the pipe. It is joined to the file's first
    line, unless that line is a new one.
    """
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
