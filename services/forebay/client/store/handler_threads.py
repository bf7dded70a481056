"""The thread pool in which a worker runs a message handler that is not async."""

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue

from forebay.client.inbox import Inbox

Outcome = tuple[object, BaseException | None]


class HandlerThreads:
    """A thread pool for non-async message handlers, which grows on demand.

    Unlike `ThreadPoolExecutor`, it lets the program exit while a call is stuck.
    """

    def __init__(self) -> None:
        self._calls: SimpleQueue[tuple[Callable[[], object], asyncio.Future[Outcome]] | None] = SimpleQueue()
        self._threads = 0
        self._busy = 0

    async def run(self, call: Callable[[], object], inbox: Inbox) -> object:
        """Run `call()` in a pool thread, and return its result or raise its exception.

        The thread passes the outcome back to the event loop through `inbox`.
        """
        if self._busy == self._threads:
            name = f"forebay-worker-{self._threads}"
            threading.Thread(target=self._serve, args=(inbox,), name=name, daemon=True).start()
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
        """Tell each pool thread to exit once it has no more calls to run. This does not wait for the threads."""
        for _ in range(self._threads):
            self._calls.put(None)

    def _serve(self, inbox: Inbox) -> None:
        for call, future in iter(self._calls.get, None):
            outcome: Outcome
            try:
                outcome = call(), None
            except BaseException as error:  # noqa: BLE001 `run` raises it
                outcome = None, error
            with suppress(RuntimeError):  # The loop has closed after a shutdown timeout.
                inbox.post(partial(_resolve, future), outcome)


def _resolve(future: asyncio.Future[Outcome], outcome: Outcome) -> None:
    if not future.done():
        future.set_result(outcome)
