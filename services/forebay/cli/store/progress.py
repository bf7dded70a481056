"""Shows how many messages a long command has processed, on standard error."""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from forebay.cli.terminal import echo, echo_status

TERMINAL_SECONDS = 0.5
LINE_SECONDS = 5.0


@asynccontextmanager
async def showing_progress(describe: Callable[[], str], *, typing: bool = False) -> AsyncIterator[None]:
    """During the block, show the text that `describe` returns on standard error when that text changes.

    A terminal gets one line that is updated in place, and other output gets an occasional new line. `typing` means that
    the user is typing the input, and then nothing is shown on a terminal.
    """
    terminal = sys.stderr.isatty()

    async def show() -> None:
        shown = describe()
        while not (terminal and typing):
            await asyncio.sleep(TERMINAL_SECONDS if terminal else LINE_SECONDS)
            if shown != (shown := describe()):
                echo_status(shown) if terminal else echo(shown, err=True)

    task = asyncio.ensure_future(show())
    try:
        yield
    finally:
        task.cancel()
        if terminal:
            echo_status("")
