"""Wraps unary and streaming gRPC handlers in a context manager."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager, aclosing
from functools import partial
from inspect import isawaitable
from time import monotonic
from typing import TYPE_CHECKING, Any, TypeAlias

import grpc
from grpc.aio import EOF, ServicerContext

if TYPE_CHECKING:
    from forebay.runtime.open_calls import OpenCall

Context: TypeAlias = ServicerContext[Any, Any]
Handler: TypeAlias = "grpc.RpcMethodHandler[Any, Any]"
Around: TypeAlias = Callable[[Context], AbstractAsyncContextManager["OpenCall"]]
"""Returns the context manager for one call."""
Behavior: TypeAlias = Callable[[Any, Context], Any]

LOCAL = "forebay-local"
"""Metadata key of a call that the pod which receives it must answer itself, and not forward."""


def wrap_handler(handler: Handler, around: Around) -> Handler:
    """Return a handler that runs each call inside `around(context)`.

    Stream responses are written here instead of being yielded, so that the context manager always exits in the call's
    own task, even if that task is cancelled during a write.
    """
    name = shape_of(handler)
    behavior = getattr(handler, name)
    if handler.request_streaming:
        behavior = partial(_with_requests, behavior)
    wrap = _streaming if handler.response_streaming else _unary
    make = getattr(grpc, f"{name}_rpc_method_handler")
    wrapper: Handler = make(wrap(behavior, around), handler.request_deserializer, handler.response_serializer)
    return wrapper


class Requests(AsyncIterator[Any]):
    """The requests of a stream. gRPC's own iterator keeps each request in memory until the next one arrives."""

    def __init__(self, context: Context) -> None:
        self._context = context

    async def __anext__(self) -> Any:
        if (request := await self._context.read()) is EOF:
            raise StopAsyncIteration
        return request


def shape_of(handler: Handler) -> str:
    """Return gRPC's name for the kind of a handler, such as `unary_stream`."""
    return f"{_side(handler.request_streaming)}_{_side(handler.response_streaming)}"


def _with_requests(behavior: Behavior, _: Any, context: Context) -> Any:
    return behavior(Requests(context), context)


def _side(streaming: bool) -> str:
    return "stream" if streaming else "unary"


def _unary(behavior: Behavior, around: Around) -> Callable[[Any, Context], Awaitable[Any]]:
    async def call(request: Any, context: Context) -> Any:
        async with around(context):
            response = behavior(request, context)
            # An unimplemented method is a synchronous function of the generated base class.
            return await response if isawaitable(response) else response

    return call


def _streaming(behavior: Behavior, around: Around) -> Callable[[Any, Context], Awaitable[None]]:
    async def call(request: Any, context: Context) -> None:
        async with around(context) as open_call:
            responses = behavior(request, context)
            if isawaitable(responses):
                await responses
                return
            async with aclosing(responses):
                async for response in responses:
                    if isinstance(response, bytes):
                        open_call.sending, open_call.sending_since = len(response), monotonic()
                    await context.write(response)
                    open_call.sending = 0
                    del response  # An idle stream must not keep its last response in memory.

    return call
