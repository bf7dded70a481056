"""Provides the OS threads in which the blocking clients run an application's callbacks."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any

_Call = tuple[Callable[[], Any], Future[Any]]


class CallbackThread(Executor):
    """An executor that runs callbacks one at a time in its own OS thread.

    Unlike a `ThreadPoolExecutor`, it keeps working after the main thread has ended.
    """

    def __init__(self, name: str) -> None:
        """Start the OS thread at once.

        Starting it on first use could fail, because Python starts no threads while it exits.
        """
        self._calls: SimpleQueue[_Call | None] = SimpleQueue()
        threading.Thread(target=_serve, args=(self._calls,), name=name, daemon=True).start()

    def __del__(self) -> None:
        self.shutdown()

    def submit[**P, T](self, function: Callable[P, T], /, *arguments: P.args, **options: P.kwargs) -> Future[T]:
        """Queue a call, and return the future of its result."""
        outcome: Future[T] = Future()
        self._calls.put((partial(function, *arguments, **options), outcome))
        return outcome

    async def run[T](self, call: Callable[[], T]) -> T:
        """Run `call` in this thread with the caller's context, and await its result."""
        return await asyncio.wrap_future(self.submit(copy_context().run, call))

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Make the OS thread exit after the queued calls have run.

        This ignores `wait` and returns at once, because a call may be stuck.
        """
        self._calls.put(None)


def _serve(calls: SimpleQueue[_Call | None]) -> None:
    while call := calls.get():
        _run(*call)
        del call  # It may refer to the executor, which ends this thread when it is deleted.


def _run[T](function: Callable[[], T], outcome: Future[T]) -> None:
    if outcome.set_running_or_notify_cancel():
        try:
            outcome.set_result(function())
        except BaseException as error:  # noqa: BLE001 (the caller gets it)
            outcome.set_exception(error)
