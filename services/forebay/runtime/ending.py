"""The rule by which every client ends: which ends hand over their work, for how long, and how the rest is logged."""

import asyncio
from collections.abc import Awaitable, Generator
from contextlib import suppress
from typing import Any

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
        """Return the future. One that was cancelled, as by `gather` or `wait_for` of Python 3.11, is replaced."""
        if self._future is None or self._future.cancelled():
            self._future = _EndFuture(self)
            if self._has_ended:
                self._complete(self._future)
        return self._future

    async def wait(self) -> None:
        """Wait for the end without raising its error. Cancelling one caller affects no other."""
        while not (future := self.future()).done():
            await asyncio.wait([future])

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


class _EndFuture(asyncio.Future[None]):
    """Unlike a plain future, it is not cancelled together with a task that awaits it."""

    def __init__(self, signal: EndSignal) -> None:
        super().__init__(loop=asyncio.get_running_loop())
        self._signal = signal

    def __await__(self) -> Generator[Any, None, None]:
        yield from self._signal.wait().__await__()
        return self._signal.future().result()
