"""A stored sample keeps the time at which the node took it. Redis and the core are fakes."""

import asyncio
import time

import pytest

from forebay.conduit.durable.formats import SubscriptionState, decode_delivery
from forebay.conduit.durable.subscription_log import SubscriptionLog
from forebay.protocols.conduit.subscribers import Delivery
from forebay.spill import SpillUnavailableError
from support.common.virtual_time import on_virtual_time
from support.conduit.fake_archive import STEP, FakeFullRedisTable, running

SECOND = 1_000_000
SAMPLE = Delivery(b"peer", 1, "/press", [b"reading"])


@pytest.fixture
def clock(monkeypatch):
    """The wall clock in microseconds, which a test sets."""
    now = [1000 * SECOND]
    monkeypatch.setattr(time, "time_ns", lambda: now[0] * 1000)
    return now


async def seconds_of(log):
    deliveries = await log.read(log.state.acknowledged, 100)
    return [round(each.unix_micros / SECOND) for each in deliveries for _ in each.samples]


@on_virtual_time
async def test_time_needs_no_space_unless_the_clock_was_set_back(clock):
    table = FakeFullRedisTable(room=100)
    async with running(table) as archive:
        for second in (1000, 1060, 500):
            clock[0] = second * SECOND
            await archive.publish(1)
        assert await seconds_of(archive.log) == [1000, 1060, 500]
        values = await archive.log.batches.values([key async for key in archive.log.batches.keys(0)])
        assert [decode_delivery(value).unix_micros for value in values] == [0, 0, 500 * SECOND]


@on_virtual_time
async def test_samples_that_wait_in_memory_keep_their_own_times(clock):
    table = FakeFullRedisTable(room=0)
    table.error = SpillUnavailableError
    async with running(table) as archive:
        await archive.publish(1)
        for second in (1060, 1120):
            clock[0] = second * SECOND
            archive.subscription(SAMPLE)
            await asyncio.sleep(STEP)
        clock[0], table.room = 5000 * SECOND, 100
        await archive.stored()
        assert await seconds_of(archive.log) == [1000, 1060, 1120]


async def test_sample_that_is_numbered_again_keeps_its_time(clock):
    table = FakeFullRedisTable(room=100)
    late, other = SubscriptionLog(table, SubscriptionState()), SubscriptionLog(table, SubscriptionState())
    late.add([SAMPLE], clock[0])
    clock[0] = 2000 * SECOND
    other.add([SAMPLE], clock[0])
    await other.write()
    await late.load()
    await late.write()
    assert await seconds_of(late) == [2000, 1000]


@on_virtual_time
async def test_oldest_time_follows_the_acknowledgements(clock):
    async with running(FakeFullRedisTable(room=100)) as archive:
        log = archive.log
        for second in (1000, 1060):
            clock[0] = second * SECOND
            await archive.publish(1)
        for delivery in await log.read(0, 100):
            assert await log.oldest_time() == delivery.unix_micros
            await archive.subscription.acknowledge(delivery.position)
        assert await log.oldest_time() is None
