"""Defines `SyncWorker`, which handles a queue's messages in the background of a program without asyncio."""

import asyncio
import sys
from collections.abc import Awaitable, Callable
from concurrent.futures import Future, wait
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from time import monotonic
from typing import Self

from forebay.client.errors import ClientError, ClosedError
from forebay.client.main_import import check_may_receive
from forebay.client.store.worker import Worker
from forebay.client.sync.background import LOOP, SIGNAL_POLL_SECONDS
from forebay.client.sync.end_future import EndFuture
from forebay.client.sync.program_end import ProgramEnd
from forebay.common.ending import HANDOVER_SECONDS, hand_over, log_unfinished, until
from forebay.common.library_log import LibraryLogger

PAUSE_SECONDS = 0.5
"""Seconds for which background workers pause while the program exits, after its last thread has ended.

Python runs the program's `atexit` hooks during this pause, and usually finishes them before it is over.
"""
REPORT_SECONDS = 0.5
"""Seconds that a worker gets at program exit to send its last acknowledgements and requeue its messages."""
STEP_SECONDS = 3 * HANDOVER_SECONDS
"""Timeout in seconds for each step of stopping the background workers at program exit.

It is reached only if a message handler blocks the event loop.
"""

_CURRENT: ContextVar[SyncWorker | None] = ContextVar("worker", default=None)
"""A context variable with the `SyncWorker` in whose handler the current code runs, or None."""
_RUNNING: set[SyncWorker] = set()

log = LibraryLogger(__name__)


class SyncWorker:
    """A blocking version of `Worker`, which calls a handler on each message of a queue.

    Create it with `SyncStore.worker`. It needs neither the main thread nor an event loop, and installs no signal
    handlers. A `with` block runs it in the background, and waits for the running handlers on exit.
    """

    def __init__(self, worker: Worker) -> None:
        """Wrap an asyncio `Worker` that has not been started. This object then starts and stops it."""
        self._worker = worker
        self._ended: Future[BaseException | None] | None = None
        self._end_future = EndFuture()
        self._is_closing = False
        self._deadline = 0.0
        """The monotonic time at which an exiting program stops waiting for this worker's running handlers."""

    @property
    def ended(self) -> Future[None]:
        """A future that completes when the worker has ended, and has the worker's error if it failed.

        A health check can call its `done()` to see whether the worker has stopped.
        """
        return self._end_future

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
        check_may_receive("a worker")  # here, because the import can end before the other thread starts it
        self._ended = asyncio.run_coroutine_threadsafe(self._run(), LOOP.get())
        _PROGRAM_END.watch_children()
        _RUNNING.add(self)
        self._ended.add_done_callback(lambda _: _RUNNING.discard(self))
        _PROGRAM_END.watch_threads()

    def run(self) -> None:
        """Handle messages until `stop`. After Ctrl-C, it finishes the running jobs before it raises.

        Raises:
            ServiceError: The queue does not exist, access is denied, or the store stayed unavailable.
        """
        with self:
            self._wait()

    def stop(self) -> None:
        """Tell the worker to take no more messages, and return without waiting for the running handlers.

        Any thread, message handler or signal handler may call this.
        """
        self._worker.stop()

    def close(self) -> None:
        """Stop the worker, and wait until its running handlers have finished and their results are sent.

        Raises:
            ServiceError: The queue does not exist, access is denied, or the store stayed unavailable.
        """
        self._is_closing = True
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

    def _time_for_jobs(self) -> float:
        """Return how many seconds running message handlers get to finish when the program exits.

        It is 0 if an unhandled exception has ended the program. It is also 0 if `close` was already called, or if
        Ctrl-C has interrupted a wait for the handlers.
        """
        return 0.0 if self._is_closing or hasattr(sys, "last_value") else HANDOVER_SECONDS

    async def _pause(self) -> None:
        """At program exit, wait a limited time for the running handlers, and stop starting new ones.

        The wait lasts at most `_time_for_jobs()` seconds. Free concurrency slots can still start handlers during that
        wait. If any of those are still running afterwards, the time limit restarts once. Sending the results may take
        another `REPORT_SECONDS`. Does nothing if the worker is already paused.

        The worker resumes if Python is still running `PAUSE_SECONDS` later. An exit hook, a pool task or a child
        process can delay the exit for that long.
        """
        if not self._worker._is_suspended:
            self._deadline = monotonic() + self._time_for_jobs()
            await self._worker._outlast_jobs(self._time_left())
            if self._worker._jobs - self._worker._outlasted:  # The free slots have started jobs meanwhile.
                self._deadline = monotonic() + self._time_for_jobs()
            await self._worker._suspend(self._time_left())
            await hand_over(self._worker._consumer._settle_jobs(), REPORT_SECONDS)
            asyncio.get_running_loop().call_later(PAUSE_SECONDS, self._worker._resume)

    async def _finish(self) -> None:
        """At program exit, stop the worker and wait briefly for its running handlers.

        The messages of handlers that do not finish in time are requeued.
        """
        if not self._worker._is_suspended:
            self._deadline = monotonic() + self._time_for_jobs()
            await self._worker._suspend(self._time_left())
        unfinished = self._worker.running_jobs
        problem = "jobs were still running, so they return to the queue"
        log_unfinished("worker", unfinished, problem, "call the worker's `close` before the program ends")
        if unfinished:
            await self._worker._abandon()
        self.stop()
        await hand_over(until(lambda: self not in _RUNNING), max(REPORT_SECONDS, self._time_left()))

    def _time_left(self) -> float:
        return max(0.0, self._deadline - monotonic())

    async def _run(self) -> BaseException | None:
        """Run the worker, and return its exception, or None.

        The exception is not raised, because a `SystemExit` from a handler would stop the event loop that all blocking
        clients share.
        """
        _CURRENT.set(self)
        try:
            await self._worker.run()
        except (Exception, SystemExit, KeyboardInterrupt) as error:  # noqa: BLE001 `close` raises it
            log.error("the worker has failed", problem=repr(error))
            self._end_future.complete(error)
            return error
        self._end_future.complete(None)
        return None


def _for_each_worker(step: Callable[[SyncWorker], Awaitable[None]]) -> None:
    async def run_together() -> None:
        await asyncio.gather(*map(step, list(_RUNNING)))

    with suppress(ClientError, TimeoutError):
        loop = LOOP.get()  # It raises in a forked process, whose workers are those of its parent.
        try:
            asyncio.run_coroutine_threadsafe(run_together(), loop).result(STEP_SECONDS)
        except KeyboardInterrupt:
            for worker in list(_RUNNING):
                worker._is_closing = True
            raise


_PROGRAM_END = ProgramEnd(
    is_needed=lambda: bool(_RUNNING),
    pause=partial(_for_each_worker, SyncWorker._pause),
    finish=partial(_for_each_worker, SyncWorker._finish),
)
