"""Runs a worker beside the threads of a program that does not use asyncio."""

import asyncio
import atexit
import sys
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, wait
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from typing import Self

from forebay.client.errors import ClientError, ClosedError
from forebay.client.store.worker import Worker
from forebay.client.sync.background import LOOP, SIGNAL_POLL_SECONDS
from forebay.client.sync.program_end import call_before_cleanup
from forebay.runtime.ending import HANDOVER_SECONDS, hand_over, log_unfinished, until
from forebay.util.library_log import LibraryLogger

RESUME_SECONDS = 0.5
"""Suspended workers continue if Python is still waiting for its thread pools after this time."""
RETURN_SECONDS = 0.5
"""Time for returning the jobs that have not started, when a program ends without waiting for all results."""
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
        self._is_closing = False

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
        if self._worker._is_suspended:  # An exit hook of the program wants the jobs to finish.
            LOOP.get().call_soon_threadsafe(self._worker._resume)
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

    def _allowed(self, seconds: float) -> float:
        """Return 0 instead of `seconds` if an exception has ended the program, or it has abandoned a `close`."""
        return 0.0 if self._is_closing or hasattr(sys, "last_value") else seconds

    async def _suspend(self, seconds: float) -> None:
        if not self._worker._is_suspended:
            await self._worker._suspend(self._allowed(seconds))

    async def _finish(self, seconds: float) -> None:
        self.stop()
        await self._suspend(seconds)
        reporting = 0.0 if self._worker.running_jobs else self._allowed(seconds)
        await hand_over(until(lambda: self._ended is None or self._ended.done()), max(reporting, RETURN_SECONDS))

    def _log_running_jobs(self) -> None:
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


class _ProgramEnd:
    """Gives the jobs of unclosed workers time before Python's cleanup, and acknowledges none that runs into it."""

    def __init__(self) -> None:
        self._resuming: asyncio.TimerHandle | None = None
        self.stopped: list[SyncWorker] = []

    async def suspend(self) -> None:
        """Let the running jobs finish. Do not stop the workers yet, because a task in a thread pool may use them."""
        workers = list(_RUNNING)
        await asyncio.gather(*(each._suspend(HANDOVER_SECONDS) for each in workers))
        self._resuming = asyncio.get_running_loop().call_later(RESUME_SECONDS, self._resume, workers)

    async def finish(self, *, may_wait: bool = True) -> None:
        """Stop the workers. Those that are not suspended first get time for their running jobs."""
        seconds = HANDOVER_SECONDS if may_wait else 0.0
        if self._resuming:
            self._resuming.cancel()
        workers = list(_RUNNING)
        _RUNNING.difference_update(workers)
        self.stopped += workers
        await asyncio.gather(*(each._finish(seconds) for each in workers))

    def _resume(self, workers: list[SyncWorker]) -> None:
        for each in workers:
            each._worker._resume()


def _run_step(step: Callable[[], Coroutine[None, None, None]]) -> None:
    if not _RUNNING:
        return
    with suppress(ClientError, TimeoutError):
        loop = LOOP.get()  # It raises in a forked process, whose workers are those of its parent.
        running = asyncio.run_coroutine_threadsafe(step(), loop)
        try:
            running.result(STEP_SECONDS)
        finally:
            running.cancel()


_END = _ProgramEnd()
call_before_cleanup(partial(_run_step, _END.suspend), partial(_run_step, _END.finish))


@atexit.register
def _log_unfinished_jobs() -> None:
    """Log the jobs that are left after the program's own hooks, which may have closed their workers."""
    # Workers still run only if Ctrl-C has interrupted the steps above, or if this module was imported during them.
    _run_step(partial(_END.finish, may_wait=False))
    while _END.stopped:
        _END.stopped.pop()._log_running_jobs()
