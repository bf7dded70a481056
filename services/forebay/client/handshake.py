"""Puts a timeout on the first response of a gRPC stream.

Keepalive pings cannot detect a stalled service behind a proxy, because the proxy answers them itself.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from forebay.common.grpc.cancellation import failed

HANDSHAKE_SECONDS = 30.0
"""Seconds to wait for a stream's first response.

A standby Store pod may delay that response while a new primary is elected, so this is longer than that delay.
"""


@asynccontextmanager
async def handshake(transfer_seconds: float = 0.0) -> AsyncIterator[asyncio.Timeout]:
    """Return a context that limits the wait for a gRPC stream's first response.

    A timeout raises the same kind of error as a lost connection. `transfer_seconds` extends the limit, to allow for
    sending a large request. Call `end_handshake` to remove the limit inside the context.
    """
    seconds = HANDSHAKE_SECONDS + transfer_seconds
    try:
        async with asyncio.timeout(seconds) as limit:
            yield limit
    except TimeoutError:
        if not limit.expired():
            raise
        raise failed(f"no response within {seconds:g} s: check the service, and any proxy in front of it") from None


def end_handshake(limit: asyncio.Timeout) -> None:
    """Cancel the timeout that `handshake` has set for a stream's first response, once that response has arrived."""
    if not limit.expired():  # A response may arrive together with the timeout, which then still ends the block.
        limit.reschedule(None)
