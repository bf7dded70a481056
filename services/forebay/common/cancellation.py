"""Helpers that let the clients clean up safely when a call is cancelled.

Every client follows the same rule: a cancellation propagates to the caller, leaks no resources, and does not affect
other calls. Under anyio, every `await` after a cancellation is cancelled too. Work that must finish therefore runs in a
task of its own.
"""

import asyncio
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext, suppress
from math import inf
from typing import Any

CLEANUP_TURNS = 20
"""Number of event loop iterations for which a cancelled task still waits for its cleanup code.

That is enough for the cleanup to end tasks and close sockets.
"""
ANYIO_MESSAGE = "Cancelled via cancel scope during a gRPC call"
"""The text of a `CancelledError` that is raised again after a library has swallowed the original.

It starts with "Cancelled via cancel scope", because anyio recognizes its own cancellations by those words.
"""

_DETACHED: set[asyncio.Future[Any]] = set()
"""The background tasks that the function `detach` has started.

This set keeps them from being garbage-collected, because the event loop holds only weak references to tasks.
"""


def detach[T](work: Awaitable[T]) -> asyncio.Future[T]:
    """Run `work` in a background task that continues even if the caller ends.

    If the task fails and nobody awaits it, its exception is discarded.
    """
    task = asyncio.ensure_future(work)
    _DETACHED.add(task)
    task.add_done_callback(_forget)
    return task


def _forget(task: asyncio.Future[Any]) -> None:
    _DETACHED.discard(task)
    if not task.cancelled():
        task.exception()


async def shielded[T](work: Awaitable[T]) -> T:
    """Await `work`, and let it continue if the caller is cancelled.

    Unlike `asyncio.shield`, this does not log a later exception of `work` that another task handles.
    """
    future = asyncio.ensure_future(work)
    if not future.done():
        await asyncio.wait([future])
    return future.result()


async def clean_up[T](work: Awaitable[T]) -> T:
    """Run cleanup `work` in a task of its own, and wait for it.

    If the caller is cancelled, the task continues in the background.
    """
    task = detach(work)
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        await _give_turns(task)
        raise
    return task.result()


@asynccontextmanager
async def cleaning_up(cleanup: Callable[[], Awaitable[object]]) -> AsyncIterator[None]:
    """Return a context manager that awaits `cleanup()` when its block ends.

    If the block is cancelled, the cleanup continues in the background, and the cancellation propagates without waiting
    for it to finish. Calling `clean_up` in a `finally` clause would delay the cancellation instead.
    """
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


async def undo_if_cancelled[T](
    work: Awaitable[T], undo: Callable[[], Awaitable[object]], undoing: set[asyncio.Future[Any]] | None = None
) -> T:
    """Await `work`, which must not be interrupted, and undo it if the caller is cancelled.

    After a cancellation, `work` continues in the background, and `undo` runs if it succeeds. The background task stays
    in the set `undoing` until it ends, so that later calls can wait for it.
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


async def open_in_thread[T](work: Callable[[], T], undo: Callable[[], object]) -> T:
    """Run the blocking function `work` in a thread, and return its result.

    If the caller is cancelled, `undo` is called once `work` has finished. `undo` also runs in a thread, so it does not
    depend on the event loop staying open.
    """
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
    """Return a context manager that shields its block from an anyio scope that is already cancelled.

    The block can then await normally. `Task.cancel` still interrupts it.
    """
    return sys.modules["anyio"].CancelScope(shield=True) if _is_in_cancelled_scope() else nullcontext()


def cancellation() -> asyncio.CancelledError:
    """Return a new `CancelledError`, to raise in place of one that a library has swallowed.

    Inside a cancelled anyio scope, it has the message by which that scope recognizes its own cancellations.
    """
    return asyncio.CancelledError(ANYIO_MESSAGE) if _is_in_cancelled_scope() else asyncio.CancelledError()


def _is_in_cancelled_scope() -> bool:
    anyio = sys.modules.get("anyio")  # not a dependency
    return anyio is not None and anyio.current_effective_deadline() == -inf
