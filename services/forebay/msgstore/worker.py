"""A thread that runs blocking work in order. A handoff to it costs far less than one to an executor."""

import asyncio
from collections.abc import Callable
from queue import SimpleQueue
from threading import Thread

from forebay.msgstore.errors import StoreClosedError


class Worker:
    """Runs blocking functions in order on one thread. Create and use it on one event loop."""

    def __init__(self, name: str) -> None:
        self._loop = asyncio.get_running_loop()
        self._jobs: SimpleQueue[tuple[Callable[[], None], asyncio.Future[None]] | None] = SimpleQueue()
        self._closed = False
        self._thread = Thread(target=self._work, name=name, daemon=True)
        self._thread.start()

    def run(self, work: Callable[[], None]) -> asyncio.Future[None]:
        """Queue `work`, and return a future for its outcome. The work runs even if the future is cancelled."""
        if self._closed:
            raise StoreClosedError("the store is closed: reopen it")
        done = self._loop.create_future()
        self._jobs.put((work, done))
        return done

    def close(self) -> None:
        """Finish the pending work and stop the thread. Blocks."""
        self._closed = True
        self._jobs.put(None)
        self._thread.join()

    def _work(self) -> None:
        while job := self._jobs.get():
            self._do(*job)
            del job  # It may hold large bodies.

    def _do(self, work: Callable[[], None], done: asyncio.Future[None]) -> None:
        failure = None
        try:
            work()
        except Exception as error:  # noqa: BLE001 - passed on to the caller
            failure = error
        try:
            self._loop.call_soon_threadsafe(_resolve, done, failure)
        except RuntimeError:
            return  # The loop is closed, so nobody is waiting.


def _resolve(done: asyncio.Future[None], failure: Exception | None) -> None:
    if done.cancelled():
        return
    if failure is None:
        done.set_result(None)
    else:
        done.set_exception(failure)
