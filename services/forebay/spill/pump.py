"""The background loop that moves data between a service's in-memory queues and their spools, retrying on errors.

- A pass serves only the queues that have asked for it, so that idle backlogs cost the busy ones nothing.
- While Redis is unusable, all queues apply backpressure, and the loop pauses between attempts.
- A write that is refused for lack of memory affects only its queue, since a smaller one may still fit. That queue
  pauses only its writes: reading is what frees the memory.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from typing import ClassVar, Generic, NoReturn, Protocol, TypeVar

import structlog

from forebay.runtime.clock import Clock
from forebay.spill.client import Spill
from forebay.spill.errors import LeaseLostError, SpillError, SpillFullError

RETRY_DELAY = 0.5
"""Seconds between attempts while Redis fails."""
SHUTDOWN_TIMEOUT = 5.0
"""Seconds allowed for closing all queues."""

log = structlog.stdlib.get_logger(__name__)


class PumpedQueue(Protocol):
    """A queue that overflows to a spool."""

    def succeeded(self) -> None:
        """Record that the last transfer succeeded."""

    def failed(self) -> None:
        """Record that Redis is unusable, so that the queue applies backpressure."""

    def lost(self) -> None:
        """Record that the lease was lost, so that the spool is loaded again."""


Q = TypeVar("Q", bound=PumpedQueue)
T = TypeVar("T")


class SpillPump(ABC, Generic[Q]):
    """Serves the queues that are woken, in turn. Subclasses own the queues and decide what a restart does."""

    unavailable_event: ClassVar[str]
    """Logged once at the start of each outage."""
    close_failed_event: ClassVar[str]
    """Logged if the queues cannot be closed at shutdown."""

    def __init__(self, spill: Spill, clock: Clock) -> None:
        self.losses = spill.losses
        self._spill = spill
        self._clock = clock
        self._work = asyncio.Event()
        self._due: dict[Q, None] = {}
        """The queues of the next pass, in the order in which they were woken."""
        self._all_due = False
        self._problem = ""
        self._refusals: dict[Q, str] = {}
        """The error of each queue whose last write was refused."""
        self._paused: set[Q] = set()
        """The queues that do not write until `_resuming` ends."""
        self._resuming: asyncio.Task[None] | None = None
        spill.on_lease_lost(self.wake)

    @property
    def problem(self) -> str:
        """The reason Redis is unusable or refuses a queue's writes, or ""."""
        return self._spill.problem or self._problem or next(iter(self._refusals.values()), "")

    def wake(self) -> None:
        """Schedule a pass over all queues."""
        self._all_due = True
        self._work.set()

    def _wake_queue(self, queue: Q) -> None:
        self._due[queue] = None
        self._work.set()

    async def run(self) -> NoReturn:
        """Serve the queues until cancelled."""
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
            if not self._spill.available and self._needs_redis():
                self._suspend(self._spill.problem)
                with suppress(SpillError):
                    await self._spill.ready()
            if await self._transfer_due():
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
        """Return the current queues, as a collection with fast membership tests."""

    @abstractmethod
    async def _transfer(self, queue: Q, *, write: bool) -> None:
        """Do one queue's pending reads and, with `write`, writes. Remove it if it is finished. Raises `SpillError`."""

    @abstractmethod
    async def _close_queue(self, queue: Q) -> None:
        """Flush or purge one queue at shutdown. Raises `SpillError`."""

    def _needs_redis(self) -> bool:
        """Return whether the next pass has to wait for Redis to become available."""
        return True

    def _lease_lost(self, queue: Q) -> None:
        queue.lost()

    async def _retry(self, spill: Spill, call: Callable[[], Awaitable[T]]) -> T:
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
