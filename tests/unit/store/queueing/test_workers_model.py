"""Several workers on a queue with an ordering key, through random cuts, deaths, restarts and restores.

The model is a list of jobs for each key. Only the first may start, and only once until it fails or its worker dies.
A job may be skipped only if it has expired or used up its attempts, and must then be a dead letter.
"""

from collections import Counter, defaultdict
from copy import deepcopy
from itertools import count
from math import inf
from random import Random

import pytest

from forebay.store.backing.positions import get_levels
from forebay.store.queueing.delivery.backoff import MAX_SECONDS
from forebay.store.queueing.delivery.reservations import RESERVATION_SECONDS
from support.common.environment import SCALE
from support.store.hub import queue
from support.store.ordered_queues import jobs
from support.store.worker_fleet import BREAKS, Fleet
from support.suite.cases import long_except

pytestmark = pytest.mark.slow

STEPS = 60
TTL_SECONDS = (4, 8, 30)
LIMITS = (0, 1, 2, 3, 5, 1000)
SPECS = [{}, {}, {"redelivery_delay_ms": 2000, "max_redelivery_delay_ms": 9000}, {"single_active_consumer": True}]


class WorkersModel:
    def __init__(self, fleet, random, limit):
        self.fleet = fleet
        self.random = random
        self.limit = limit
        self.has_ttls = random.random() < 0.5
        self.numbers = count()
        self.lines = defaultdict(list)
        self.skipped = set()
        """The jobs that must have become dead letters."""
        self.attempts = Counter()
        """The most attempts that each job may have used."""
        self.expiries = defaultdict(lambda: inf)
        self.names = {}
        """By position."""
        self.backup = None

    def has_expired(self, name, within=0):
        return self.expiries[name] <= self.fleet.clock.monotonic() + within + 0.001

    def skip(self, name):
        assert self.has_expired(name) or 0 < self.limit <= self.attempts[name], f"{name} is skipped in {self.lines}"
        self.lines[name[0]].remove(name)
        self.skipped.add(name)

    def check(self):
        running = [job for worker in self.fleet.workers for job in worker.running]
        names = [job.body.decode() for job in running]
        assert len(names) == len({name[0] for name in names}), f"a key runs twice: {names}"
        for name, job in zip(names, running, strict=True):
            line = self.lines[name[0]]
            assert name in line, f"{name} runs again"
            for earlier in line[: line.index(name)]:
                self.skip(earlier)
            assert not job._job.lost or self.has_expired(name, within=RESERVATION_SECONDS)
            assert job.deliveries < (self.limit or inf)
            if job.deliveries:  # A first delivery counts even if it was lost on its way.
                self.attempts[name] = max(self.attempts[name], 1)

    def some_workers(self):
        return self.random.sample(self.fleet.workers, self.random.randint(1, len(self.fleet.workers)))

    async def publish(self):
        names = [f"{key}{next(self.numbers)}" for key in self.random.choices("aaabbcdefg", k=6)]
        ttl = self.random.choice([None, *TTL_SECONDS]) if self.has_ttls else None
        [level] = get_levels(self.fleet.jobs.live.core.backing)
        self.names.update(enumerate(names, level.next_seq))
        for name in names:
            self.lines[name[0]].append(name)
            self.expiries[name] = self.fleet.clock.monotonic() + (ttl or inf)
        await self.fleet.send(" ".join(names), ttl_ms=ttl and ttl * 1000)

    def finish(self, worker, job, *, has_failed=False):
        self.check()
        name = job.body.decode()
        if has_failed:
            self.attempts[name] = max(self.attempts[name], job.deliveries) + 1
        else:
            self.lines[name[0]].remove(name)
        worker.finish(name, has_failed=has_failed)

    def finish_all(self, condition=lambda name: True):
        for worker in self.fleet.workers:
            for job in worker.running:
                if condition(job.body.decode()):
                    self.finish(worker, job)

    def prepare_for_start(self):
        """Allow for what a Store that starts cannot know."""
        # A TTL applies again until the job has returned to its worker.
        self.finish_all(lambda name: self.expiries[name] < inf)
        self.count_unseen()

    def count_unseen(self):
        """A delivery that is on its way may count as an attempt."""
        live = self.fleet.jobs.live
        seen = {job.position for worker in self.fleet.workers for job in worker.running}
        for stream in live.dispatcher.reservations.streams.values():
            for _, span in stream.consumer.outstanding.each():
                if (position := live.core.backing.position(span)) not in seen:
                    self.attempts[self.names[position]] += 1

    async def work(self):
        """Finish jobs without waiting for a commit, so that a crash can lose their settlements."""
        for worker in self.some_workers():
            if worker.running:
                self.finish(worker, self.random.choice(worker.running), has_failed=self.random.random() < 0.3)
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
        how = self.random.choice(BREAKS)
        if "cut" not in how:
            self.prepare_for_start()
        await self.fleet.interrupt(how)

    async def silence_primary(self):
        """The workers go on, and their results vanish. A successor starts, and they learn of it one by one."""
        await self.wait(0)
        for worker in self.fleet.workers:
            worker.session = None
        self.prepare_for_start()
        disk = self.fleet.snapshot()
        await self.work()
        await self.fleet.lose_power(disk)
        await self.fleet.run(2 * RESERVATION_SECONDS)
        for worker in self.random.sample(self.fleet.workers, len(self.fleet.workers)):
            worker.cut(is_noticed=False)
            worker.connect()
            await self.fleet.run(1)
            self.check()

    async def page_out(self):
        self.fleet.jobs.live.shrink()

    async def wait(self, seconds=RESERVATION_SECONDS):
        """Let time pass once all workers are back, so that every reservation suffices."""
        await self.reconnect(self.fleet.workers)
        await self.fleet.run(seconds)
        self.check()

    async def replace_worker(self):
        await self.wait()  # A result that dies with its worker is rightly repeated.
        dead = self.fleet.workers.pop(0)
        self.attempts.update(job.body.decode() for job in dead.running)
        dead.cut()
        await self.fleet.add(self.random.randint(1, 3))

    async def back_up_or_restore(self):
        if self.backup is None:
            await self.wait()
            running = [job.body.decode() for worker in self.fleet.workers for job in worker.running]
            attempts = self.attempts + Counter(running)
            self.backup = self.fleet.snapshot(), deepcopy(self.lines), set(self.skipped), attempts
            return
        self.finish_all()
        (disk, self.lines, self.skipped, self.attempts), self.backup = self.backup, None
        await self.fleet.restore(disk)

    async def run(self):
        spec = jobs(delivery_limit=self.limit, dead_letter_address="failed", **self.random.choice(SPECS))
        await self.fleet.open(spec, queue("failed"))
        for prefetch in (1, 2, 3):
            await self.fleet.add(prefetch)
        common = [self.publish, self.work, self.work, self.cut, self.reconnect, self.reconnect, self.fleet.run]
        rare = [self.interrupt, self.interrupt, self.page_out, self.wait, self.replace_worker, self.back_up_or_restore]
        rare.append(self.silence_primary)
        for step in self.random.choices(2 * common + rare, k=STEPS):
            await step()
            self.check()
        await self.wait()
        while self.fleet.left:
            await self.wait(0)
            for _ in range(3):
                if not any(worker.running for worker in self.fleet.workers):
                    await self.wait(MAX_SECONDS)
            is_busy = any(worker.running for worker in self.fleet.workers)
            assert is_busy or not self.fleet.left, f"jobs never run: {self.lines}"
            self.finish_all()
        await self.wait()
        for name in [name for line in self.lines.values() for name in line]:
            self.skip(name)
        letters = Counter(body.decode() for body in await self.fleet.contents("failed"))
        assert all(letters[name] == 1 for name in self.skipped), f"{self.skipped} are skipped, and {letters} are kept"
        # A start may precede the result of a job that has expired while it ran.
        assert all(map(self.has_expired, letters.keys() - self.skipped)), "finished jobs are dead letters"
        assert not any(worker.tracker.expects_jobs for worker in self.fleet.workers)


@pytest.mark.parametrize("seed", long_except(range(len(LIMITS)), range(30 * SCALE), "a further seed"))
async def test_each_job_runs_once_and_in_order(seed):
    fleet = Fleet()
    try:
        await WorkersModel(fleet, Random(seed), LIMITS[seed % len(LIMITS)]).run()
    finally:
        await fleet.close()
