"""The rule by which every client ends: which ends hand over their work, for how long, and how the rest is logged."""

import asyncio
from collections.abc import Awaitable
from contextlib import suppress

from forebay.util.ending import UNFINISHED as UNFINISHED
from forebay.util.ending import is_successful as is_successful
from forebay.util.ending import log_unfinished as log_unfinished
from forebay.util.ending import until as until

HANDOVER_SECONDS = 5.0
"""Time for handing over the work of a client that has no timeout of its own for closing."""


async def hand_over(work: Awaitable[object], seconds: float = HANDOVER_SECONDS) -> None:
    """Wait for `work`, and cancel it after `seconds`. Its failure is not raised, so that the exit status stays."""
    from forebay.runtime.errors import ForebayError  # It needs gRPC, which an embedded conduit node may lack.

    with suppress(TimeoutError, ForebayError):
        async with asyncio.timeout(seconds):
            await work


class EndSignal:
    """Provides the future `ended` of a worker, a thread or an attachment. It needs no running loop."""

    def __init__(self) -> None:
        self._future: asyncio.Future[None] | None = None
        self._has_ended = False
        self._error: BaseException | None = None

    def future(self) -> asyncio.Future[None]:
        """Return the future. One that was cancelled, as by a timeout around its `await`, is replaced."""
        if self._future is None or self._future.cancelled():
            self._future = asyncio.get_running_loop().create_future()
            if self._has_ended:
                self._complete(self._future)
        return self._future

    def set(self, error: BaseException | None = None) -> None:
        """Record the end, and the error that has caused it. Only the first call counts."""
        if self._has_ended:
            return
        self._has_ended, self._error = True, error
        if self._future and not self._future.done() and not self._future.get_loop().is_closed():
            self._complete(self._future)

    def _complete(self, future: asyncio.Future[None]) -> None:
        if self._error is None:
            future.set_result(None)
        else:
            future.set_exception(self._error)
            future.exception()  # marks it as retrieved, because looking at it is optional
