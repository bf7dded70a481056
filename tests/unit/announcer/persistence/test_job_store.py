"""A job is in the table or in the overflow stream at every instant, so no kill or Redis error loses it."""

import asyncio
from contextlib import asynccontextmanager, suppress
from itertools import count
from types import SimpleNamespace

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.load_control import Refusal
from forebay.announcer.persistence.job_codec import ClockReading, decode
from forebay.announcer.persistence.job_store import FLUSH_INTERVAL, RETRY_DELAY
from forebay.spill import LeaseLostError, SpillUnavailableError
from support.announcer.dispatcher_harness import RESPONSE
from support.announcer.persisted_jobs import Incarnation, name
from support.common.fake_clock import FakeClock
from support.spill.memory_spool import MemoryRedis, MemorySpill

TORRENTS = [f"t{number}" for number in range(6)]
SETTINGS = {"queue_size": 2, "rate_limit_burst": 1000, "throttle_threshold": 100}


class FakeRedisTable:
    """Rows in a `MemoryRedis`, whose faults apply."""

    missing = 0

    def __init__(self, redis):
        self.redis = redis
        self.stored = {}
        self.is_held = False
        self.before_change = lambda: None
        self.lease_holder = SimpleNamespace(epoch=0, require=self._require)

    def _require(self):
        if not self.is_held:
            raise LeaseLostError("the table has another holder")

    async def load(self):
        self.redis.reach()
        self.is_held = True

    async def rows(self):
        yield sorted(self.stored.values(), key=lambda row: row.at)

    async def change(self, put, struck, *, force):
        await asyncio.sleep(0)
        self.before_change()
        self.redis.reach()
        self._require()
        self.stored.update({row.key: row for row in put})
        for key in struck:
            self.stored.pop(key, None)

    async def release(self):
        self.is_held = False


class Harness:
    """Runs announcers, one after another, on a fake Redis."""

    def __init__(self):
        self.clock = FakeClock()
        self.redis = MemoryRedis(self.clock)
        self.redis_table = FakeRedisTable(self.redis)
        self.finished = []

    @asynccontextmanager
    async def running(self):
        """Yield an announcer, and then kill it."""
        spill = MemorySpill(self.redis)
        spill.redis_table = lambda _: self.redis_table
        spill.spool("overflow").lease_holder = SimpleNamespace(require=lambda: None)
        self.instance = Incarnation(spill, self.clock, overflow=True, forwarders=1, **SETTINGS)
        self.task = asyncio.create_task(self.instance.store.run())
        try:
            await self.clock.run(0.1)
            yield self.instance
        finally:
            self.task.cancel()
            with suppress(asyncio.CancelledError):
                await self.task

    def announce(self):
        for torrent in TORRENTS:
            assert self.instance.handle_announce(torrent, initial=True) is None

    def finish_queued(self):
        for job in iter(self.instance.take, None):
            self.instance.core.finish_job(job, RESPONSE, self.instance.now)
            self.finished.append(name(job))

    async def drain(self):
        for _ in TORRENTS:
            self.finish_queued()
            await self.clock.run(0.1)

    def stored(self):
        """Return the torrents that a kill would leave."""
        entries = [entry.data for _, each in self.redis.owners["overflow"].seen() for entry in each]
        values = [*entries, *(row.value for row in self.redis_table.stored.values())]
        return {name(decode(value, ClockReading(self.clock.monotonic(), self.clock.wall()))[0]) for value in values}


@pytest.fixture
def harness():
    return Harness()


@pytest.mark.quick("killed-0-3")
@pytest.mark.parametrize("flushes", range(4))
@pytest.mark.parametrize("errors", [0, 1])
@pytest.mark.parametrize("end", ["stopped", "killed"])
async def test_unfinished_jobs_are_stored_at_every_write_and_run_after_a_restart(harness, end, errors, flushes):
    missing, attempts = set(), count(1)

    def check_and_fail():
        missing.update(set(TORRENTS) - harness.stored() - set(harness.finished))
        if next(attempts) % (errors + 1):
            raise SpillUnavailableError("each write fails once")

    async with harness.running() as first:
        harness.announce()
        await harness.clock.run(0.1)
        harness.redis_table.before_change = check_and_fail
        for _ in range(flushes):
            harness.finish_queued()
            await harness.clock.run(2 * RETRY_DELAY if errors else FLUSH_INTERVAL)
    if end == "stopped":
        await first.store.close()
    harness.redis_table.before_change = lambda: None
    async with harness.running():
        await harness.drain()
    assert (missing, set(harness.finished), harness.stored()) == (set(), set(TORRENTS), set())


async def test_sync_returns_only_once_the_jobs_are_stored(harness):
    async def announce_and_sync():
        harness.announce()
        await harness.instance.store.sync()
        return harness.stored()

    async with harness.running():
        stored, _ = await asyncio.gather(announce_and_sync(), harness.clock.run(0.1))
    assert stored == set(TORRENTS)


async def test_shutdown_stores_the_jobs_that_were_not_flushed(harness):
    async with harness.running() as instance:
        harness.announce()
    await instance.store.close()
    assert harness.stored() == set(TORRENTS)


@pytest.mark.parametrize(("fault", "value", "normal"), [("unavailable", True, False), ("room", 1, None)])
async def test_failing_redis_refuses_new_overflow_and_gets_the_accepted_jobs_later(harness, fault, value, normal):
    async with harness.running() as instance:
        harness.announce()
        harness.redis_table.before_change = lambda: setattr(harness.redis, fault, value)
        await harness.clock.run(0.1)
        assert isinstance(instance.handle_announce("refused", initial=True), Refusal)

        harness.redis_table.before_change = lambda: None
        setattr(harness.redis, fault, normal)
        await harness.clock.run(1)
        assert harness.stored() == set(TORRENTS)


async def test_rows_that_redis_has_lost_are_written_again(harness):
    async with harness.running():
        harness.announce()
        await harness.clock.run(0.1)
        harness.redis_table.stored, harness.redis_table.is_held = {}, False
        await harness.clock.run(1)
        assert harness.stored() == set(TORRENTS)


async def test_rows_of_restored_jobs_are_not_deleted(harness):
    async with harness.running():
        harness.announce()
        await harness.clock.run(0.1)
    stored = []
    harness.redis_table.before_change = lambda: stored.append(harness.stored())
    async with harness.running():
        stored.append(harness.stored())
    assert all(each == set(TORRENTS) for each in stored)


async def test_reload_neither_deletes_nor_discards_the_jobs_that_are_in_memory(harness):
    async with harness.running() as instance:
        harness.announce()
        await harness.clock.run(0.1)
        harness.redis_table.is_held = False
        await harness.clock.run(1)
        assert harness.redis_table.is_held
        assert (harness.stored(), instance.core.jobs.counters.discarded) == (set(TORRENTS), 0)


async def test_reload_keeps_the_jobs_of_an_absent_forwarder_at_their_limit(harness):
    async with harness.running() as instance:
        for torrent in TORRENTS[:2]:
            instance.handle_announce(torrent)
        instance.specs = []
        instance.configure()
        instance.core.jobs.schedule.capacity = 0  # Only as many jobs are retained as the queue holds.
        await harness.clock.run(0.1)
        harness.redis_table.is_held = False
        instance.handle_announce(TORRENTS[0], event=Event.COMPLETED)  # This change reveals the lost lease.
        await harness.clock.run(1)
        assert harness.redis_table.is_held
        assert (harness.stored(), instance.core.jobs.counters.discarded) == (set(TORRENTS[:2]), 0)
