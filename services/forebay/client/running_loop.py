"""Finds the current thread's event loop, and cancels tasks that a client started on a previous loop."""

import asyncio
from contextlib import suppress


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the loop that runs in this thread, if any."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def is_on_running_loop(task: asyncio.Task[None]) -> bool:
    """Return whether `task` belongs to the event loop of the caller, who can then cancel and await it."""
    return task.get_loop() is running_loop()


def abandon(task: asyncio.Task[None]) -> None:
    """Ask a task on another event loop to cancel itself, which takes effect if that loop ever runs again."""
    with suppress(RuntimeError):  # It is closed.
        task.get_loop().call_soon_threadsafe(task.cancel)
