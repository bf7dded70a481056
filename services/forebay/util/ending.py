"""Helpers for closing a client.

They tell whether its `with` block succeeded, and log a warning about unfinished messages.
"""

import asyncio
from collections.abc import Callable

from forebay.util.library_log import LibraryLogger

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
