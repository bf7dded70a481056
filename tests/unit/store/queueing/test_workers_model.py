"""Several workers on a queue with an ordering key, through random cuts, deaths, restarts and restores.

The model is a list of jobs for each key. Only the first may start, and only once until it fails or its worker dies.
"""

from collections import defaultdict
from copy import deepcopy
from itertools import count
from random import Random

import pytest

from forebay.store.queueing.delivery.backoff import MAX_SECONDS
from forebay.store.queueing.delivery.reservations import RESERVATION_SECONDS
from support.common.environment import SCALE
from support.suite.cases import long_except
from unit.store.queueing.test_ordering_keys import jobs
from unit.store.queueing.test_reservations import BREAKS, Fleet

STEPS = 60
SPECS = [
    {},
    {"delivery_limit": 1000},
    {"redelivery_delay_ms": 2000, "max_redelivery_delay_ms": 9000},
    {"single_active_consumer": True},
]


class WorkersModel:
    def __init__(self, fleet, random):
        self.fleet = fleet
        self.random = random
        self.numbers = count()
        self.lines = defaultdict(list)
        self.backup = None

    def check(self):
        running = [job for worker in self.fleet.workers for job in worker.running]
        names = [job.body.decode() for job in running]
        assert len(names) == len(set(names)), f"a job runs twice: {names}"
        assert all(self.lines[name[0]][:1] == [name] for name in names), f"{names} are not next in {self.lines}"
        assert not any(job.lost for job in running)

    def some_workers(self):
        return self.random.sample(self.fleet.workers, self.random.randint(1, len(self.fleet.workers)))

    async def publish(self):
        names = [f"{key}{next(self.numbers)}" for key in self.random.choices("aaabbcdefg", k=6)]
        await self.fleet.send(" ".join(names))
        for name in names:
            self.lines[name[0]].append(name)

    def finish(self, worker, job, *, has_failed=False):
        self.check()
        name = job.body.decode()
        if not has_failed:
            self.lines[name[0]].remove(name)
        worker.finish(name, has_failed=has_failed)

    def finish_all(self):
        for worker in self.fleet.workers:
            for job in worker.running:
                self.finish(worker, job)

    async def work(self):
        """Finish jobs without waiting for a commit, so that a crash can lose their settlements."""
        for worker in self.some_workers():
            if worker.running:
                self.finish(worker, self.random.choice(worker.running), has_failed=self.random.random() < 0.15)
            self.fleet.jobs.live.dispatcher.serve()
            worker.exchange()

    async def cut(self):
        if (worker := self.random.choice(self.fleet.workers)).session:
            worker.cut(is_noticed=self.random.random() < 0.7)

    async def reconnect(self, workers=None):
        for worker in workers or self.some_workers():
            if not worker.session:
                worker.connect()

    async def interrupt(self):
        await self.fleet.interrupt(self.random.choice(BREAKS))

    async def page_out(self):
        self.fleet.jobs.live.shrink()

    async def wait(self, seconds=RESERVATION_SECONDS):
        """Let time pass once all workers are back, so that every reservation suffices."""
        await self.reconnect(self.fleet.workers)
        await self.fleet.run(seconds)

    async def replace_worker(self):
        await self.wait()  # A result that dies with its worker is rightly repeated.
        self.fleet.workers.pop(0).cut()
        await self.fleet.add(self.random.randint(1, 3))

    async def back_up_or_restore(self):
        if self.backup is None:
            await self.wait()
            self.backup = self.fleet.snapshot(), deepcopy(self.lines)
            return
        self.finish_all()
        (disk, self.lines), self.backup = self.backup, None
        await self.fleet.restore(disk)

    async def run(self):
        await self.fleet.open(jobs(**self.random.choice(SPECS)))
        for prefetch in (1, 2, 3):
            await self.fleet.add(prefetch)
        common = [self.publish, self.work, self.work, self.cut, self.reconnect, self.reconnect, self.fleet.run]
        rare = [self.interrupt, self.interrupt, self.page_out, self.wait, self.replace_worker, self.back_up_or_restore]
        for step in self.random.choices(2 * common + rare, k=STEPS):
            await step()
            self.check()
        await self.wait()
        while any(self.lines.values()):
            await self.wait(0)
            for _ in range(3):
                if not any(worker.running for worker in self.fleet.workers):
                    await self.wait(MAX_SECONDS)
            assert any(worker.running for worker in self.fleet.workers), f"jobs never run: {self.lines}"
            self.finish_all()
        await self.wait()
        assert not self.fleet.left
        assert not any(worker.tracker.expects_jobs for worker in self.fleet.workers)


@pytest.mark.slow_except("1")
@pytest.mark.parametrize("seed", long_except([0, 1], range(30 * SCALE), "a further seed"))
async def test_each_job_runs_once_and_in_order(seed):
    fleet = Fleet()
    try:
        await WorkersModel(fleet, Random(seed)).run()
    finally:
        await fleet.close()
