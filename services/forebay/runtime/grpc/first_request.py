"""Waits for the first request of a gRPC stream without delaying shutdown."""

import asyncio
from collections.abc import AsyncIterator, Callable

from forebay.common.errors import ServiceError


async def read_first_request[T](
    requests: AsyncIterator[T], stop: asyncio.Event, make_error: Callable[[], ServiceError]
) -> T | None:
    """Return the first request, or None for an empty stream. Raises `make_error()` if `stop` is set first."""
    first = asyncio.ensure_future(anext(aiter(requests), None))
    stopped = asyncio.ensure_future(stop.wait())
    try:
        await asyncio.wait([first, stopped], return_when=asyncio.FIRST_COMPLETED)
        if not first.done():
            raise make_error()
        return first.result()
    finally:
        first.cancel()
        stopped.cancel()
