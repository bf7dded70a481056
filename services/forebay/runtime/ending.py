"""The rule by which every client ends: which ends hand over their work, for how long, and how the rest is logged."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from forebay.util.ending import UNFINISHED as UNFINISHED
from forebay.util.ending import is_successful as is_successful
from forebay.util.ending import log_unfinished as log_unfinished

HANDOVER_SECONDS = 5.0
"""Time for handing over the work of a client that has no timeout of its own for closing."""
POLL_SECONDS = 0.01


async def hand_over(work: Awaitable[object], seconds: float = HANDOVER_SECONDS) -> None:
    """Wait for `work`, and cancel it after `seconds`. Its failure is not raised, so that the exit status stays."""
    from forebay.runtime.errors import ForebayError  # It needs gRPC, which an embedded conduit node may lack.

    with suppress(TimeoutError, ForebayError):
        async with asyncio.timeout(seconds):
            await work


async def until(condition: Callable[[], bool]) -> None:
    """Poll for a condition of an ending. An event would cost something for every message."""
    while not condition():  # noqa: ASYNC110
        await asyncio.sleep(POLL_SECONDS)
