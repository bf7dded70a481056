"""Runs a worker beside the threads of a program that does not use asyncio."""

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
from forebay.client.store.worker import Worker
from forebay.client.sync.background import LOOP, SIGNAL_POLL_SECONDS
from forebay.client.sync.end_future import EndFuture
from forebay.client.sync.program_end import ProgramEnd
from forebay.runtime.ending import HANDOVER_SECONDS, hand_over, log_unfinished, until
from forebay.util.library_log import LibraryLogger

PAUSE_SECONDS = 0.5
"""Longer than Python usually takes from the end of the last thread to that of the program's exit hooks."""
REPORT_SECONDS = 0.5
"""Time for sending results and returning jobs, when a program ends without waiting for the store."""
STEP_SECONDS = 3 * HANDOVER_SECONDS
"""Limit on a step of a program's end. Only a handler that blocks the event loop makes one take so long."""

_CURRENT: ContextVar["SyncWorker | None"] = ContextVar("worker", default=None)
"""The worker whose handler is running."""
_RUNNING: set["SyncWorker"] = set()

log = LibraryLogger(__name__)


class SyncWorker:
    """A `Worker` that needs neither the main thread nor an event loop. Create it with `SyncStore.worker`.

    `with` runs it in the background, and finishes its running jobs on exit. It installs no signal handlers.
    """

    def __init__(self, worker: Worker) -> None:
        """Take ownership of a worker that has not been started."""
        self._worker = worker
        self._ended: Future[BaseException | None] | None = None
        self._end_future = EndFuture()
        self._is_closing = False
        self._deadline = 0.0
        """When the present wait of an ending program is over."""

    @property
    def ended(self) -> Future[None]:
        """Completes when the worker has ended, with its error if it has failed. A health check tests `done()`."""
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
        self._ended = asyncio.run_coroutine_threadsafe(self._run(), LOOP.get())
        _PROGRAM_END.watch_children()
        _RUNNING.add(self)
        self._ended.add_done_callback(lambda _: _RUNNING.discard(self))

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
        """Return 0 if an exception has ended the program, or Ctrl-C has interrupted a wait for the jobs."""
        return 0.0 if self._is_closing or hasattr(sys, "last_value") else HANDOVER_SECONDS

    async def _pause(self) -> None:
        """Let the running jobs finish, and start no other unless a hook, a pool task or a child keeps Python alive."""
        if not self._worker._is_suspended:
            self._deadline = monotonic() + self._time_for_jobs()
            await self._worker._outlast_jobs(self._time_left())
            if self._worker._jobs - self._worker._outlasted:  # The free slots have started jobs meanwhile.
                self._deadline = monotonic() + self._time_for_jobs()
            await self._worker._suspend(self._time_left())
            await hand_over(self._worker._consumer._settle_jobs(), REPORT_SECONDS)
            asyncio.get_running_loop().call_later(PAUSE_SECONDS, self._worker._resume)

    async def _finish(self) -> None:
        """Stop, and return to the queue the jobs that would run into Python's cleanup."""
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
        """Return an error instead of raising it, because a handler's `SystemExit` would end the shared loop."""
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
