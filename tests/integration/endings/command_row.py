"""The base of the rows whose program is a command."""

import signal
from pathlib import Path
from typing import ClassVar

from integration.endings.program import INTERRUPTED, Ending, Run
from integration.endings.row import Row
from support.common.commands import start_command
from support.common.processes import Forked


class CommandRow(Row):
    """SIGTERM interrupts a command like Ctrl-C, and its exit status shows that."""

    endings = (Ending.RETURN, Ending.SIGTERM, Ending.CTRL_C, Ending.RESTART, Ending.SERVICE_RESTART)
    usual = (Ending.SIGTERM,)
    may_lose = (Ending.SIGTERM, Ending.CTRL_C)
    statuses: ClassVar = {Ending.SIGTERM: -signal.SIGTERM, Ending.CTRL_C: INTERRUPTED}

    async def arguments(self, run: Run) -> list[object]:
        """Prepare the input, and return the words after the command's name."""
        raise NotImplementedError

    async def start(self, run: Run, log: Path) -> Forked:
        words = ["forebay", *self.covers[0].split(), *await self.arguments(run), "--address", self.address]
        self.output = self.directory / f"output-{run.number}"
        self.output.touch()
        return await start_command(words, {}, log, out=self.output)

    async def is_ready(self, run: Run) -> bool:
        return True

    def is_interrupted(self, run: Run) -> bool:
        return run.ending in self.statuses
