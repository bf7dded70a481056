"""Successive or concurrent incarnations of an announcer that persists its jobs in Redis."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from random import Random
from typing import Any

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.job import Job
from forebay.announcer.forwarding.settings import ForwardingSettings
from forebay.announcer.persistence.job_store import JobStore
from forebay.common.clock import Clock
from forebay.spill import Spill, SpillSettings
from support.announcer.dispatcher_harness import announce, spec
from support.common.fake_clock import FakeClock

WALL = 1_700_000_000.0


class RealSleepClock(FakeClock):
    """A manually advanced clock whose `sleep` waits briefly in real time."""

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(min(seconds, 0.01))


class Incarnation:
    """A dispatcher and its job store, for the lifetime of one process."""

    def __init__(self, spill: Spill, clock: Clock, *, overflow: bool, forwarders: int, **settings: Any) -> None:
        self.spill = spill
        self.clock = clock
        self.settings = ForwardingSettings(**settings)
        self.core = Dispatcher(self.settings, Random(0), clock.monotonic())
        self.specs = [spec(f"f{number}") for number in range(forwarders)]
        self.configure()
        self.store = JobStore(self.core, spill, clock, overflow=overflow)

    @property
    def now(self) -> float:
        return self.clock.monotonic()

    def configure(self) -> None:
        self.core.configure(self.settings, self.specs, self.now)

    def handle_announce(
        self, torrent: str = "torrent", peer: str = "peer", event: Event = Event.NONE, **fields: Any
    ) -> Any:
        initial = fields.pop("initial", False)
        return self.core.handle_announce(announce(torrent, peer, event, **fields), lambda _: not initial, self.now)

    def take(self) -> Job | None:
        assignment = self.core.take(self.now)
        return assignment and assignment.job

    def queued(self) -> list[str]:
        """Return the queued torrents, oldest first."""
        return [name(job) for job in self.core.jobs.queue]

    def scheduled(self) -> list[tuple[str, float]]:
        """Return the scheduled torrents with their remaining delays in seconds."""
        jobs = self.core.jobs.schedule.upcoming(1000)
        return [(name(job), round((job.scheduled or 0) - self.now, 3)) for job in jobs]


def name(job: Job) -> str:
    """Return the torrent name of a job."""
    return job.announce.info_hash.rstrip(b".").decode()


@asynccontextmanager
async def connected(url: str, **settings: Any) -> AsyncIterator[Spill]:
    spill = Spill(SpillSettings(url, reconnect_max=0.2, **settings), "announcer", "uid")
    try:
        yield spill
    finally:
        await spill.close()


@asynccontextmanager
async def run_incarnation(
    url: str, clock: Clock, *, overflow: bool = False, forwarders: int = 1, clean: bool = True, holder: str = "ab",
    lease_ttl: float = 15.0, **settings: Any,
) -> AsyncIterator[Incarnation]:  # fmt: skip
    """Run one incarnation.

    Unless `clean`, it ends as if by kill -9, without a final write or a lease release. Incarnations with the same
    holder follow each other without delay.
    """
    async with connected(url, holder=holder, lease_ttl=lease_ttl) as spill:
        instance = Incarnation(spill, clock, overflow=overflow, forwarders=forwarders, **settings)
        running = asyncio.create_task(instance.store.run())
        try:
            yield instance
        finally:
            running.cancel()
            with suppress(asyncio.CancelledError):
                await running
            if clean:
                await instance.store.close()


def loaded(instance: Incarnation) -> Callable[[], bool]:
    """Return a predicate that is true once persisted jobs are loaded and Redis is usable."""
    return lambda: instance.store.problem == ""
