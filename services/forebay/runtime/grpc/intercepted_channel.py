"""Makes the bidirectional streams of a channel with interceptors behave like those of a plain channel.

Instrumentation such as OpenTelemetry's adds interceptors to every channel of a program. gRPC then passes the requests
through a queue to a task of its own, with these effects:

- The task is left behind when the service ends the stream, and asyncio logs errors about it
  (https://github.com/grpc/grpc/issues/29518).
- `write` returns before the request is sent, so closing the stream can discard it.
- `write` and a repeated `read` do not raise the error with which the stream has ended.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from functools import partial
from typing import Any, cast

import grpc
from grpc.aio import EOF, AioRpcError


def with_plain_streams(channel: grpc.aio.Channel) -> grpc.aio.Channel:
    """Return the channel, or a stand-in if its streams are intercepted. Only a private name tells."""
    if getattr(channel, "_stream_stream_interceptors", None):
        return cast("grpc.aio.Channel", _InterceptedChannel(channel))
    return channel


class _InterceptedChannel:
    def __init__(self, channel: grpc.aio.Channel) -> None:
        self._channel = channel

    def __getattr__(self, name: str) -> Any:
        return getattr(self._channel, name)

    def stream_stream(self, *arguments: Any, **options: Any) -> Callable[..., Any]:
        return partial(_open_stream, self._channel.stream_stream(*arguments, **options))


def _open_stream(method: Callable[..., Any], request_iterator: object = None, **options: Any) -> Any:
    if request_iterator is not None:
        return method(request_iterator, **options)
    requests = _Requests()
    call = method(requests, **options)
    call.add_done_callback(requests.abort)
    return _Stream(call, requests)


class _Requests:
    """The iterator from which gRPC takes the requests. It asks for the next once it has sent the last."""

    def __init__(self) -> None:
        self._queue: asyncio.Queue[object] = asyncio.Queue()
        self._progress = asyncio.Event()
        self._added = 0
        self._sent = -1
        self._is_aborted = False
        self.has_ended = False

    def __aiter__(self) -> AsyncIterator[object]:
        return self

    async def __anext__(self) -> object:
        self._sent += 1
        self._progress.set()
        request = await self._queue.get()
        if request is EOF:
            raise StopAsyncIteration
        return request

    async def send(self, request: object) -> bool:
        """Return True once the request is sent, or False if the call has ended first."""
        self._queue.put_nowait(request)
        self._added += 1
        number = self._added
        while self._sent < number and not self._is_aborted:
            self._progress.clear()
            await self._progress.wait()
        return self._sent >= number

    def end(self) -> None:
        self.has_ended = True
        self._queue.put_nowait(EOF)

    def abort(self, _call: object) -> None:
        self._is_aborted = True
        self._progress.set()
        self.end()


class _Stream:
    """Stands in for a `grpc.aio.StreamStreamCall`."""

    def __init__(self, call: Any, requests: _Requests) -> None:
        self._call = call
        self._requests = requests

    def __getattr__(self, name: str) -> Any:
        return getattr(self._call, name)

    def __aiter__(self) -> Any:
        return aiter(self._call)

    async def read(self) -> object:
        response = await self._call.read()
        if response is EOF:
            await self._raise_for_status()
        return response

    async def write(self, request: object) -> None:
        if self._requests.has_ended:
            raise asyncio.InvalidStateError("the stream has ended")
        try:
            is_sent = await self._requests.send(request)
        except asyncio.CancelledError:
            self._call.cancel()
            raise
        if not is_sent:
            await self._raise_for_status()

    async def done_writing(self) -> None:
        if not self._requests.has_ended:
            # If closing fails for lack of a connection, gRPC cancels the call, and its reader never gets the error.
            with suppress(AioRpcError):
                await self._call.wait_for_connection()
        self._requests.end()

    async def _raise_for_status(self) -> None:
        call = self._call
        code = await call.code()
        if code is not grpc.StatusCode.OK:
            raise AioRpcError(code, await call.initial_metadata(), await call.trailing_metadata(), await call.details())
