"""Polling for a condition."""

import asyncio
import inspect
import time
from collections.abc import Awaitable, Callable


async def eventually[T](check: Callable[[], T | Awaitable[T]], *, within: float = 120.0, every: float = 0.02) -> T:
    """Call `check` until it returns a true value, and return that value.

    `within` (seconds) is a deadline for a busy machine, not an expected duration. Failed assertions are retried too.
    On timeout, the last failure or false value is reported.
    """
    began = time.monotonic()
    while True:
        failure: AssertionError | None = None
        value: T | None = None
        try:
            result = check()
            value = await result if inspect.isawaitable(result) else result
        except AssertionError as error:
            failure = error
        if value:
            return value
        waited = time.monotonic() - began
        if waited > within:
            raise failure or AssertionError(f"{check} was still {value!r} after {within:g} s")
        # Checks take CPU time from what they wait for, so they become rarer.
        await asyncio.sleep(max(every, min(waited / 20, 10 * every, 1.0)))
