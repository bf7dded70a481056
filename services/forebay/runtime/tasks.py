"""Supervises a service's background tasks: logs their failures, restarts them, and cancels them at shutdown."""

import asyncio
from collections.abc import Awaitable, Callable
from random import Random

import structlog

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.clock import Clock, SystemClock
from forebay.common.errors import TaskCrashedError
from forebay.common.grpc.cancellation import is_cancelled

Work = Callable[[], Awaitable[None]]

log = structlog.stdlib.get_logger(__name__)


def in_thread[T](work: Callable[[], T]) -> asyncio.Future[T]:
    """Run a blocking function in the default executor."""
    return asyncio.get_running_loop().run_in_executor(None, work)


async def finished[T](work: Awaitable[T]) -> T:
    """Await `work` to completion and return its result, even if the calling task is cancelled meanwhile.

    In that case, `CancelledError` is raised once the work has finished.
    """
    task = asyncio.ensure_future(work)
    cancelled: asyncio.CancelledError | None = None
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError as error:
            cancelled = error
    if cancelled:
        raise cancelled from None if task.cancelled() else task.exception()
    return task.result()


class Supervisor:
    """Runs tasks until `close`. Every exception is logged, and a fatal one stops the service."""

    def __init__(self, clock: Clock | None = None, random: Random | None = None) -> None:
        self._clock = clock or SystemClock()
        self._random = random or Random()  # noqa: S311 only used for jitter
        self._tasks: set[asyncio.Task[None]] = set()
        self._crashed = asyncio.Event()
        self._crash: TaskCrashedError | None = None

    def spawn(self, name: str, work: Work, restart: BackoffSettings | None = None) -> asyncio.Task[None]:
        """Start `work()` as a supervised background task, and return the task.

        If the task raises an exception and `restart` is given, it is restarted with that back-off. Without `restart`,
        an exception makes the service fail.
        """
        run = self._run_once(name, work) if restart is None else self._run_with_restart(name, work, restart)
        task = asyncio.get_running_loop().create_task(run, name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _run_once(self, name: str, work: Work) -> None:
        try:
            await work()
        except Exception as error:
            log.exception("task crashed", task=name)
            if self._crash is None:
                self._crash = TaskCrashedError(
                    f"task {name} crashed with {type(error).__name__}; see the log for details"
                )
                self._crash.__cause__ = error
            self._crashed.set()

    async def _run_with_restart(self, name: str, work: Work, restart: BackoffSettings) -> None:
        backoff = Backoff(restart, self._clock, self._random)
        while True:
            started = self._clock.monotonic()
            try:
                return await work()
            except Exception as error:
                if is_cancelled():
                    log.exception("task crashed during cancellation", task=name)
                    raise asyncio.CancelledError from error
                if self._clock.monotonic() - started > restart.max_delay:
                    backoff.reset()
                delay = backoff.fail()
                log.exception("task crashed; restarting", task=name, seconds=round(delay, 3), failures=backoff.failures)
            await self._clock.sleep(delay)

    async def crashed(self) -> TaskCrashedError:
        """Wait for the first crash of a task that is not restarted automatically, and return the error."""
        await self._crashed.wait()
        assert self._crash is not None  # noqa: S101 set before the event
        return self._crash

    async def close(self) -> None:
        """Cancel all tasks and wait for them. They must not spawn new tasks in the meantime."""
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
