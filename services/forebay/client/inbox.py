"""Passes work from other threads to an event loop."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")


class Inbox:
    """Like `call_soon_threadsafe`, but all steps that gather share one wake-up. A signal may interrupt it anywhere."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._steps: deque[tuple[Callable[[Any], None], Any]] = deque()
        self._wakeup: list[None] = []
        """Empty unless a scheduled run has yet to begin."""
        self._is_held = False

    def post(self, step: Callable[[T], None], argument: T) -> None:
        """Run a step, which must not raise, before anything that this thread schedules on the loop later."""
        self._steps.append((step, argument))
        if not self._wakeup:
            wakeup = [None]
            self._loop.call_soon_threadsafe(self._run, wakeup)
            self._wakeup = wakeup

    def hold(self) -> None:
        """Keep all steps waiting until `release`. Call it on the loop."""
        self._is_held = True

    def release(self) -> None:
        """Run the steps that `hold` has kept waiting. Call it on the loop."""
        self._is_held = False
        self._run([])

    def _run(self, wakeup: list[None]) -> None:
        wakeup.clear()
        if self._is_held:
            return
        for _ in range(len(self._steps)):
            step, argument = self._steps.popleft()
            step(argument)
