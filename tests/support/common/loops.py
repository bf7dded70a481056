"""Lets connections finish closing before a test's event loop does.

A TLS shutdown or unsent data keeps a socket open for a moment after `close`. If the loop ends first, the resource
warning fails whichever test runs at the next garbage collection. A connection that nobody closed fails its own test.
"""

import asyncio
import time
from asyncio.selector_events import BaseSelectorEventLoop

CLOSE_TIMEOUT = 10.0

_shutdown_asyncgens = BaseSelectorEventLoop.shutdown_asyncgens


async def _shutdown(loop: BaseSelectorEventLoop) -> None:
    await _shutdown_asyncgens(loop)
    deadline = time.monotonic() + CLOSE_TIMEOUT
    while unclosed := [each._sock for each in loop._transports.values() if each._sock]:
        assert time.monotonic() < deadline, f"still open {CLOSE_TIMEOUT:g} s after the test: {unclosed}"
        await asyncio.sleep(0.01)


def wait_for_closing_connections() -> None:
    """Extend the shutdown of every standard event loop in this process."""
    BaseSelectorEventLoop.shutdown_asyncgens = _shutdown
