"""Finds the event loop of the current thread, and deals with the tasks that a client has left on an earlier one."""

import asyncio
from contextlib import suppress


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the loop that runs in this thread, if any."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def is_on_running_loop(task: "asyncio.Task[None]") -> bool:
    """Return whether the caller can cancel and await a task."""
    return task.get_loop() is running_loop()


def abandon(task: "asyncio.Task[None]") -> None:
    """Cancel a task of another loop, in case that loop runs again."""
    with suppress(RuntimeError):  # It is closed.
        task.get_loop().call_soon_threadsafe(task.cancel)
