"""The background loop that moves data between a service's in-memory queues and Redis.

- Each iteration handles only the queues that have requested a transfer, so idle queues do not slow down busy ones.
- While Redis is unusable, all queues apply backpressure, and the loop retries after a delay.
- If Redis refuses a write for lack of memory, only that queue is affected, because a smaller write from another queue
  may still fit. The affected queue stops writing but keeps reading, because reading frees memory in Redis.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import ClassVar, NoReturn, Protocol

import structlog

from forebay.common.clock import Clock
from forebay.spill.client import Spill
from forebay.spill.errors import LeaseLostError, SpillError, SpillFullError

RETRY_DELAY = 0.5
"""Seconds between attempts while Redis fails."""
SHUTDOWN_TIMEOUT = 5.0
"""Seconds allowed for closing all queues."""

log = structlog.stdlib.get_logger(__name__)


class PumpedQueue(Protocol):
    """An in-memory queue that overflows to Redis."""

    def succeeded(self) -> None:
        """Tell the queue that its latest reads from Redis and writes to Redis succeeded."""

    def failed(self) -> None:
        """Tell the queue that Redis is unusable or has refused its write, so that it applies backpressure."""

    def lost(self) -> None:
        """Tell the queue that it has lost the lease on its data in Redis, and must load that data again."""


class SpillPump[Q: PumpedQueue](ABC):
    """Transfers data between a service's in-memory queues and Redis, one queue at a time.

    A queue is handled when it requests a transfer. Subclasses supply the queues, and decide how to react when Redis has
    restarted.
    """

    unavailable_event: ClassVar[str]
    """The message that is logged once at the start of each outage."""
    close_failed_event: ClassVar[str]
    """The log message for a failure to flush or delete the queues' data in Redis at shutdown."""

    def __init__(self, spill: Spill, clock: Clock) -> None:
        self.losses = spill.losses
        self._spill = spill
        self._clock = clock
        self._work = asyncio.Event()
        self._due: dict[Q, None] = {}
        """The queues that have asked for a transfer to or from Redis, in the order in which they asked."""
        self._all_due = False
        self._problem = ""
        self._refusals: dict[Q, str] = {}
        """The error of each queue whose last write was refused."""
        self._paused: set[Q] = set()
        """The queues whose last write was refused, and that wait for a retry delay before writing again."""
        self._resuming: asyncio.Task[None] | None = None
        spill.on_lease_lost(self.wake)

    @property
    def problem(self) -> str:
        """The reason Redis is unusable or refuses a queue's writes, or ""."""
        return self._spill.problem or self._problem or next(iter(self._refusals.values()), "")

    def wake(self) -> None:
        """Make the background loop run the pending Redis reads and writes of every queue."""
        self._all_due = True
        self._work.set()

    def _wake_queue(self, queue: Q) -> None:
        self._due[queue] = None
        self._work.set()

    async def run(self) -> NoReturn:
        """Move data between the in-memory queues and Redis whenever a queue needs it, until cancelled."""
        try:
            await self._serve()
        finally:
            self._all_due = True  # A pass may have been interrupted.
            self._paused.clear()
            if self._resuming:
                self._resuming.cancel()

    async def _serve(self) -> NoReturn:
        while True:
            await self._work.wait()
            self._work.clear()
            if was_missed := not self._spill.available and self._needs_redis():
                self._suspend(self._spill.problem)
                with suppress(SpillError):
                    await self._spill.ready()
            # `ready` can fail at once, and a transfer may need no Redis. Without a delay, this loop would never yield.
            if await self._transfer_due() and (self._spill.available or not was_missed):
                self._problem = ""
            else:
                await self._clock.sleep(RETRY_DELAY)

    async def close(self) -> None:
        """Close the queues, then the spill client. Cancel `run` first."""
        try:
            async with asyncio.timeout(SHUTDOWN_TIMEOUT if self._spill.available else 0):
                for queue in self._queues():
                    try:
                        await self._close_queue(queue)
                    except SpillFullError as error:
                        log.warning(self.close_failed_event, problem=str(error))
        except (SpillError, TimeoutError) as error:
            log.warning(self.close_failed_event, problem=str(error) or self.problem)
        await self._spill.close()

    @abstractmethod
    def _queues(self) -> Collection[Q]:
        """Return the in-memory queues that currently overflow to Redis through this pump.

        The collection must support a fast `in` test.
        """

    @abstractmethod
    async def _transfer(self, queue: Q, *, write: bool) -> None:
        """Do one queue's pending reads from Redis and, if `write` is set, its pending writes.

        Remove the queue if it is finished. Raises `SpillError`.
        """

    @abstractmethod
    async def _close_queue(self, queue: Q) -> None:
        """Close one queue at shutdown, by either saving its contents to Redis or deleting its data there.

        Raises `SpillError`.
        """

    def _needs_redis(self) -> bool:
        """Return whether the loop must wait for Redis to be available before it handles the queues again."""
        return True

    def _lease_lost(self, queue: Q) -> None:
        queue.lost()

    async def _retry[T](self, spill: Spill, call: Callable[[], Awaitable[T]]) -> T:
        """Repeat `call` until it succeeds, waiting for `spill` to be available before each attempt."""
        while True:
            try:
                await spill.ready()
                return await call()
            except SpillError:
                await self._clock.sleep(RETRY_DELAY)

    async def _transfer_due(self) -> bool:
        queues = self._queues()
        due = list(queues) if self._all_due else [queue for queue in self._due if queue in queues]
        self._due.clear()
        self._all_due = False
        succeeded = True
        for queue in due:
            write = queue not in self._paused
            try:
                await self._transfer(queue, write=write)
            except SpillFullError as error:
                self._pause(queue, str(error))
            except SpillError as error:
                if succeeded:
                    self._suspend(str(error))
                succeeded = False
                if isinstance(error, LeaseLostError):
                    self._lease_lost(queue)
            else:
                if write:
                    self._refusals.pop(queue, None)
                    queue.succeeded()
            if queue not in self._queues():
                self._refusals.pop(queue, None)
        return succeeded

    def _pause(self, queue: Q, problem: str) -> None:
        if not self._refusals:
            log.warning(self.unavailable_event, problem=problem)
        self._refusals[queue] = problem
        queue.failed()
        if not self._paused:
            self._resuming = asyncio.create_task(self._resume_later())
        self._paused.add(queue)

    async def _resume_later(self) -> None:
        await self._clock.sleep(RETRY_DELAY)
        while self._paused:
            self._wake_queue(self._paused.pop())

    def _suspend(self, problem: str) -> None:
        if not self._problem:
            log.warning(self.unavailable_event, problem=problem)
        self._problem = problem
        for queue in self._queues():
            queue.failed()
        self.wake()
