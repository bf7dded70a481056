"""Stores forwarding jobs that do not fit in the in-memory queue in a Redis stream, until there is room.

A job first goes to a write buffer in memory, from there to the stream, and finally back to the queue.

- A job moves directly from the write buffer to the queue only if the stream has no older job. This keeps the jobs in
  order.
- A stream entry is deleted only after its job has been saved in the Redis job table. A crash can therefore repeat a
  stored job, but not lose it.
- The handling of announces pauses once the write buffer is half full, because a flood of announces creates jobs faster
  than Redis stores them.
- While Redis is full, no jobs are added to the stream. It is still read, because that frees memory.
- A job is skipped if its client is known to have left the swarm in the meantime, because it would announce a peer that
  is gone. A `stopped` announce is still sent.
"""

from collections import OrderedDict, deque
from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

import structlog

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.backpressure import Backpressure
from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.job import Job, PendingKey
from forebay.announcer.persistence.digest import NO_DIGEST, spec_digest
from forebay.announcer.persistence.job_codec import ClockReading, decode, encode
from forebay.common.clock import Clock
from forebay.spill import Entry, Spill, SpillFullError
from forebay.spill.lease import LeaseHolder

OWNER = "overflow"
BATCH = 1000
"""Maximum jobs per read or write."""
MAX_UNWRITTEN = 10_000
"""Maximum jobs buffered for writing. Each takes about 1000 bytes of memory."""
REFILL = 10
"""Jobs are read back from Redis only when at least 1/`REFILL` of the in-memory queue is free.

This avoids many small reads.
"""

log = structlog.stdlib.get_logger(__name__)


class _FetchedJob(NamedTuple):
    job: Job
    entry: bytes
    """Stream entry id."""


class OverflowStream:
    """A FIFO queue in Redis for the forwarding jobs that do not fit in the in-memory queue.

    A job normally passes through a write buffer, a Redis stream and a read buffer, and then enters the in-memory queue.
    No jobs are accepted while Redis is unavailable or full. The dispatcher then drops or refuses those that do not fit.
    """

    def __init__(self, dispatcher: Dispatcher, spill: Spill, clock: Clock, signal: Callable[[], None]) -> None:
        """Create the stream. `signal` is called when there is something to write."""
        self.enabled = False
        """Whether jobs that do not fit in the queue may be added to the Redis stream.

        Jobs that are already in the stream move back to the queue either way.
        """
        self.usable = False
        """Whether this process has the lease on the Redis stream and can use Redis. It stays True while Redis is full.
        """
        self.is_returning = False
        """True while jobs read from Redis are being passed to the dispatcher."""
        self.backpressure = Backpressure()
        self._dispatcher = dispatcher
        self._spill = spill
        self._spool = spill.spool(OWNER)
        self._epoch = 0
        self._clock = clock
        self._signal = signal
        self._index = OverflowIndex(dispatcher.settings.schedule_size)
        self._unwritten: deque[Job] = deque()
        # Cached from the last Redis reply, because every announce reads it.
        self._stored = 0
        self._fetched: deque[_FetchedJob] = deque()
        self._unacknowledged: list[bytes] = []

    @property
    def is_open(self) -> bool:
        """Whether the overflow stream currently accepts jobs."""
        has_space = len(self._unwritten) < MAX_UNWRITTEN
        return self.enabled and self.usable and has_space and self._spill.available and not self.refusal

    @property
    def refusal(self) -> str:
        """The reason that Redis takes no more jobs, or ""."""
        return self._spill.refusal(OWNER)

    @property
    def is_empty(self) -> bool:
        """Whether the write buffer, the Redis stream and the read buffer are all empty."""
        return not (self._unwritten or self._stored or self._fetched)

    @property
    def has_unsynced(self) -> bool:
        """Whether there are changes that the Redis stream does not reflect yet.

        These are new jobs that are not written yet, which a restart would lose. They are also jobs that were moved to
        the in-memory queue but not acknowledged yet, which a restart would repeat.
        """
        return bool(self._unacknowledged or self._unwritten)

    @property
    def lease_holder(self) -> LeaseHolder:
        """The holder of the stream's lease."""
        return self._spool.lease_holder

    def __len__(self) -> int:
        """Return the number of jobs that are stored in the Redis stream and not yet back in the queue.

        Jobs that are still waiting to be written to Redis are not counted.
        """
        return self._stored + len(self._fetched)

    def put(self, job: Job) -> None:
        """Add a job, unless it is a known duplicate."""
        if self._index.add(job):
            self._unwritten.append(job)
            self._signal()
            if self._is_congested:
                self.backpressure.apply()

    @property
    def _is_congested(self) -> bool:
        return 2 * len(self._unwritten) >= MAX_UNWRITTEN

    def stopped(self, info_hash: bytes, peer_id: bytes, now: float) -> None:
        """Record that a client has stopped, so that its stored jobs are not sent."""
        self._index.stop(info_hash, peer_id, now)

    async def load(self) -> None:
        """Acquire the lease on the Redis stream, and count the jobs in the stream.

        Raises `SpillError` if Redis fails, as do the other methods of this class that use Redis.
        """
        await self._spool.load()
        if self._spool.epoch != self._epoch:
            self._epoch = self._spool.epoch
            self._index.forget_jobs()
        # Fetched jobs are read again, because the checkpoint has not passed them.
        self._fetched.clear()
        self._unacknowledged.clear()
        self._count()

    async def exchange(self) -> None:
        """Move jobs from the Redis stream to the in-memory queue as space allows, and write new jobs to Redis.

        This also acknowledges the stream entries of the jobs that an earlier call moved. Those jobs must therefore
        already be saved in the Redis job table.
        """
        self._index.capacity = self._dispatcher.settings.schedule_size
        await self._acknowledge()
        self._count()
        self._requeue()
        if self._wants_more():
            await self._fetch()
            self._requeue()
        if self.is_empty:
            self._index.clear()
        if not self.refusal:
            with suppress(SpillFullError):
                for _ in range(0, len(self._unwritten), BATCH):
                    await self._store()
                    self._release_backpressure()
        self._release_backpressure()

    def _release_backpressure(self) -> None:
        if self.refusal or not self._is_congested:
            self.backpressure.release()

    async def flush(self) -> None:
        """Write the buffered jobs to Redis as far as it has room, and then release the stream's lease.

        The jobs that were already moved to the in-memory queue are acknowledged before the release.
        """
        with suppress(SpillFullError):
            while self._unwritten:
                await self._store()
        await self._acknowledge()
        await self._spool.release()

    async def _acknowledge(self) -> None:
        if self._unacknowledged:
            done, self._unacknowledged = self._unacknowledged, []
            self._spool.ack(done)
            await self._spool.checkpoint()

    def _requeue(self) -> None:
        """Move jobs read from Redis into the in-memory queue.

        Then move jobs that are not written yet, if Redis has no older ones.
        """
        now, woken = self._clock.monotonic(), False
        self.is_returning = True
        while self._fetched and self._requeue_job(self._fetched[0].job, now):
            self._unacknowledged.append(self._fetched.popleft().entry)
            woken = True
        self.is_returning = False
        while not self._fetched and not self._stored and self._unwritten and self._requeue_job(self._unwritten[0], now):
            self._unwritten.popleft()
            woken = True
        if woken:
            self._dispatcher.wake()

    def _requeue_job(self, job: Job, now: float) -> bool:
        if not self._dispatcher.jobs.queue.free_slots:
            return False
        if self._index.remove(job):
            return self._dispatcher.requeue_overflow(job, now)
        self._dispatcher.jobs.counters.cancelled += 1
        return True

    def _wants_more(self) -> bool:
        queue = self._dispatcher.jobs.queue
        return self._stored > 0 and not self._fetched and queue.free_slots * REFILL >= queue.capacity

    async def _fetch(self) -> None:
        """Read the next jobs from the Redis stream into the read buffer, at most as many as fit in the queue."""
        count = min(BATCH, self._dispatcher.jobs.queue.free_slots)
        entries = await self._spool.read_backlog(count)
        self._count()
        times = ClockReading(self._clock.monotonic(), self._clock.wall())
        for entry in entries:
            self._receive(entry, times)

    def _receive(self, entry: Entry, times: ClockReading) -> None:
        try:
            job, _ = decode(entry.data, times)
        except ValueError as error:
            log.warning("dropping a corrupt job in Redis", owner=OWNER, problem=str(error))
            self._dispatcher.jobs.counters.discarded += 1
            self._unacknowledged.append(entry.id)
        else:
            self._fetched.append(_FetchedJob(job, entry.id))

    async def _store(self) -> None:
        """Append one batch of jobs from the write buffer to the Redis stream."""
        batch = list(islice(self._unwritten, BATCH))
        times = ClockReading(self._clock.monotonic(), self._clock.wall())
        await self._spool.append_backlog([self._encode(job, times) for job in batch], self._mark_stored)

    def _encode(self, job: Job, times: ClockReading) -> bytes:
        forwarder = self._dispatcher.forwarders.get(job.forwarder)
        return encode(job, spec_digest(forwarder.spec) if forwarder else NO_DIGEST, times)

    def _mark_stored(self, number: int) -> None:
        """Remove the first `number` jobs from the write buffer, because Redis has stored them."""
        self._count()
        for _ in range(number):
            self._unwritten.popleft()

    def _count(self) -> None:
        self._stored = max(0, self._spool.unread)


class OverflowIndex:
    """An in-memory index of the newest jobs in the Redis overflow stream, and of clients that have stopped.

    It is used to skip duplicate jobs, and the jobs of clients that have left. Its size is limited, so old entries are
    evicted. That loses no jobs: at worst, a job that could have been skipped is stored or sent.
    """

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self._jobs: OrderedDict[PendingKey, Job] = OrderedDict()
        self._stops: OrderedDict[tuple[bytes, bytes], float] = OrderedDict()

    def add(self, job: Job) -> bool:
        """Index a job. Returns False if the same client already has a job with the same event waiting."""
        before = self._jobs.get(job.pending_key)
        if before is not None and before.announce.event is job.announce.event:
            return False
        self._jobs[job.pending_key] = job
        if len(self._jobs) > self.capacity:
            self._jobs.popitem(last=False)
        return True

    def stop(self, info_hash: bytes, peer_id: bytes, now: float) -> None:
        """Record when a client left a torrent, so that its earlier announces in Redis are not forwarded."""
        self._stops[info_hash, peer_id] = now
        if len(self._stops) > self.capacity:
            self._stops.popitem(last=False)

    def remove(self, job: Job) -> bool:
        """Forget a job that has left the Redis overflow stream, and return whether it should still be sent.

        It should not if its client left the torrent after the job was created. A `stopped` announce is still sent.
        """
        self._jobs.pop(job.pending_key, None)
        announce = job.announce
        stopped = self._stops.get((announce.info_hash, announce.peer_id))
        return stopped is None or announce.event is Event.STOPPED or job.created > stopped

    def forget_jobs(self) -> None:
        """Forget which jobs are in the overflow stream, because Redis may have lost them.

        New announces are then not mistaken for duplicates.
        """
        self._jobs.clear()

    def clear(self) -> None:
        """Empty the index."""
        self._jobs.clear()
        self._stops.clear()
