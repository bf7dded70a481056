"""Reads messages from gRPC streams in a way that leaks no memory if the reading task is cancelled.

grpc.aio frees a received message only in the coroutine that asked for it. If that coroutine was cancelled, a message
that still arrives is never freed. See https://github.com/grpc/grpc/issues/43360.

This matters because a service cancels streams when it is short of memory. The leaked messages would make that shortage
permanent.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from typing import Any, cast

from grpc.aio import EOF, Channel, ServicerContext, StreamStreamCall

from forebay.common.cancellation import detach

type _Read = Coroutine[asyncio.Future[Any], None, Any]


class SafelyReadChannel:
    """Wraps a `grpc.aio.Channel`, so that its streams leak no response when their reader is cancelled."""

    def __init__(self, channel: Channel, *, is_intercepted: bool) -> None:
        self._channel = channel
        self._start = partial(_SafelyReadCall, is_intercepted)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._channel, name)

    def unary_stream(self, *arguments: Any, **options: Any) -> Callable[..., Any]:
        """Return the callable for a unary-stream gRPC method. Cancelling a read on its calls leaks no memory."""
        return partial(self._start, self._channel.unary_stream(*arguments, **options))

    def stream_stream(self, *arguments: Any, **options: Any) -> Callable[..., Any]:
        """Return the callable for a stream-stream gRPC method. Cancelling a read on its calls leaks no memory."""
        return partial(self._start, self._channel.stream_stream(*arguments, **options))


class _SafelyReadCall:
    """Starts and wraps a gRPC call with streamed responses, so that cancelling a read leaks no memory."""

    def __init__(self, is_intercepted: bool, method: Callable[..., Any], *arguments: Any, **options: Any) -> None:
        self._call = method(*arguments, **options)
        self._interceptor_context = copy_context() if is_intercepted else None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._call, name)

    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        if (response := await self.read()) is EOF:
            raise StopAsyncIteration
        return response

    async def read(self) -> Any:
        try:
            if self._interceptor_context is None:
                return await read_message(self._call)
            # An interceptor may await anything, so it needs a real task, and the same context for all reads.
            reading = detach(asyncio.create_task(self._call.read(), context=self._interceptor_context))
            await asyncio.wait([reading])
            return reading.result()
        except asyncio.CancelledError:
            self._call.cancel()  # as gRPC does when its reader is cancelled
            raise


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
