"""Recognizes a prefetch that a client sets for the consumers that it already has."""

import asyncio
from collections.abc import Callable

WAIT_SECONDS = 5.0
"""A client that sets the prefetch of its next consumer starts that one much sooner."""


class UnusedPrefetch:
    """Calls `apply` when no new consumer has followed a prefetch, and from then on for each further one at once.

    Celery raises the prefetch of its running consumers for each scheduled task that it holds. With quorum queues it
    does so without `global`, so ignoring it, as RabbitMQ does, would block the worker.
    """

    __slots__ = ("_applies_at_once", "_timer")

    def __init__(self) -> None:
        self._applies_at_once = False
        self._timer: asyncio.TimerHandle | None = None

    def note(self, apply: Callable[[], None]) -> None:
        """Note that a channel with consumers has got a new prefetch."""
        if self._applies_at_once:
            apply()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(WAIT_SECONDS, self._end_wait, apply)

    def reset(self) -> None:
        """Note that a new consumer has taken the prefetch, or that the channel has closed."""
        if self._timer:
            self._timer.cancel()
        self._timer = None
        self._applies_at_once = False

    def _end_wait(self, apply: Callable[[], None]) -> None:
        self._timer = None
        self._applies_at_once = True
        apply()
