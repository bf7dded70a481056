"""Progress of a long transfer on standard error: a bar on a terminal, otherwise an occasional line."""

import sys
import time
from typing import Self

from rich.filesize import decimal
from rich.progress import DownloadColumn, Progress, TransferSpeedColumn

from forebay.cli.rich_classes import PlainConsole
from forebay.cli.terminal import echo

LINE_SECONDS = 5.0


class TransferProgress:
    """A context manager that displays the progress of a transfer."""

    def __init__(self, action: str, total: int = 0) -> None:
        self.total = total
        """Expected bytes; 0 if unknown."""
        self._action = action
        self._next_line = time.monotonic() + LINE_SECONDS
        columns = (*Progress.get_default_columns(), DownloadColumn(), TransferSpeedColumn())
        self._bar = Progress(*columns, console=PlainConsole(stderr=True), transient=True, redirect_stdout=False)
        self._task = self._bar.add_task(action, total=None)
        self._terminal = sys.stderr.isatty()

    def __enter__(self) -> Self:
        if self._terminal:
            self._bar.start()
        return self

    def __exit__(self, *_: object) -> None:
        if self._terminal:
            self._bar.stop()

    def update(self, done: int) -> None:
        """Report the bytes transferred so far."""
        if self._terminal:
            self._bar.update(self._task, completed=done, total=self.total or None)
        elif (now := time.monotonic()) >= self._next_line:
            self._next_line = now + LINE_SECONDS
            of_total = f" of {decimal(max(done, self.total))}" if self.total else ""
            echo(f"{self._action}: {decimal(done)}{of_total}", err=True)
