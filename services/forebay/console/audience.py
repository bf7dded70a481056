"""Tracks whether anybody is looking at the console, so that large installations are polled less often otherwise."""

import asyncio
import time
from contextlib import suppress

PRESENCE_SECONDS = 10.0
"""Seconds after a request for which somebody counts as looking. A visible page reloads itself more often."""
UNWATCHED_ITEMS_PER_SECOND = 100
"""Number of queues, peers or resources that a polling loop may read per second while nobody is looking."""


class Audience:
    """The users of the console, as far as their requests show them."""

    def __init__(self) -> None:
        self._requested = -float("inf")
        self._request = asyncio.Event()

    @property
    def absent_seconds(self) -> float:
        """Seconds since the latest request."""
        return time.monotonic() - self._requested

    @property
    def is_present(self) -> bool:
        """Whether somebody is looking at the console."""
        return self.absent_seconds < PRESENCE_SECONDS

    def note_request(self) -> None:
        """Record that a page was requested, which ends every `rest`."""
        self._requested = time.monotonic()
        self._request.set()
        self._request.clear()

    async def rest(self, interval: float, items: int, is_current: asyncio.Event) -> float:
        """Wait until a loop that reads `items` objects should poll again. Return the seconds waited beyond `interval`.

        A longer wait clears `is_current`, so that the next page waits for new results.
        """
        await asyncio.sleep(interval)
        extra = items / UNWATCHED_ITEMS_PER_SECOND - interval
        if self.is_present or extra <= 0:
            return 0.0
        is_current.clear()
        started = time.monotonic()
        with suppress(TimeoutError):
            async with asyncio.timeout(extra):
                await self._request.wait()
        return time.monotonic() - started
