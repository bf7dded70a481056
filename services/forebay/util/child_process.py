"""Waits for a child process that was asked to exit."""

import asyncio


async def wait_or_kill(process: asyncio.subprocess.Process, seconds: float) -> None:
    """Wait for a process to exit, and kill it if that takes too long."""
    exited = asyncio.ensure_future(process.wait())
    # Not `asyncio.timeout`: before Python 3.11.3, it raises `CancelledError` during the cleanup of a cancelled task.
    # See https://github.com/python/cpython/issues/102780.
    await asyncio.wait([exited], timeout=seconds)
    if process.returncode is None:
        process.kill()
    await exited
