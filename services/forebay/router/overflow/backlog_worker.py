"""Moves the broadcasts that are buffered for one slow endpoint (its backlog) to and from Redis.

- A Redis entry is kept until the client has acknowledged it, unless it is damaged or the backlog is discarded. If
  another router takes over the backlog, it reads the unacknowledged entries again.
- While Redis is full, writing pauses. Reading continues, because delivering entries frees memory.
- When a backlog is handed over to another router, its lease is released even if Redis has no room for the broadcasts
  that are still in memory. The other router can then at least deliver the stored broadcasts.
- A damaged entry is logged and deleted, because it would block the entries behind it.
"""

import asyncio
import time
from contextlib import suppress

import structlog
from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.backlog import BroadcastBacklog, Fate
from forebay.router.overflow.batches import next_batch, read_batch
from forebay.runtime.monitoring.throttled_log import ThrottledLog
from forebay.spill import Spool
from forebay.spill.errors import SpillError, SpillFullError
from forebay.spill.pump import RETRY_DELAY

POLL_SECONDS = 1.0
"""Seconds between an idle worker's checks that this router still holds the Redis lease on its backlog."""
LOAD_SECONDS = 5.0
"""Seconds after which a wait for another router's lease is reported as a problem."""

log = structlog.stdlib.get_logger(__name__)


class BacklogWorker:
    """Moves the broadcasts that are buffered for one slow endpoint (its backlog) to and from Redis.

    It runs until the backlog is deleted or handed over to another router. Each worker has its own task, because it may
    have to wait for another router's lease.
    """

    def __init__(self, backlog: BroadcastBacklog, spool: Spool) -> None:
        self._backlog = backlog
        self._spool = spool
        self._log = ThrottledLog("the backlog of a slow thread cannot use Redis", time.monotonic)
        self._is_loaded = False
        self._refused_until: float | None = None
        """The time of the next attempt to write, after Redis has refused a write because it was full.

        The worker keeps reading from Redis in the meantime, because that frees memory there.
        """
        self._work = asyncio.Event()
        backlog.wake = self._work.set

    @property
    def nbytes(self) -> int:
        """Bytes in Redis."""
        return self._spool.state.total.bytes

    async def run(self) -> None:
        """Move a slow endpoint's buffered broadcasts to and from Redis until their buffering here ends.

        The Redis stream is then either deleted, or left for another router to take over.
        """
        backlog = self._backlog
        while True:
            self._work.clear()
            fate = backlog.fate
            try:
                if await self._load():
                    await (self._finish() if fate else self._transfer())
                if fate:
                    return
            except SpillError as error:
                self._refused_until = None
                self._report(str(error))
            if backlog.process:
                backlog.process.wake()
            await self._pause()

    def _report(self, problem: str) -> None:
        self._backlog.problem = problem
        self._log.warn(thread=self._backlog.thread.name, problem=problem)

    async def _pause(self) -> None:
        backlog = self._backlog
        delay = self._write_delay
        if backlog.problem and self._refused_until is None:
            await asyncio.sleep(RETRY_DELAY)
        elif not self._can_read and (delay or not backlog.needs_write):
            with suppress(TimeoutError):
                async with asyncio.timeout(delay or POLL_SECONDS):
                    await self._work.wait()

    @property
    def _write_delay(self) -> float:
        return 0 if self._refused_until is None else max(0, self._refused_until - time.monotonic())

    async def _load(self) -> bool:
        """Load the backlog's state from Redis if necessary, and return whether this router holds its lease."""
        if self._is_loaded and self._spool.held:
            return True
        try:
            async with asyncio.timeout(LOAD_SECONDS):
                await self._spool.load()
        except TimeoutError:
            self._report(f"Redis is slow, or another router holds the backlog of {self._backlog.thread.name}")
            return False
        self._is_loaded = True
        self._backlog.forget_read()
        self._count()
        return True

    async def _transfer(self) -> None:
        # Reading comes first, because it works while Redis is full.
        await self._delete_confirmed()
        if self._can_read:
            await self._read()
        if self._write_delay:
            return
        try:
            if self._backlog.needs_write:
                await self._write()
        except SpillFullError as error:
            self._refused_until = time.monotonic() + RETRY_DELAY
            self._report(str(error))
        else:
            self._refused_until = None
            self._backlog.problem = ""

    @property
    def _can_read(self) -> bool:
        if not self._backlog.wanted_bytes:
            return False
        # The next segment opens only when the current one is confirmed.
        state = self._spool.state
        return not state.resend.entries or self._spool.unread > state.backlog.entries

    async def _finish(self) -> None:
        if self._backlog.fate is not Fate.HANDED_OVER:
            await self._spool.purge()
            return
        await self._delete_confirmed()
        # The next router must get the stored part, even if the rest does not fit.
        with suppress(SpillFullError):
            while self._backlog.unwritten:
                await self._write()
        await self._spool.release()

    async def _delete_confirmed(self) -> None:
        if self._backlog.confirmed:
            self._spool.ack(self._backlog.confirmed)
            count = len(self._backlog.confirmed)
            await self._spool.checkpoint()
            del self._backlog.confirmed[:count]

    async def _read(self) -> None:
        entries = await read_batch(self._spool, self._backlog.wanted_bytes)
        for entry in entries:
            try:
                self._backlog.add_read(pb.Parcel.FromString(entry.data), entry.id)
            except DecodeError:
                log.warning("dropped a damaged message batch from Redis", thread=self._backlog.thread.name)
                self._backlog.confirmed.append(entry.id)
        self._count()
        if not entries:
            await self._spool.verify()

    async def _write(self) -> None:
        self._backlog.is_writing = True
        try:
            await self._spool.append_backlog(next_batch(self._backlog.unwritten), self._written)
        finally:
            self._backlog.is_writing = False
            self._count()

    def _written(self, number: int) -> None:
        for _ in range(number):
            self._backlog.pop_unwritten()

    def _count(self) -> None:
        self._backlog.stored = max(0, self._spool.unread)
