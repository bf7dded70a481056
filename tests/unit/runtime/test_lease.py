import asyncio
from random import Random

import pytest

from forebay.common.backoff import BackoffSettings
from forebay.common.errors import LeaseError
from forebay.runtime import Lease, LeaseSettings
from support.common.fake_clock import FakeClock, settle

SETTINGS = LeaseSettings(seconds=15, retry=BackoffSettings(1, 5, 0))


class FakeLeaseRecord:
    """A lease record in memory that can fail or hang."""

    name = "test"

    def __init__(self):
        self.owner, self.epoch, self.renewals = "", 0, 0
        self.failing = False
        self.hang = None

    async def answer(self):
        if self.hang is not None:
            await self.hang.wait()
        if self.failing:
            raise LeaseError("API away")

    async def take(self, holder, seconds, takeover_delay=0.0):
        await self.answer()
        self.takeover_delay = takeover_delay
        if self.owner not in ("", holder):
            return None
        self.owner, self.epoch = holder, self.epoch + 1
        return self.epoch

    async def renew(self, holder, seconds):
        await self.answer()
        self.renewals += 1
        return self.owner == holder

    async def release(self, holder):
        await self.answer()
        if self.owner == holder:
            self.owner = ""

    async def holder(self):
        return self.owner


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def record():
    return FakeLeaseRecord()


def lease(record, clock, holder="a"):
    return Lease(record, holder, clock, Random(1), SETTINGS)


async def test_free_lease_is_acquired_and_renewed_until_released(record, clock):
    mine = lease(record, clock)
    assert await mine.acquire() == 1
    await clock.run(600)
    assert mine.held
    assert not mine.lost.is_set()
    assert record.renewals > 300
    await mine.release()
    assert record.owner == ""
    assert not mine.held


async def test_second_candidate_waits_until_the_lease_is_released(record, clock):
    first, second = lease(record, clock, "a"), lease(record, clock, "b")
    await first.acquire()
    waiting = asyncio.create_task(second.acquire())
    await clock.run(60)
    assert not waiting.done()
    await first.release()
    await clock.run(5)
    assert waiting.result() == 2
    await second.release()


async def test_the_holder_stops_before_the_lease_ends_when_it_cannot_renew(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    record.failing = True
    await clock.run(9)
    assert mine.held
    await clock.run(1.1)
    assert not mine.held
    assert mine.lost.is_set()


async def test_lease_survives_a_brief_renewal_outage(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    record.failing = True
    await clock.run(8)
    record.failing = False
    await clock.run(60)
    assert mine.held
    await mine.release()


async def test_lease_is_lost_as_soon_as_another_holder_is_seen(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    record.owner = "b"
    await clock.run(2)
    assert mine.lost.is_set()
    assert not mine.held
    await mine.release()
    assert record.owner == "b"


async def test_lease_deadline_is_measured_from_when_the_request_was_sent(record, clock):
    mine = lease(record, clock)
    record.hang = asyncio.Event()
    acquiring = asyncio.create_task(mine.acquire())
    await clock.run(9)
    record.hang.set()
    await acquiring
    assert mine.held
    clock.advance(1.1)
    assert not mine.held


async def test_lease_is_not_considered_held_after_an_event_loop_stall(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    clock.advance(20)
    assert not mine.held
    await settle()
    await mine.release()


async def test_lease_is_unaffected_by_a_wall_clock_jump(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    clock.set_wall(0)
    assert mine.held
    await mine.release()


async def test_acquire_retries_while_the_lease_backend_is_unavailable(record, clock):
    mine = lease(record, clock)
    record.failing = True
    acquiring = asyncio.create_task(mine.acquire())
    await clock.run(30)
    assert not acquiring.done()
    record.failing = False
    await clock.run(5)
    assert acquiring.done()
    await mine.release()


async def test_a_lost_lease_can_be_acquired_again_under_a_higher_epoch(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    record.owner = "b"
    await clock.run(2)
    record.owner, record.epoch = "", 7
    assert await mine.acquire() == 8
    assert not mine.lost.is_set()
    assert mine.held
    await mine.release()


async def test_releasing_a_lease_that_is_not_held_does_nothing(record, clock):
    await lease(record, clock).release()
    assert record.owner == ""


async def test_unexpected_renewal_error_loses_the_lease_immediately(record, clock):
    async def broken(holder, seconds):
        raise KeyError("spec")

    mine = lease(record, clock)
    await mine.acquire()
    record.renew = broken
    await clock.run(2)
    assert mine.lost.is_set()
    assert not mine.held
    await mine.release()


async def test_failed_release_leaves_the_lease_to_expire(record, clock):
    mine = lease(record, clock)
    await mine.acquire()
    record.failing = True
    await mine.release()
    assert not mine.held
    assert record.owner == "a"


async def test_takeover_delay_is_passed_to_the_lease_backend(record, clock):
    mine = lease(record, clock)
    mine.takeover_delay = 3.0
    await mine.acquire()
    assert record.takeover_delay == 3.0
    await mine.release()
