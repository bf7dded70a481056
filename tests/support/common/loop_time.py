"""Control over the running event loop's clock, for timers that do not use a `Clock`."""

import asyncio
from collections.abc import Callable
from unittest.mock import patch

from support.common.fake_clock import run_ready_tasks

STEP = 0.25


async def seconds_until(start: Callable[[], object], has_happened: Callable[[], object]) -> float:
    """Stop the clock, call `start`, and return by how much the clock has to advance. It does not wait for I/O."""
    loop = asyncio.get_running_loop()
    began, seconds = int(loop.time()), 0.0
    with patch.object(loop, "time", lambda: began + seconds):
        start()
        await run_ready_tasks()
        while not has_happened() and seconds < 60:
            seconds += STEP
            await run_ready_tasks(5)
    return seconds


async def skip_time(seconds: float) -> None:
    """Move the clock ahead, and run the timers that are due."""
    loop = asyncio.get_running_loop()
    loop.time = lambda earlier=loop.time: earlier() + seconds
    await run_ready_tasks()
