"""Makes bidirectional gRPC streams behave the same whether or not their channel has interceptors.

Instrumentation such as OpenTelemetry adds interceptors to every channel of a program. On such a channel, gRPC puts each
request in a queue, from which a background task sends it. This module avoids the resulting problems:

- The background task is left running when the service ends the stream, and asyncio logs errors about it
  (https://github.com/grpc/grpc/issues/29518).
- `write` returns before the request is sent, so closing the stream can discard the request.
- After the stream has ended with an error, `write` and further calls of `read` do not raise that error.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from functools import partial
from typing import Any, cast

import grpc
from grpc.aio import EOF, AioRpcError

from forebay.common.grpc.reads import SafelyReadChannel


def with_plain_streams(channel: grpc.aio.Channel) -> grpc.aio.Channel:
    """Wrap a gRPC channel so that its streams behave as if the channel had no interceptors.

    grpcio has no public way to tell whether a channel has interceptors, so this reads a private attribute.
    """
    is_intercepted = bool(getattr(channel, "_stream_stream_interceptors", None))
    if is_intercepted:
        channel = cast("grpc.aio.Channel", _InterceptedChannel(channel))
    return cast("grpc.aio.Channel", SafelyReadChannel(channel, is_intercepted=is_intercepted))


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
    """An async iterator that feeds a client's requests to a gRPC stream.

    gRPC asks for the next request only after it has sent the previous one, which shows when a request has been sent.
    """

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
        """Queue a request, and wait until gRPC has sent it.

        Returns False if the call ends first, and otherwise True.
        """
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
    """Wraps a bidirectional gRPC call that passes through client interceptors.

    The wrapper makes `read` and `write` behave as they do on a call without interceptors.
    """

    def __init__(self, call: Any, requests: _Requests) -> None:
        self._call = call
        self._requests = requests

    def __getattr__(self, name: str) -> Any:
        return getattr(self._call, name)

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
