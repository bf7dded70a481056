"""Reads a request so that cancelling the reader leaks no memory.

grpc.aio frees a request only in the coroutine that asked for it. If that has been cancelled, a request that still
arrives stays allocated for good. A service ends streams when it is short of memory, so the shortage would last.
See https://github.com/grpc/grpc/issues/43360.
"""

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, TypeAlias, cast

from grpc.aio import ServicerContext

_Read: TypeAlias = Coroutine[asyncio.Future[Any], None, Any]


async def read_request(context: ServicerContext[Any, Any]) -> Any:
    """Return `await context.read()`. If the caller is cancelled, the read goes on, and its result is discarded."""
    # `asyncio.shield` would do, but it takes a task for each request.
    read = cast("_Read", context.read())
    try:
        while True:
            operation = read.send(None)
            completed = operation.get_loop().create_future()
            operation.add_done_callback(partial(_resume, read, completed))
            try:
                await completed
            except asyncio.CancelledError:
                if not completed.cancelled():
                    _discard(read)
                raise
    except StopIteration as end:
        return end.value


def _resume(read: _Read, completed: asyncio.Future[None], _: object) -> None:
    if completed.cancelled():
        _discard(read)
    else:
        completed.set_result(None)


def _discard(read: _Read) -> None:
    with suppress(Exception):  # Nobody waits for the request, or for its error.
        read.send(None)
