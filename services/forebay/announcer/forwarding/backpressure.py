"""Pauses the handling of announces while forwarding jobs overflow to Redis faster than Redis stores them."""

import asyncio

from forebay.common.cancellation import shielded

MAX_WAIT = 2.0
"""Longest pause of announce handling, in seconds. Answering clients matters more than forwarding their announces."""


class Backpressure:
    """Pauses the handling of announces while writes to Redis fall behind.

    The Redis stream for excess forwarding jobs starts and ends the pause. The client-facing servers wait for it.
    """

    def __init__(self) -> None:
        self.pause: asyncio.Future[None] | None = None
        """A future that completes when announces may be handled again, or None if they are not paused."""
        self._timeout: asyncio.TimerHandle | None = None
        """The timer that ends a pause in announce handling after `MAX_WAIT` seconds.

        After it fires, it stays set until `release` is called. This prevents a stalled Redis from causing a second
        pause.
        """

    def apply(self) -> None:
        """Pause the handling of announces for up to `MAX_WAIT` seconds.

        Once a pause has been started, further calls do nothing until `release` is called.
        """
        if self._timeout is None:
            loop = asyncio.get_running_loop()
            self.pause = loop.create_future()
            self._timeout = loop.call_later(MAX_WAIT, self._resume)

    def release(self) -> None:
        """End the pause in announce handling, if there is one, and allow `apply` to start a new one."""
        if self._timeout:
            self._timeout.cancel()
            self._timeout = None
            self._resume()

    async def wait(self) -> float:
        """Wait until an announce may be handled, and return the seconds that this took."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        while self.pause:
            await shielded(self.pause)
        return loop.time() - began

    def _resume(self) -> None:
        if self.pause:
            self.pause.set_result(None)
            self.pause = None
