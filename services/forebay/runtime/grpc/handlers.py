"""Wraps unary and streaming gRPC handlers, so that each of their calls runs inside a context manager."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, aclosing, suppress
from functools import partial
from inspect import isawaitable
from time import monotonic
from typing import Any, cast

import grpc
from google.protobuf.message import DecodeError
from grpc.aio import EOF, AbortError, ServicerContext

from forebay.common.cancellation import detach, shielded
from forebay.common.errors import InvalidArgumentError, ServiceError
from forebay.common.grpc.heartbeats import HEARTBEATS, HeartbeatWriter
from forebay.common.grpc.login_metadata import Metadata
from forebay.common.grpc.map_limit import with_map_limit
from forebay.common.grpc.reads import read_message
from forebay.common.grpc.status import as_status
from forebay.runtime.grpc.incoming_requests import LARGE_BYTES, IncomingRequests
from forebay.runtime.grpc.open_calls import CallKind, OpenCall

type Context = ServicerContext[Any, Any]
type Handler = "grpc.RpcMethodHandler[Any, Any]"
type Around = Callable[[Context], AbstractAsyncContextManager["OpenCall"]]
"""Type of a function that takes a gRPC call's context, and returns a context manager to run the handler in."""
type Behavior = Callable[[Any, Context], Any]
type OpenRequests = Callable[[Context, "OpenCall"], Requests]
type Receive = Callable[[Requests], Awaitable[Any]]
"""Type of a function that reads the input of a gRPC call, to be passed to its handler.

The result is a single request, or an iterator of requests if the client streams them.
"""

LOCAL = "forebay-local"
"""gRPC metadata key that tells the receiving pod to answer the call itself instead of forwarding it."""


def wrap_handler(handler: Handler, around: Around, incoming: IncomingRequests) -> Handler:
    """Return a gRPC handler that runs each call of `handler` inside the context manager `around(context)`.

    The wrapper writes streamed responses itself instead of yielding them to gRPC. The context manager therefore always
    exits in the call's own task, even if that task is cancelled during a write.

    The wrapper also reads a unary request itself, inside the context manager. Otherwise gRPC would receive the whole
    request before the call could be refused. All reads are reported to `incoming`.
    """
    behavior = getattr(handler, shape_of(handler))
    receive = _all_requests if handler.request_streaming else _single_request
    parse = handler.request_deserializer
    requests = partial(Requests, incoming, with_map_limit(parse) if parse else None)
    wrap = _streaming if handler.response_streaming else _unary
    make = getattr(grpc, f"stream_{_side(handler.response_streaming)}_rpc_method_handler")
    wrapper: Handler = make(wrap(behavior, requests, receive, around), None, handler.response_serializer)
    return wrapper


class Requests(AsyncIterator[Any]):
    """An async iterator over the requests of a gRPC stream.

    It replaces gRPC's own iterator, which keeps each request in memory until the next one arrives.
    """

    def __init__(
        self, incoming: IncomingRequests, parse: Callable[[bytes], Any] | None, context: Context, call: OpenCall
    ) -> None:
        """Create the iterator. Call this in the task of the call's handler."""
        self.peer = call.peer
        self.method = call.method
        self._incoming = incoming
        self._parse = parse
        self._context = context
        self._call = call
        self._handler = asyncio.current_task()
        self._is_aborted = False

    async def __anext__(self) -> Any:
        incoming = self._incoming
        incoming.readers[self] = None
        try:
            request = await read_message(self._context)
        except AbortError:
            if not self._is_aborted:
                raise
        finally:
            incoming.readers.pop(self, None)
        if self._is_aborted:
            raise asyncio.CancelledError
        if request is EOF:
            raise StopAsyncIteration
        incoming.arrived(self, len(request))
        parsed = self._parse(request) if self._parse else request
        if len(request) >= LARGE_BYTES:
            incoming.check_if_due()
        return parsed

    def abort(self, error: ServiceError) -> bool:
        """Send `error` as the call's status now, and cancel its handler as if the client had gone.

        Return False, and do nothing, if the call is administrative or cannot be ended at this moment. An error that the
        handler raised would reach gRPC several iterations of the event loop later, which can take seconds.
        """
        context = self._context
        is_busy = isinstance(context, StreamContext) and context.is_sending_headers
        if is_busy or self._call.kind in (None, CallKind.ADMINISTRATIVE) or not self._handler:
            return False
        self._is_aborted = True
        status = as_status(error, self._call.request_id)
        detach(asyncio.create_task(_send_status(context, status), eager_start=True))
        self._handler.cancel()
        return True


async def _send_status(context: Context, status: grpc.Status) -> None:
    try:
        await context.abort_with_status(status)
    except AbortError as error:
        error.__traceback__ = None  # gRPC stores the error in the call, which would make a reference cycle.


class _ResponseWriter:
    """Writes the responses of a gRPC call, and shields the first write from cancellation.

    The first write also sends the call's headers, but gRPC records that only when the write returns. If the write were
    cancelled, gRPC would try to send the headers again with the final status. That fails, and leaves the client
    waiting.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._has_begun = False
        self.headers: Metadata = ()
        self.first_write: asyncio.Future[None] | None = None
        """The task that writes the call's first response, or None while that write is not running.

        It is dropped afterward, so that an idle stream does not keep it in memory.
        """

    def write(self, response: Any) -> Awaitable[None]:
        if self._has_begun:
            return self._context.write(response)
        self._has_begun = True
        self.first_write = asyncio.ensure_future(self._write_first(response))
        self.first_write.add_done_callback(self._forget_first_write)
        return shielded(self.first_write)

    async def _write_first(self, response: Any) -> None:
        headers, self.headers = self.headers, ()
        if headers:
            await self._context.send_initial_metadata(headers)
        await self._context.write(response)

    def _forget_first_write(self, _: object) -> None:
        self.first_write = None


class StreamContext:
    """Wraps the gRPC context of a call that streams its responses, and adds support for heartbeat responses."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._writer = _ResponseWriter(context)
        self.responses = HeartbeatWriter(self._writer.write)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    def write(self, response: Any) -> Awaitable[None]:
        """Send a response."""
        return self.responses.write(response)

    def read(self) -> Awaitable[Any]:
        """Receive a request."""
        return self._context.read()

    @property
    def is_sending_headers(self) -> bool:
        """Whether the first response is being written. gRPC cannot send a status meanwhile."""
        return self._writer.first_write is not None

    def set_headers(self, headers: Metadata) -> None:
        """Set the gRPC headers (initial metadata) to send with the stream's first response.

        A client treats the stream as working once it has received the headers.
        """
        self._writer.headers = headers

    async def aclose(self) -> None:
        """Prepare the stream for sending its final gRPC status.

        This stops the heartbeats. If the first response is still being written, it also waits for that write to finish.
        """
        self.responses.abort()
        if self._writer.first_write:
            with suppress(Exception):  # The writer has already received this error, unless it was interrupted.
                await self._writer.first_write


def send_heartbeats(context: Context, heartbeat: Callable[[], object]) -> None:
    """Start sending heartbeat responses whenever this call's response stream is idle.

    `heartbeat` returns the response to send, or None to skip one. Nothing is sent if the client has turned heartbeats
    off.
    """
    if isinstance(context, StreamContext) and accepts_empty_responses(context):
        context.responses.start(heartbeat)


def accepts_empty_responses(context: Context) -> bool:
    """Return whether the client of a stream accepts empty responses as heartbeats.

    A client can turn heartbeats off in its call metadata. It has to if, for example, its code assumes that every
    response has at least one item.
    """
    return dict(context.invocation_metadata() or ()).get(HEARTBEATS) != "off"


def shape_of(handler: Handler) -> str:
    """Return gRPC's name for the kind of a handler, such as `unary_stream`."""
    return f"{_side(handler.request_streaming)}_{_side(handler.response_streaming)}"


async def _all_requests(requests: Requests) -> Requests:
    return requests


async def _single_request(requests: Requests) -> Any:
    try:
        return await requests.__anext__()
    except DecodeError:
        raise InvalidArgumentError("the request cannot be parsed: send the method's request message") from None
    except StopAsyncIteration:
        raise InvalidArgumentError("the call has no request: send one") from None


def _side(streaming: bool) -> str:
    return "stream" if streaming else "unary"


def _unary(
    behavior: Behavior, requests: OpenRequests, receive: Receive, around: Around
) -> Callable[[Any, Context], Awaitable[Any]]:
    async def call(_: Any, context: Context) -> Any:
        async with around(context) as open_call:
            response = behavior(await receive(requests(context, open_call)), context)
            # An unimplemented method is a synchronous function of the generated base class.
            return await response if isawaitable(response) else response

    return call


def _streaming(
    behavior: Behavior, requests: OpenRequests, receive: Receive, around: Around
) -> Callable[[Any, Context], Awaitable[None]]:
    async def call(_: Any, context: Context) -> None:
        async with around(context) as open_call, aclosing(StreamContext(context)) as stream:
            context = cast("Context", stream)
            responses = behavior(await receive(requests(context, open_call)), context)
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
