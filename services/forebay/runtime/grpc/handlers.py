"""Wraps unary and streaming gRPC handlers in a context manager."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, aclosing, suppress
from inspect import isawaitable
from time import monotonic
from typing import TYPE_CHECKING, Any, TypeAlias, cast

import grpc
from google.protobuf.message import DecodeError
from grpc.aio import EOF, ServicerContext

from forebay.runtime.errors import InvalidArgumentError
from forebay.runtime.grpc.heartbeats import HEARTBEATS, HeartbeatWriter
from forebay.runtime.grpc.login_metadata import Metadata
from forebay.runtime.grpc.reads import read_message

if TYPE_CHECKING:
    from forebay.runtime.grpc.open_calls import OpenCall

Context: TypeAlias = ServicerContext[Any, Any]
Handler: TypeAlias = "grpc.RpcMethodHandler[Any, Any]"
Around: TypeAlias = Callable[[Context], AbstractAsyncContextManager["OpenCall"]]
"""Returns the context manager for one call."""
Behavior: TypeAlias = Callable[[Any, Context], Any]
Receive: TypeAlias = Callable[[Context], Awaitable[Any]]
"""Returns the first argument of a behavior."""

LOCAL = "forebay-local"
"""Metadata key of a call that the pod which receives it must answer itself, and not forward."""


def wrap_handler(handler: Handler, around: Around) -> Handler:
    """Return a handler that runs each call inside `around(context)`.

    Stream responses are written here instead of being yielded, so that the context manager always exits in the call's
    own task, even if that task is cancelled during a write. A single request is read here too, because gRPC would
    receive all of it before the caller could be refused.
    """
    behavior = getattr(handler, shape_of(handler))
    receive = _all_requests if handler.request_streaming else _single_request
    wrap = _streaming if handler.response_streaming else _unary
    make = getattr(grpc, f"stream_{_side(handler.response_streaming)}_rpc_method_handler")
    wrapper: Handler = make(wrap(behavior, receive, around), handler.request_deserializer, handler.response_serializer)
    return wrapper


class Requests(AsyncIterator[Any]):
    """The requests of a stream. gRPC's own iterator keeps each request in memory until the next one arrives."""

    def __init__(self, context: Context) -> None:
        self._context = context

    async def __anext__(self) -> Any:
        if (request := await read_message(self._context)) is EOF:
            raise StopAsyncIteration
        return request


class _ResponseWriter:
    """Writes the responses of a call. Its first write cannot be interrupted.

    gRPC notes that it has sent the headers only when that write returns. After an interruption it would send them
    again with the status, which fails and leaves the client waiting.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._has_begun = False
        self.headers: Metadata = ()
        self.first_write: asyncio.Future[None] | None = None
        """The first write, while it lasts. An idle stream must not keep its task in memory."""

    def write(self, response: Any) -> Awaitable[None]:
        if self._has_begun:
            return self._context.write(response)
        self._has_begun = True
        self.first_write = asyncio.ensure_future(self._write_first(response))
        self.first_write.add_done_callback(self._forget_first_write)
        return asyncio.shield(self.first_write)

    async def _write_first(self, response: Any) -> None:
        headers, self.headers = self.headers, ()
        if headers:
            await self._context.send_initial_metadata(headers)
        await self._context.write(response)

    def _forget_first_write(self, _: object) -> None:
        self.first_write = None


class StreamContext:
    """The context of a call with a response stream."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._writer = _ResponseWriter(context)
        self.responses = HeartbeatWriter(self._writer.write)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    def write(self, response: Any) -> Awaitable[None]:
        """Send a response."""
        return self.responses.write(response)

    def set_headers(self, headers: Metadata) -> None:
        """Send these headers with the first response. Clients take their arrival to mean that the stream works."""
        self._writer.headers = headers

    async def aclose(self) -> None:
        """Wait until the status can be sent."""
        self.responses.abort()
        if self._writer.first_write:
            with suppress(Exception):  # the writer has received it, unless it was interrupted
                await self._writer.first_write


def send_heartbeats(context: Context, heartbeat: Callable[[], object]) -> None:
    """Send the response that `heartbeat` returns, if any, whenever a call has been silent for long."""
    if isinstance(context, StreamContext) and accepts_empty_responses(context):
        context.responses.start(heartbeat)


def accepts_empty_responses(context: Context) -> bool:
    """Return False for a call that has turned heartbeats off, because it may take the first item of each response."""
    return dict(context.invocation_metadata() or ()).get(HEARTBEATS) != "off"


def shape_of(handler: Handler) -> str:
    """Return gRPC's name for the kind of a handler, such as `unary_stream`."""
    return f"{_side(handler.request_streaming)}_{_side(handler.response_streaming)}"


async def _all_requests(context: Context) -> Requests:
    return Requests(context)


async def _single_request(context: Context) -> Any:
    try:
        request = await read_message(context)
    except DecodeError:
        raise InvalidArgumentError("the request cannot be parsed: send the method's request message") from None
    if request is EOF:
        raise InvalidArgumentError("the call has no request: send one")
    return request


def _side(streaming: bool) -> str:
    return "stream" if streaming else "unary"


def _unary(behavior: Behavior, receive: Receive, around: Around) -> Callable[[Any, Context], Awaitable[Any]]:
    async def call(_: Any, context: Context) -> Any:
        async with around(context):
            response = behavior(await receive(context), context)
            # An unimplemented method is a synchronous function of the generated base class.
            return await response if isawaitable(response) else response

    return call


def _streaming(behavior: Behavior, receive: Receive, around: Around) -> Callable[[Any, Context], Awaitable[None]]:
    async def call(_: Any, context: Context) -> None:
        async with around(context) as open_call, aclosing(StreamContext(context)) as stream:
            responses = behavior(await receive(context), cast("Context", stream))
            if isawaitable(responses):
                await responses
                return
            async with aclosing(responses):
                async for response in responses:
                    if isinstance(response, bytes):
                        open_call.sending, open_call.sending_since = len(response), monotonic()
                    await stream.write(response)
                    open_call.sending = 0
                    del response  # An idle stream must not keep its last response in memory.

    return call
