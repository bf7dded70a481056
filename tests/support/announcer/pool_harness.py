"""The worker pool with a fake upstream and a fake clock."""

import asyncio
from contextlib import asynccontextmanager
from dataclasses import replace
from random import Random

import pytest

from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.settings import ForwardingSettings
from forebay.announcer.forwarding.status import forwarder_statuses
from forebay.announcer.forwarding.worker_pool import WorkerPool
from support.announcer.dispatcher_harness import RESPONSE, announce, spec
from support.common.fake_clock import FakeClock, settle


class FakeUpstream:
    """Holds requests until the test answers them."""

    def __init__(self):
        self.waiting = []
        self.requests = []
        self.max_concurrent = 0
        self.immediate_outcome = None

    async def announce(self, spec, announce):
        self.requests.append((spec.name, announce))
        if self.immediate_outcome is not None:
            return self.immediate_outcome
        answer = asyncio.get_running_loop().create_future()
        self.waiting.append(answer)
        self.max_concurrent = max(self.max_concurrent, len(self.waiting))
        try:
            return await answer
        finally:
            self.waiting.remove(answer)

    async def answer(self, outcome=RESPONSE, number=1):
        for answer in self.waiting[:number]:
            if isinstance(outcome, Exception):
                answer.set_exception(outcome)
            else:
                answer.set_result(outcome)
        await settle()


class PoolHarness:
    def __init__(self, specs, **settings):
        self.clock = FakeClock()
        self.upstream = FakeUpstream()
        self.outcomes = []
        settings = ForwardingSettings(**settings)
        self.dispatcher = Dispatcher(settings, Random(0), self.clock.monotonic())
        self.dispatcher.configure(settings, specs, self.clock.monotonic())
        self.pool = WorkerPool(
            self.dispatcher, self.upstream.announce, lambda *result: self.outcomes.append(result), self.clock
        )

    async def handle_announce(self, torrent="torrent", **fields):
        refusal = self.dispatcher.handle_announce(announce(torrent, **fields), lambda _: True, self.clock.monotonic())
        await settle()
        return refusal

    def set_workers(self, workers):
        settings = replace(self.dispatcher.settings, workers=workers)
        self.dispatcher.configure(settings, [spec()], self.clock.monotonic())

    @property
    def state(self):
        return forwarder_statuses(self.dispatcher, self.clock.monotonic())[0]


@asynccontextmanager
async def running_pool(*specs, **settings):
    harness = PoolHarness(specs or (spec(),), **settings)
    before = asyncio.all_tasks()
    task = asyncio.create_task(harness.pool.run())
    await settle()
    try:
        yield harness
    finally:
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert asyncio.all_tasks() == before
        assert harness.pool.workers == 0
        assert harness.upstream.waiting == []
