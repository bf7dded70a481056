"""A queue with workers whose streams can break."""

import pytest

from forebay.store.backing.incarnation import renew_after_restore
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.ordered_queues import Queues, jobs
from support.store.stepped_worker import SteppedWorker

BREAKS = ["cut", "unnoticed cut", "restart", "crash"]


class Fleet(Queues):
    """A queue and its workers."""

    def __init__(self):
        super().__init__(PowerLossDisk(), FakeClock())
        self.workers = []

    async def begin(self, names, prefetch=10, **spec):
        """Open the queue, publish, and return the first worker."""
        await self.open(jobs(**spec))
        await self.send(names)
        return await self.add(prefetch)

    async def add(self, prefetch=10, **start):
        self.workers.append(SteppedWorker(self, prefetch, **start))
        await self.run()
        return self.workers[-1]

    async def run(self, seconds=0.0):
        """Let time pass, and continue until nothing changes."""
        await self._come_to_rest()
        if seconds:
            await self.pass_time(seconds)
            await self._come_to_rest()

    async def _come_to_rest(self):
        live, before = self.jobs.live, None
        while before != (before := self.status("jobs").counters):
            if live.core.backing.cold:
                await live.core.backing.warm()
                live.dispatcher.serve()
                before = None
            await live.committed()
            live.dispatcher.run_timers()
            for worker in self.workers:
                worker.exchange()

    async def interrupt(self, how, disk=None):
        """Break all streams. A crash returns to `disk`, if there is one."""
        for worker in self.workers:
            if worker.session:
                worker.cut(is_noticed=how in ("cut", "restart"))
        if disk:
            await self.lose_power(disk)
        elif how in ("restart", "crash"):
            await self.restart(clean=how == "restart")

    def snapshot(self):
        with self.disk.lock:
            copy = self.disk.after_power_loss()
            self.disk.crashed = False
        return copy

    async def restore(self, snapshot):
        await self.interrupt("crash", snapshot)
        backing = self.jobs.live.core.backing
        renew_after_restore(backing.mark, backing.marks())
        await self.jobs.live.committed()
        await self.reopen()

    async def reconnect(self, *workers):
        for worker in workers:
            worker.connect()
            await self.run()

    @property
    def left(self):
        return self.status("jobs").messages


@pytest.fixture
async def fleet():
    fleet = Fleet()
    yield fleet
    await fleet.close()
