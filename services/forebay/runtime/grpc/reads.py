"""Reads a request or response so that cancelling the reader leaks no memory.

grpc.aio frees a message only in the coroutine that asked for it. If that has been cancelled, a message that still
arrives stays allocated for good. A service ends streams when it is short of memory, so the shortage would last.
See https://github.com/grpc/grpc/issues/43360.
"""

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, TypeAlias, cast

from grpc.aio import ServicerContext, StreamStreamCall

_Read: TypeAlias = Coroutine[asyncio.Future[Any], None, Any]


async def read_message(stream: ServicerContext[Any, Any] | StreamStreamCall[Any, Any]) -> Any:
    """Return `await stream.read()`. If the caller is cancelled, the read goes on, and its result is discarded."""
    # `asyncio.shield` would do, but it takes a task for each request.
    read = cast("_Read", stream.read())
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
    # Nobody waits for the message, or for its error. A call that was cancelled raises `CancelledError`.
    with suppress(Exception, asyncio.CancelledError):
        read.send(None).add_done_callback(lambda _: _discard(read))
