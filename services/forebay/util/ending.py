"""The part of the rule for ending that needs no gRPC: which ends are successful, and how the rest is logged."""

import asyncio
from collections.abc import Callable

from forebay.util.library_log import LibraryLogger

POLL_SECONDS = 0.01
UNFINISHED = "ended with unfinished work"

log = LibraryLogger(__name__)


def is_successful(error: BaseException | None) -> bool:
    """Return whether a block that is left with `error` has succeeded, as it has after `sys.exit(0)`."""
    if isinstance(error, SystemExit):
        return error.code in (None, 0)
    # Click and Typer have exceptions of their own for this, and neither is a dependency of the clients.
    if type(error).__name__ == "Exit":
        return getattr(error, "exit_code", None) == 0
    return error is None


async def until(condition: Callable[[], bool]) -> None:
    """Poll for a condition of an ending. An event would cost something for every message."""
    while not condition():  # noqa: ASYNC110
        await asyncio.sleep(POLL_SECONDS)


def log_unfinished(client: str, messages: int, problem: str, remedy: str) -> None:
    """Log how many messages an ending client leaves behind, if any. Call it after every kind of end."""
    if messages:
        log.warning(UNFINISHED, client=client, messages=messages, problem=problem, remedy=remedy)
