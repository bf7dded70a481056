"""Persists the announcer's forwarding jobs in Redis, so that they survive a restart.

Each queued, scheduled or running job is a row of a job table in Redis (a `RedisTable`). If overflow is enabled, jobs
that do not fit in the in-memory queue go to a Redis stream instead.

While Redis is full, new jobs are kept only in memory. Work that frees Redis memory continues: the rows of finished jobs
are deleted, and jobs are still read out of the stream. A job that is read from the stream gets its row even then,
because the stream entry can be deleted safely only once the row exists.
"""

import asyncio
from contextlib import suppress
from typing import NoReturn

import structlog

from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.job import Job, PendingKey
from forebay.announcer.persistence.change_buffer import Batch, ChangeBuffer
from forebay.announcer.persistence.digest import NO_DIGEST, spec_digest
from forebay.announcer.persistence.job_codec import ClockReading, decode, due, encode, row_key
from forebay.announcer.persistence.overflow_stream import OverflowStream
from forebay.common.cancellation import shielded
from forebay.common.clock import Clock
from forebay.spill import LeaseLostError, Row, Spill, SpillError, SpillFullError

OWNER = "jobs"
BATCH = 1000
"""Maximum changes per write. Encoding a full batch blocks the event loop for about 5 ms."""
JOB_BYTES = 170
"""Estimated bytes of Redis memory per stored forwarding job, with an allowance for its long keys."""
FLUSH_INTERVAL = 0.01
"""Seconds to collect job changes before the next write to Redis, unless a task is waiting for that write.

A job that starts and finishes between two writes is never stored.
"""
IDLE_FACTOR = 2
"""Shortest pause between two writes to Redis, as a multiple of the previous write's duration.

This pause is capped at `FLUSH_INTERVAL`. If no task is waiting for its jobs to be saved, a further pause of
`FLUSH_INTERVAL` follows.
"""
LEASE_CHECK_INTERVAL = 1.0
"""Seconds between checks that this process still has its lease on the jobs in Redis, while it is idle."""
RETRY_DELAY = 0.5
"""Seconds to wait after a Redis error."""
SHUTDOWN_TIMEOUT = 5.0
"""Seconds allowed for the final flush."""
LOADING = "stored jobs are not loaded yet: another process holds their lease, or held it recently"

log = structlog.stdlib.get_logger(__name__)


def describe_owner(owner: str) -> str:
    """Return the user-facing name of one of the announcer's Redis structures: its job table or its overflow stream."""
    return "pending jobs" if owner == OWNER else "overflow jobs"


class JobStore:
    """Persists the dispatcher's forwarding jobs in Redis. It requires a running event loop.

    If `overflow` is set, it also stores the jobs that do not fit in the dispatcher's queue.
    """

    def __init__(self, dispatcher: Dispatcher, spill: Spill, clock: Clock, *, overflow: bool) -> None:
        self._dispatcher = dispatcher
        self._spill = spill
        self.losses = spill.losses
        self._epoch = 0
        self._clock = clock
        self._redis_table = spill.redis_table(OWNER)
        self._redis_table.value_bytes = lambda rows: rows * JOB_BYTES
        self._work = asyncio.Event()
        self._stream = OverflowStream(dispatcher, spill, clock, self._work.set)
        self.backpressure = self._stream.backpressure
        self._changes = ChangeBuffer()
        self._next_flush: asyncio.Future[None] | None = None
        self._current_flush: asyncio.Future[None] | None = None
        """A future that completes when the running write of job changes to Redis ends. None between writes."""
        self._problem = LOADING
        self._loaded = False
        self._was_refused = False
        self.overflow = overflow
        dispatcher.jobs.observer = self
        dispatcher.overflow = self._stream

    @property
    def overflow(self) -> bool:
        """Whether jobs that do not fit in the queue go to Redis. May be changed at any time."""
        return self._stream.enabled

    @overflow.setter
    def overflow(self, enabled: bool) -> None:
        self._stream.enabled = enabled

    @property
    def problem(self) -> str:
        """The reason that Redis is unusable or full; empty while it works."""
        return self._spill.problem or self._problem or self._spill.refusal(OWNER) or self._stream.refusal

    @property
    def spilled(self) -> int:
        """Number of forwarding jobs that wait in Redis because they did not fit in the in-memory queue."""
        return len(self._stream)

    def job_updated(self, job: Job) -> None:
        """Buffer a job's current state for the next flush."""
        self._changes.job_updated(job, is_moved=self._stream.is_returning)
        self._work.set()

    def job_removed(self, key: PendingKey) -> None:
        """Buffer a job's removal for the next flush."""
        self._changes.job_removed(key)
        self._work.set()

    async def sync(self) -> None:
        """Wait until all changes so far are written, or Redis refuses them or becomes unusable."""
        if self._stream.usable and (self._changes or self._stream.has_unsynced):
            if self._next_flush is None:
                self._next_flush = asyncio.get_running_loop().create_future()
            await shielded(self._next_flush)
        elif self._stream.usable and self._current_flush:
            await shielded(self._current_flush)

    async def run(self) -> NoReturn:
        """Load the stored forwarding jobs from Redis, and then write job changes until cancelled.

        First acquire the lease that gives this process exclusive use of the stored jobs.
        """
        while True:
            try:
                if not self._spill.available:
                    self._mark_unavailable(self._spill.problem)
                    await self._spill.ready()
                if not self._loaded:
                    await self._load()
                await self._flush_cycle()
            except SpillError as error:
                self._fail(error)
                await self._clock.sleep(RETRY_DELAY)

    async def close(self) -> None:
        """Flush the remaining changes and release the leases. Cancel `run` first."""
        try:
            async with asyncio.timeout(SHUTDOWN_TIMEOUT if self._spill.available else 0):
                if not self._loaded:
                    await self._load()
                await self._write()
                await self._stream.flush()
                await self._redis_table.release()
            if self._changes or self._stream.has_unsynced:
                log.warning("the newest jobs do not fit in Redis, and are lost", problem=self.problem)
        except (SpillError, TimeoutError) as error:
            log.warning("final flush failed; Redis keeps the jobs as last written", problem=str(error) or self.problem)
        self._loaded = self._stream.usable = False

    def _fail(self, error: SpillError) -> None:
        self._mark_unavailable(str(error))
        if isinstance(error, LeaseLostError):
            self._loaded = False

    def _mark_unavailable(self, problem: str) -> None:
        """Record that Redis is unusable, and release callers of `sync`."""
        if self._stream.usable:
            log.warning("cannot store jobs in Redis", problem=problem)
        self._stream.usable = False
        self._problem = problem
        self._release(self._next_flush)
        self._next_flush = None

    @staticmethod
    def _release(waiting: asyncio.Future[None] | None) -> None:
        if waiting is not None:
            waiting.set_result(None)

    async def _load(self) -> None:
        """Load the stored forwarding jobs from Redis into memory.

        Jobs that are in memory but missing from Redis are added to the next write.
        """
        self._problem = LOADING
        await self._redis_table.load()
        await self._stream.load()
        rows: set[PendingKey] = set()
        restored = 0
        async for page in self._redis_table.rows():
            restored += self._adopt(page, rows)
        if missing := max(self._redis_table.missing, self._changes.count_missing(rows)):
            self.losses.record(OWNER, missing)
        jobs = [*self._dispatcher.jobs, *self._dispatcher.jobs.detached]
        self._changes.reconcile(rows, jobs)
        if self._redis_table.lease_holder.epoch != self._epoch:
            # After a rollback, a row that exists may be an older version of its job.
            self._epoch = self._redis_table.lease_holder.epoch
            for job in jobs:
                self._changes.job_updated(job)
        self._loaded = True
        log.info("jobs loaded from Redis", restored=restored, spilled=len(self._stream))

    def _adopt(self, page: list[Row], rows: set[PendingKey]) -> int:
        """Restore one page of jobs read from Redis, and delete the obsolete ones. Returns the number restored."""
        times, restored = self._times(), 0
        for row in page:
            try:
                job, digest = decode(row.value, times)
            except ValueError as error:
                log.warning("skipping a corrupt job in Redis", key=row.key.hex(), problem=str(error))
                continue
            key = job.pending_key
            rows.add(key)
            self._changes.found(key)
            if key in self._changes or key in self._dispatcher.jobs.pending or key in self._dispatcher.jobs.detached:
                continue
            if self._restore(job, digest, times):
                restored += 1
            else:
                self._changes.delete_row(key)
        self._dispatcher.wake()
        return restored

    def _restore(self, job: Job, digest: bytes, times: ClockReading) -> bool:
        forwarder = self._dispatcher.forwarders.get(job.forwarder)
        if forwarder is not None and digest not in (NO_DIGEST, spec_digest(forwarder.spec)):
            job = job.restarted()
        return self._dispatcher.restore(job, times.monotonic)

    async def _flush_cycle(self) -> None:
        """Wait briefly for work, and if there is any, write the job changes to Redis once.

        This also moves jobs between the in-memory queue and the Redis overflow stream.
        """
        if not await self._wait_for_work():
            return
        self._current_flush, self._next_flush = self._next_flush or asyncio.get_running_loop().create_future(), None
        began = self._clock.monotonic()
        try:
            await self._write()
            await self._stream.exchange()
        finally:
            self._release(self._current_flush)
            self._current_flush = None
        self._stream.usable = True
        self._problem = ""
        self._log_refusal()
        await self._clock.sleep(min(FLUSH_INTERVAL, IDLE_FACTOR * (self._clock.monotonic() - began)))
        if self._next_flush is None:
            await self._clock.sleep(FLUSH_INTERVAL)

    def _log_refusal(self) -> None:
        problem = self.problem
        if problem and not self._was_refused:
            log.warning("cannot store jobs in Redis", problem=problem)
        self._was_refused = bool(problem)

    async def _wait_for_work(self) -> bool:
        """Wait until jobs have to be written to Redis or read back.

        Returns False if there is still no work after `LEASE_CHECK_INTERVAL`. Raises `LeaseLostError` if this process
        has lost a lease on the stored jobs, or if a lease may have expired.
        """
        # A waiter that arrived during the last flush needs another one, even if that flush left nothing to write.
        pending = self._changes or self._stream.has_unsynced or self._next_flush
        found = bool(pending) or not (self._stream.is_empty and self._stream.usable)
        if not found:
            self._work.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(LEASE_CHECK_INTERVAL):
                    found = await self._work.wait()
        self._redis_table.lease_holder.require()
        self._stream.lease_holder.require()
        return found

    async def _write(self) -> None:
        """Write the buffered job changes to Redis. If Redis is full, write only the changes that free its memory."""
        if not self._spill.refusal(OWNER):
            with suppress(SpillFullError):
                await self._write_changes(len(self._changes), only_freeing=False)
                return
        while self._changes.freeing:
            await self._write_changes(self._changes.freeing, only_freeing=True)

    async def _write_changes(self, count: int, *, only_freeing: bool) -> None:
        for _ in range(0, count, BATCH):
            batch = self._changes.take(BATCH, only_freeing=only_freeing)
            try:
                await self._write_batch(batch, force=only_freeing)
            except BaseException:
                self._changes.failed(batch)
                raise
            self._changes.written(batch)

    async def _write_batch(self, batch: Batch, *, force: bool) -> None:
        times = self._times()
        rows = [self._row(job, times) for job in batch.values() if job is not None]
        await self._redis_table.change(rows, [row_key(key) for key, job in batch.items() if job is None], force=force)

    def _row(self, job: Job, times: ClockReading) -> Row:
        forwarder = self._dispatcher.forwarders.get(job.forwarder)
        digest = spec_digest(forwarder.spec) if forwarder else NO_DIGEST
        return Row(row_key(job.pending_key), due(job, times), encode(job, digest, times))

    def _times(self) -> ClockReading:
        return ClockReading(self._clock.monotonic(), self._clock.wall())
