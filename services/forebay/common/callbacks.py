"""Helpers for the return values of an application's callbacks, which may be async.

A returned awaitable is either awaited or refused with an error.
"""

import asyncio
import inspect
from collections.abc import Coroutine
from inspect import isawaitable
from types import AsyncGeneratorType, GeneratorType
from typing import Any


def needs_await(result: object) -> bool:
    """Return whether a callback's result is an awaitable that does nothing until it is awaited.

    That is true of a coroutine, but not of a task or a future.
    """
    return isawaitable(result) and not hasattr(result, "add_done_callback")


async def awaited(result: object) -> Any:
    """Await a callback's result if it is awaitable, and return the final value.

    If awaiting it gives a coroutine, as an async wrapper may return, that coroutine is awaited too. Other awaitables
    are not awaited again, because that might never end: awaiting a Redis pipeline, for example, returns the same
    pipeline.
    """
    if isawaitable(result):
        result = await result
    while isinstance(result, Coroutine):
        result = await result
    return result


def is_own_cancellation(error: BaseException) -> bool:
    """Return whether `error` is a cancellation of the current task itself.

    A `CancelledError` can also come from another task that a callback has awaited.
    """
    task = asyncio.current_task()
    return isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling() > 0


def discard(result: object) -> None:
    """Close a coroutine that will never be awaited, which avoids Python's warning about it."""
    if isinstance(result, Coroutine):
        result.close()


def refuse_awaitable(name: str, result: object, remedy: str) -> None:
    """Raise `TypeError` if a callback has returned an awaitable where nothing can await it."""
    if needs_await(result):
        discard(result)
        raise TypeError(f"{name} returned a {type(result).__name__}, which cannot be awaited: {remedy}")


def is_unstarted_generator(result: object) -> bool:
    """Return whether `result` is a generator, async or not, of which no line has run."""
    if isinstance(result, GeneratorType):
        return not isawaitable(result) and inspect.getgeneratorstate(result) == inspect.GEN_CREATED
    return isinstance(result, AsyncGeneratorType) and inspect.getasyncgenstate(result) == inspect.AGEN_CREATED


def refuse_generator(result: object) -> None:
    """Raise `TypeError` if a message handler has returned a generator that has not started, and so has done no work."""
    if is_unstarted_generator(result):
        raise TypeError(
            "the handler returned a generator, which is never run: remove `yield` from the function, iterate over "
            "the generator, or return nothing"
        )
