"""The threads in which a worker runs a plain handler."""

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue

Outcome = tuple[object, BaseException | None]


class HandlerThreads:
    """A pool that grows on demand. Unlike `ThreadPoolExecutor`, it lets the program exit while a call is stuck."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[tuple[Callable[[], object], asyncio.Future[Outcome]] | None] = SimpleQueue()
        self._threads = 0
        self._busy = 0

    async def run(self, call: Callable[[], object]) -> object:
        """Return the result of `call()` from one of the threads, or raise its exception."""
        if self._busy == self._threads:
            threading.Thread(target=self._serve, name=f"forebay-worker-{self._threads}", daemon=True).start()
            self._threads += 1
        outcome: asyncio.Future[Outcome] = asyncio.get_running_loop().create_future()
        self._busy += 1
        self._calls.put((partial(copy_context().run, call), outcome))
        result, error = await outcome
        self._busy -= 1
        if error is not None:
            raise error
        return result

    def close(self) -> None:
        """End each thread once its call has returned."""
        for _ in range(self._threads):
            self._calls.put(None)

    def _serve(self) -> None:
        for call, future in iter(self._calls.get, None):
            outcome: Outcome
            try:
                outcome = call(), None
            except BaseException as error:  # noqa: BLE001 `run` raises it
                outcome = None, error
            with suppress(RuntimeError):  # The loop has closed after a shutdown timeout.
                future.get_loop().call_soon_threadsafe(_resolve, future, outcome)


def _resolve(future: asyncio.Future[Outcome], outcome: Outcome) -> None:
    if not future.done():
        future.set_result(outcome)
