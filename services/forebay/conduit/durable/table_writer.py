"""The background loop that writes the changes of some in-memory state to its table in Redis."""

import asyncio
from abc import ABC, abstractmethod
from contextlib import suppress
from typing import NoReturn

import structlog

from forebay.common.clock import Clock
from forebay.protocols.conduit.transport.notifier import Notifier
from forebay.spill import RedisTable, SpillError, SpillFullError
from forebay.spill.pump import RETRY_DELAY

log = structlog.stdlib.get_logger(__name__)


class TableWriter(ABC):
    """Base class for a background writer that saves in-memory changes to one table in Redis.

    It writes the changes in batches and retries after errors. Each writer runs in its own asyncio task, so a failing
    writer does not delay the other writers.
    """

    def __init__(self, table: RedisTable, clock: Clock) -> None:
        self.problem = ""
        """The reason that the last write failed, or ""."""
        self.changed = Notifier()
        """Notifies waiting tasks after each attempt to write."""
        self._table = table
        self._clock = clock
        self._lock = asyncio.Lock()
        self._work = asyncio.Event()
        self._stale = True
        """Whether the table must be loaded from Redis: at the start, and after a write with an unknown outcome."""
        self._changes = self._written = 0

    @property
    def loaded(self) -> bool:
        """Whether the table is loaded and its lease is held."""
        return not (self._stale or self._table.lease_holder.expired)

    def wake(self) -> None:
        """Schedule a write."""
        self._changes += 1
        self._work.set()

    def check_lease(self) -> None:
        """Schedule a reload of the Redis table if this writer has lost its lease on the table."""
        if not self._stale and not self.loaded:
            self.wake()

    async def written(self) -> bool:
        """Wait until all changes so far are in Redis and return True, or return False once a write fails."""
        changes = self._changes
        while self._written < changes and not self.problem:
            await self.changed.wait()
        return self._written >= changes

    async def run(self) -> NoReturn:
        """Write the changes until cancelled."""
        while True:
            await self._work.wait()
            self._work.clear()
            try:
                await self._synchronize()
            except SpillError as error:
                if not self.problem:
                    log.warning("cannot store samples in the Spill", owner=self._table.owner, problem=str(error))
                self.problem = str(error)
                self._stale = self._stale or not isinstance(error, SpillFullError)
                self._work.set()
                self._failed(error)
            else:
                self.problem = ""
            self.changed.wake()
            if self.problem:
                await self._pause()

    async def close(self) -> None:
        """Write the remaining changes and release the lease. Cancel `run` first. Raises `SpillError`."""
        if self._written < self._changes:
            # The cancellation may have interrupted a write.
            self._stale = True
            await self._synchronize()
        with suppress(SpillError):
            await self._table.release()

    async def _synchronize(self) -> None:
        async with self._lock:
            if not self.loaded:
                self._stale = True
                await self._table.load()
                await self._load()
                self._stale = False
            changes = self._changes
            await self._write()
            self._written = changes

    async def _pause(self) -> None:
        """Wait before the next attempt."""
        await self._clock.sleep(RETRY_DELAY)

    def _failed(self, error: SpillError) -> None:  # noqa: B027 optional
        """React to a failed attempt to load or write."""

    @abstractmethod
    async def _load(self) -> None:
        """Read the Redis table, and reconcile it with the state in memory.

        This runs after the writer has acquired the lease that lets it write to the table. Raises `SpillError`.
        """

    @abstractmethod
    async def _write(self) -> None:
        """Write all changes. It is called again after a failure. Raises `SpillError`."""
