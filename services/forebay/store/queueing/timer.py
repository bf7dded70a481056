"""A timer that fires once, at the earliest of the deadlines requested."""

import asyncio
from collections.abc import Callable
from math import inf

from forebay.common.clock import Clock

SLACK = 0.001
"""Seconds by which the timer may fire late, to avoid rescheduling for a barely earlier deadline."""
MAX_DELAY = 60.0
"""Maximum seconds for which the timer is set, even if its deadline is later.

A deadline may be based on the wall clock, and has to be recomputed in case that clock was changed.
"""


class Timer:
    """A one-shot timer that calls `callback` at the earliest of the deadlines passed to `set`.

    It may fire up to `SLACK` seconds late. It fires early if that deadline is more than `MAX_DELAY` seconds away. After
    firing, it must be set again.
    """

    def __init__(self, clock: Clock, callback: Callable[[], None]) -> None:
        self._clock = clock
        self._callback = callback
        self._at = inf
        self._task: asyncio.Task[None] | None = None

    def set(self, seconds: float) -> None:
        """Fire after `seconds`, unless the timer is already set to fire earlier."""
        at = self._clock.monotonic() + min(max(seconds, 0.0), MAX_DELAY)
        if at < self._at - SLACK:
            self.cancel()
            self._at = at
            self._task = asyncio.ensure_future(self._sleep(at))

    def cancel(self) -> None:
        """Cancel the pending deadline."""
        if self._task:
            self._task.cancel()
        self._task, self._at = None, inf

    async def _sleep(self, at: float) -> None:
        await self._clock.sleep(at - self._clock.monotonic())
        self._task, self._at = None, inf
        self._callback()
