"""Passes work from other threads to an event loop."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any


class Inbox:
    """Lets other threads schedule callbacks on an event loop, like `call_soon_threadsafe`.

    The difference is that it wakes the loop only once for all callbacks that have accumulated. It also works correctly
    if a signal handler interrupts the thread that is scheduling a callback.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._steps: deque[tuple[Callable[[Any], None], Any]] = deque()
        self._wakeup: list[None] = []
        """A flag that says whether the event loop has been asked to run the queued callbacks.

        The flag is a list, and is set when the list is not empty. The loop empties it just before it runs the
        callbacks.
        """
        self._is_held = False

    def post[T](self, step: Callable[[T], None], argument: T) -> None:
        """Schedule the callback `step(argument)` on the event loop.

        Unless `hold` is in effect, it runs before anything that the calling thread schedules later. `step` must not
        raise an exception.
        """
        self._steps.append((step, argument))
        if not self._wakeup:
            wakeup = [None]
            self._loop.call_soon_threadsafe(self._run, wakeup)
            self._wakeup = wakeup

    def hold(self) -> None:
        """Stop running posted callbacks, and queue them until `release` is called. Call this on the event loop."""
        self._is_held = True

    def release(self) -> None:
        """Resume running callbacks after `hold`, starting with those queued meanwhile. Call this on the event loop."""
        self._is_held = False
        self._run([])

    def _run(self, wakeup: list[None]) -> None:
        wakeup.clear()
        if self._is_held:
            return
        for _ in range(len(self._steps)):
            step, argument = self._steps.popleft()
            step(argument)
