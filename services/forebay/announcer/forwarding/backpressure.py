"""Makes announces wait while their overflow jobs arrive faster than a working Redis takes them."""

import asyncio

MAX_WAIT = 2.0
"""Seconds without a write after which announces go on, because clients need answers more than trackers need jobs."""


class Backpressure:
    """Applied and released by the overflow, and obeyed by the frontends."""

    def __init__(self) -> None:
        self.pause: asyncio.Future[None] | None = None
        """Present while announces must wait, and done when that ends."""
        self._timeout: asyncio.TimerHandle | None = None
        """It outlasts its expiry until `release`, so that a stalled Redis causes only one pause."""

    def apply(self) -> None:
        """Begin a pause, unless one has begun since the last `release`."""
        if self._timeout is None:
            loop = asyncio.get_running_loop()
            self.pause = loop.create_future()
            self._timeout = loop.call_later(MAX_WAIT, self._resume)

    def release(self) -> None:
        """End the pause, because there is room again."""
        if self._timeout:
            self._timeout.cancel()
            self._timeout = None
            self._resume()

    async def wait(self) -> float:
        """Wait until an announce may be handled, and return the seconds that this took."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        while self.pause:
            await asyncio.shield(self.pause)
        return loop.time() - began

    def _resume(self) -> None:
        if self.pause:
            self.pause.set_result(None)
            self.pause = None
