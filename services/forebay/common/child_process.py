"""Waits for a child process that was asked to exit."""

import asyncio
from contextlib import suppress


async def wait_or_kill(process: asyncio.subprocess.Process, seconds: float) -> None:
    """Wait for a process to exit, and kill it if that takes too long."""
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await process.wait()
    if process.returncode is None:
        process.kill()
    await process.wait()
