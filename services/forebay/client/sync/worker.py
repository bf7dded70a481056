"""Runs a worker beside the threads of a program that does not use asyncio."""

import asyncio
import atexit
import sys
import time
from concurrent.futures import Future, wait
from contextlib import suppress
from contextvars import ContextVar
from typing import Self

from forebay.client.errors import ClientError, ClosedError
from forebay.client.store.worker import Worker
from forebay.client.sync.background import LOOP, SIGNAL_POLL_SECONDS
from forebay.runtime.ending import HANDOVER_SECONDS, log_unfinished
from forebay.util.library_log import LibraryLogger

_CURRENT: ContextVar["SyncWorker | None"] = ContextVar("worker", default=None)
"""The worker whose handler is running."""
_UNCLOSED: set["SyncWorker"] = set()
"""The running workers that nobody has begun to close."""

log = LibraryLogger(__name__)


class SyncWorker:
    """A `Worker` that needs neither the main thread nor an event loop. Create it with `SyncStore.worker`.

    `with` runs it in the background, and finishes its running jobs on exit. It installs no signal handlers.
    """

    def __init__(self, worker: Worker) -> None:
        """Take ownership of a worker that has not been started."""
        self._worker = worker
        self._ended: Future[BaseException | None] | None = None

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> None:
        """Begin to handle messages in the background. A failure is logged at once, and `close` raises it.

        Raises:
            ClosedError: The worker has already been started.
        """
        if self._ended is not None:
            raise ClosedError("a worker runs only once: create another")
        self._ended = asyncio.run_coroutine_threadsafe(self._run(), LOOP.get())
        _UNCLOSED.add(self)
        self._ended.add_done_callback(lambda _: _UNCLOSED.discard(self))

    def run(self) -> None:
        """Handle messages until `stop`. After Ctrl-C, it finishes the running jobs before it raises.

        Raises:
            ServiceError: The queue does not exist, access is denied, or the store stayed unavailable.
        """
        with self:
            self._wait()

    def stop(self) -> None:
        """Take no more messages, without waiting. Any thread, handler or signal handler may call it."""
        self._worker.stop()

    def close(self) -> None:
        """Stop, and wait until the running jobs are done and settled.

        Raises:
            ServiceError: The queue does not exist, access is denied, or the store stayed unavailable.
        """
        _UNCLOSED.discard(self)
        self.stop()
        if error := self._wait():
            raise error

    def _wait(self) -> BaseException | None:
        if self._ended is None:
            return None
        if _CURRENT.get() is self:
            raise ClientError("a handler cannot wait for the end of its own worker: call the worker's `stop` instead")
        LOOP.check_may_block()
        while not self._ended.done():
            wait([self._ended], SIGNAL_POLL_SECONDS)
        return self._ended.result()

    def _finish_by(self, deadline: float) -> None:
        if self._ended is not None:
            wait([self._ended], max(0.0, deadline - time.monotonic()))
        problem = "jobs were still running, so they return to the queue"
        log_unfinished(
            "worker", self._worker.running_jobs, problem, "call the worker's `close` before the program ends"
        )

    async def _run(self) -> BaseException | None:
        """Return an error instead of raising it, because a handler's `SystemExit` would end the shared loop."""
        _CURRENT.set(self)
        try:
            await self._worker.run()
        except (Exception, SystemExit, KeyboardInterrupt) as error:  # noqa: BLE001 `close` raises it
            log.error("the worker has failed", problem=repr(error))
            return error
        return None


@atexit.register
def _finish_workers() -> None:
    """Give the running jobs of unclosed workers time to finish, unless an exception has ended the program."""
    has_failed = hasattr(sys, "last_value")
    deadline = time.monotonic() + (0.0 if has_failed else HANDOVER_SECONDS)
    workers = list(_UNCLOSED)
    with suppress(ClientError):
        for worker in workers:
            LOOP.get()  # It raises in a forked process, whose workers are those of its parent.
            worker.stop()
        for worker in workers:
            worker._finish_by(deadline)
