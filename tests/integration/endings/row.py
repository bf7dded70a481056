"""A row of the table: one sender or receiver, with its service and its counterpart."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import ClassVar

from integration.endings.program import INTERRUPTED, Ending, Journal, Run, main
from support.common.processes import Forked


class Row:
    """An instance is one cell. Only `program` runs in a process of its own."""

    covers: ClassVar[tuple[str, ...]] = ()
    """Classes, as `module.Class` below `forebay.client`, and commands, as `store publish`."""
    endings: ClassVar[tuple[Ending, ...]] = tuple(Ending)
    usual: ClassVar[tuple[Ending, ...]] = (Ending.EXIT,)
    """The columns that are not long tests."""
    may_lose: ClassVar[tuple[Ending, ...]] = (Ending.ERROR, Ending.CTRL_C)
    """The ends after which an item may be reported or logged instead of handled."""
    may_repeat: ClassVar[tuple[Ending, ...]] = ()
    statuses: ClassVar[dict[Ending, int]] = {Ending.ERROR: 1, Ending.CTRL_C: INTERRUPTED}
    """The exit statuses other than 0."""
    count: ClassVar[int] = 20

    def __init__(self, directory: Path, stack: AsyncExitStack) -> None:
        self.directory = directory
        self.stack = stack
        self.journal = Journal(directory / "journal")

    async def prepare(self) -> None:
        """Start the service with `serve`, and a sender's receiver."""
        raise NotImplementedError

    async def serve(self, server) -> None:
        self.server = server
        self.address = server.address
        self.stack.push_async_callback(server.close)
        await server.start()

    @staticmethod
    def program(run: Run):
        """The application, blocking or async. A sender finishes with `run.end`, and a receiver with `run.receive`."""
        raise NotImplementedError

    async def start(self, run: Run, log: Path) -> Forked:
        return await asyncio.to_thread(Forked, partial(main, self.program, run), log)

    async def is_ready(self, run: Run) -> bool:
        """Return whether it is time for `feed`."""
        return run.has_reached("ready") or run.has_reached("busy")

    async def feed(self, run: Run) -> None:
        """Send `run.items` to a program that receives, without waiting until they are handled."""

    async def is_busy(self, run: Run) -> bool:
        """Return whether it is time for a signal or the service's restart."""
        return run.has_reached("busy")

    async def restart_service(self) -> None:
        await self.server.stop()
        await self.server.start()

    async def release(self, run: Run, process: Forked) -> None:
        """Let the program end successfully after the service's restart."""
        run.mark("released")

    async def collect(self) -> None:
        """After the last run, complete the journal, for example with what the service has kept."""
