"""The rule for the result of an application's callback: an awaitable is awaited, or else refused with an error."""

import asyncio
from collections.abc import Coroutine
from inspect import getargvalues, isawaitable
from types import AsyncGeneratorType, GeneratorType
from typing import Any


def needs_await(result: object) -> bool:
    """Return whether a result does its work only if it is awaited. A task or a future runs by itself."""
    return isawaitable(result) and not hasattr(result, "add_done_callback")


async def awaited(result: object) -> Any:
    """Return the value of a callback's result. An async wrapper may in turn return the coroutine that it wraps.

    Any other value is final, even if it is awaitable. Awaiting a Redis pipeline, for example, returns that pipeline.
    """
    if isawaitable(result):
        result = await result
    while isinstance(result, Coroutine):
        result = await result
    return result


def is_own_cancellation(error: BaseException) -> bool:
    """Return whether the current task was cancelled, rather than a task that its callback has awaited."""
    task = asyncio.current_task()
    return isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling() > 0


def discard(result: object) -> None:
    """Give up a result that will never be awaited, without Python's warning about that."""
    if isinstance(result, Coroutine):
        result.close()


def refuse_awaitable(name: str, result: object, remedy: str) -> None:
    """Raise `TypeError` if a callback has returned an awaitable where nothing can await it."""
    if needs_await(result):
        discard(result)
        raise TypeError(f"{name} returned a {type(result).__name__}, which cannot be awaited: {remedy}")


def is_generator_call(result: object, message: object) -> bool:
    """Return whether a result is the generator of a function that was called with the message."""
    if isinstance(result, GeneratorType) and not isawaitable(result):
        frame = result.gi_frame
    elif isinstance(result, AsyncGeneratorType):
        frame = result.ag_frame
    else:
        return False
    if frame is None:  # It has finished.
        return False
    names, rest, _, values = getargvalues(frame)
    arguments = [*map(values.get, names), *values.get(rest or "", ())]
    return any(each is message for each in arguments)


def refuse_generator(result: object, message: object) -> None:
    """Raise `TypeError` if a handler is a generator function. Any other generator is a result, which is ignored."""
    if is_generator_call(result, message):
        raise TypeError("the handler returned a generator, which is never run: remove `yield` from the function")
