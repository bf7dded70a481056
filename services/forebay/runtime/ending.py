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
