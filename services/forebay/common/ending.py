"""Helpers for closing a client.

They tell whether its `with` block succeeded, wait a limited time for its outstanding work, log a warning about
unfinished messages, and provide the future that completes when it has stopped.
"""

import asyncio
from collections.abc import Awaitable, Callable, Generator
from contextlib import suppress
from typing import Any

from forebay.common.library_log import LibraryLogger

HANDOVER_SECONDS = 5.0
"""Seconds that a closing client waits for its outstanding work, unless it has a timeout of its own for that."""
POLL_SECONDS = 0.01
UNFINISHED = "ended with unfinished work"

log = LibraryLogger(__name__)


def is_successful(error: BaseException | None) -> bool:
    """Return whether a `with` block ended successfully, given its exception `error`.

    That is the case if there was no exception, or if it is an exit with status 0, such as `sys.exit(0)`.
    """
    if isinstance(error, SystemExit):
        return error.code in (None, 0)
    # Click and Typer have exceptions of their own for this, and neither is a dependency of the clients.
    if type(error).__name__ == "Exit":
        return getattr(error, "exit_code", None) == 0
    return error is None


async def until(condition: Callable[[], bool]) -> None:
    """Wait until `condition()` is true, by polling it.

    Clients and services use this while they close a stream or shut down. An event would avoid the polling, but setting
    it would cost time for every message.
    """
    while not condition():  # noqa: ASYNC110
        await asyncio.sleep(POLL_SECONDS)


def log_unfinished(client: str, messages: int, problem: str, remedy: str) -> None:
    """Log a warning if a closing client leaves any messages unfinished.

    Call it on every path by which a client closes.
    """
    if messages:
        log.warning(UNFINISHED, client=client, messages=messages, problem=problem, remedy=remedy)


async def hand_over(work: Awaitable[object], seconds: float = HANDOVER_SECONDS) -> None:
    """Wait for a closing client's outstanding `work`, and cancel it if it takes longer than `seconds`.

    A timeout or a `ForebayError` from the work is ignored, so that it does not change the program's exit status.
    """
    from forebay.common.errors import ForebayError  # It needs gRPC, which an embedded conduit node may lack.

    with suppress(TimeoutError, ForebayError):
        async with asyncio.timeout(seconds):
            await work


class EndSignal:
    """Provides a client's `ended` future, which completes when that client stops.

    Queue workers, Router endpoints and conduit sessions use it. It can be created without a running event loop.
    """

    def __init__(self) -> None:
        self._future: asyncio.Future[None] | None = None
        self._has_ended = False
        self._error: BaseException | None = None

    def future(self) -> asyncio.Future[None]:
        """Return the future that completes when the client has stopped.

        If it was cancelled, as `gather` can do, a new one is created.
        """
        if self._future is None or self._future.cancelled():
            self._future = _EndFuture(self)
            if self._has_ended:
                self._complete(self._future)
        return self._future

    async def wait(self) -> None:
        """Wait until the client has stopped.

        This does not raise the error that stopped it. Cancelling one waiting task does not affect the other waiting
        tasks.
        """
        while not (future := self.future()).done():
            await asyncio.wait([future])

    def set(self, error: BaseException | None = None) -> None:
        """Record that the client has stopped, with the error that caused it, if any. Only the first call counts."""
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
    """The `ended` future of a client.

    Unlike a plain future, it is not cancelled together with a task that awaits it.
    """

    def __init__(self, signal: EndSignal) -> None:
        super().__init__(loop=asyncio.get_running_loop())
        self._signal = signal

    def __await__(self) -> Generator[Any]:
        yield from self._signal.wait().__await__()
        return self._signal.future().result()
