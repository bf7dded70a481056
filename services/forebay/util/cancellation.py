"""The rule for cancellation in every client: it reaches the caller, leaves nothing behind, and disturbs no other call.

Under anyio, every `await` that follows a cancellation is cancelled too. Work that must finish therefore runs in a task
of its own.
"""

import asyncio
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext, suppress
from math import inf
from typing import Any, TypeVar

T = TypeVar("T")

CLEANUP_TURNS = 20
"""Turns of the event loop that a cancelled caller gives its cleanup: enough to end tasks and close sockets."""
ANYIO_MESSAGE = "Cancelled via cancel scope during a gRPC call"
"""anyio recognizes its cancellations by the first four words."""

_DETACHED: set[asyncio.Future[Any]] = set()
"""The event loop keeps only weak references to its tasks."""


def detach(work: Awaitable[T]) -> asyncio.Future[T]:
    """Start work that may outlast its caller. An error that nobody waits for any more is discarded."""
    task = asyncio.ensure_future(work)
    _DETACHED.add(task)
    task.add_done_callback(_forget)
    return task


def _forget(task: asyncio.Future[Any]) -> None:
    _DETACHED.discard(task)
    if not task.cancelled():
        task.exception()


async def clean_up(work: Awaitable[T]) -> T:
    """Wait for `work`. If the caller is cancelled, whatever has to wait for a service continues without it."""
    task = detach(work)
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        await _give_turns(task)
        raise
    return task.result()


@asynccontextmanager
async def cleaning_up(cleanup: Callable[[], Awaitable[object]]) -> AsyncIterator[None]:
    """Clean up after a block. Unlike `clean_up` in a `finally` clause, it does not delay the block's cancellation."""
    try:
        yield
    except asyncio.CancelledError:
        await _give_turns(detach(cleanup()))
        raise
    except BaseException:
        await clean_up(cleanup())
        raise
    await clean_up(cleanup())


async def _give_turns(task: asyncio.Future[Any]) -> None:
    for _ in range(CLEANUP_TURNS):
        if task.done():
            return
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0)


async def undo_if_cancelled(
    work: Awaitable[T], undo: Callable[[], Awaitable[object]], undoing: set[asyncio.Future[Any]] | None = None
) -> T:
    """Wait for `work`, which cannot be interrupted safely. If the caller is cancelled, `undo` follows its success.

    `undoing` holds that task while it runs, for later calls that must not overtake it.
    """
    task = detach(work)
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        pending = detach(_undo_after(task, undo))
        if undoing is not None:
            undoing.add(pending)
            pending.add_done_callback(undoing.discard)
        raise
    return task.result()


async def _undo_after(task: Awaitable[object], undo: Callable[[], Awaitable[object]]) -> None:
    await task
    await undo()


async def open_in_thread(work: Callable[[], T], undo: Callable[[], object]) -> T:
    """Like `undo_if_cancelled`, for blocking functions. `undo` needs no task, so it runs even if the loop closes."""
    has_finished = threading.Event()

    def run_work() -> T:
        try:
            return work()
        finally:
            has_finished.set()

    def run_undo() -> None:
        has_finished.wait()
        undo()

    loop = asyncio.get_running_loop()
    working = detach(loop.run_in_executor(None, run_work))
    try:
        await asyncio.wait([working])
    except asyncio.CancelledError:
        detach(loop.run_in_executor(None, run_undo))
        raise
    return working.result()


def without_repeated_cancellation() -> AbstractContextManager[object]:
    """Let a block wait although an anyio scope around it has already been cancelled. `Task.cancel` still ends it."""
    return sys.modules["anyio"].CancelScope(shield=True) if _is_in_cancelled_scope() else nullcontext()


def cancellation() -> asyncio.CancelledError:
    """Return a substitute for a cancellation that a library has swallowed, which an anyio scope accepts as its own."""
    return asyncio.CancelledError(ANYIO_MESSAGE) if _is_in_cancelled_scope() else asyncio.CancelledError()


def _is_in_cancelled_scope() -> bool:
    anyio = sys.modules.get("anyio")  # not a dependency
    return anyio is not None and anyio.current_effective_deadline() == -inf
