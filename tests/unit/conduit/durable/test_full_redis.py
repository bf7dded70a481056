"""Durable subscriptions while Redis is full or fails over. Redis and the core are fakes."""

import asyncio
import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay.conduit.degradations import filling_subscriptions
from forebay.conduit.durable import subscription as subscription_module
from forebay.conduit.durable import subscription_log
from forebay.conduit.durable.formats import Overflow
from forebay.spill import SpillFullError
from forebay.spill.errors import SpillDiskError
from forebay.spill.pump import RETRY_DELAY
from support.common.virtual_time import on_virtual_time
from support.conduit.fake_archive import SIZE, STEP, FakeFullRedisTable, running

BUFFERED = 4
"""The samples that fit in memory."""


@pytest.fixture(autouse=True, params=["samples", "bytes"])
def _small_buffer(request, monkeypatch):
    limit = {"samples": BUFFERED, "bytes": BUFFERED * SIZE}[request.param]
    monkeypatch.setattr(subscription_module, f"BUFFER_{request.param.upper()}", limit)


def numbers(first, end):
    return list(range(first, end))


@on_virtual_time
async def test_nothing_is_dropped_while_redis_and_memory_have_room_for_it():
    async with running(FakeFullRedisTable(room=5)) as archive:
        await archive.publish(5 + BUFFERED)
        assert await archive.stored() == numbers(0, 5)
        assert not archive.withheld
        archive.table.room = 100
        assert (await archive.stored(), archive.dropped) == (numbers(0, 5 + BUFFERED), 0)


@on_virtual_time
async def test_redis_is_filled_with_single_batches_before_any_is_dropped():
    async with running(FakeFullRedisTable(room=3)) as archive:
        for _ in range(BUFFERED):
            archive.offer()
        assert (await archive.stored(), archive.dropped) == (numbers(0, 3), 0)


@on_virtual_time
async def test_overflow_replaces_the_oldest_samples_without_delaying_the_publisher():
    async with running(FakeFullRedisTable(room=5)) as archive:
        began = time.monotonic()
        await archive.publish(30)
        assert time.monotonic() - began < RETRY_DELAY
        assert await archive.stored() == numbers(21, 26)
        archive.table.room = 100
        assert await archive.stored() == numbers(21, 30)
        assert archive.dropped == archive.reported == 21


@on_virtual_time
async def test_room_that_a_replacement_leaves_over_is_used_by_the_next():
    async with running(FakeFullRedisTable(room=6)) as archive:
        for _ in range(6):
            archive.offer(18 * SIZE // 10)
            await asyncio.sleep(STEP)
        for _ in range(BUFFERED + 6):
            await archive.publish(1)
            stored = await archive.stored()
        assert (stored, archive.dropped) == (numbers(4, 12), 4)


@on_virtual_time
async def test_burst_waits_for_the_replacement_instead_of_losing_its_newest_samples():
    async with running(FakeFullRedisTable(room=5)) as archive:
        await archive.publish(6)
        assert not all(archive.offer() for _ in range(20))
        assert archive.dropped == 0
        await archive.publish(1)


@on_virtual_time
async def test_sample_that_is_larger_than_the_buffer_does_not_stall_the_publisher():
    async with running(FakeFullRedisTable(room=0)) as archive:
        began = time.monotonic()
        archive.offer(2 * BUFFERED * SIZE)
        await archive.publish(BUFFERED)
        assert time.monotonic() - began < RETRY_DELAY


@on_virtual_time
async def test_small_overflow_waits_for_the_next_attempt():
    async with running(FakeFullRedisTable(room=5)) as archive:
        await archive.publish(20)
        await archive.stored()
        attempts = archive.table.attempts
        await archive.publish(1)
        assert archive.table.attempts == attempts
        assert await archive.stored() == numbers(12, 17)
        assert archive.table.attempts - attempts <= 4


@on_virtual_time
async def test_subscription_without_any_room_in_redis_keeps_the_newest_samples_in_memory():
    async with running(FakeFullRedisTable(room=0)) as archive:
        await archive.publish(20)
        assert await archive.stored() == []
        archive.table.room = 100
        assert await archive.stored() == numbers(20 - BUFFERED, 20)
        assert archive.dropped == archive.reported == 20 - BUFFERED


@on_virtual_time
async def test_acknowledged_samples_make_room_that_a_neighbor_cannot_take():
    async with running(FakeFullRedisTable(room=5)) as archive:
        await archive.publish(6)
        archive.table.room = 0
        archive.offer()
        await archive.subscription.acknowledge(archive.log.end)
        assert (await archive.stored(), archive.dropped) == ([5, 6], 0)


@pytest.mark.parametrize("overflow", list(Overflow))
@on_virtual_time
async def test_acknowledgement_in_a_full_redis_is_applied_at_once(overflow):
    async with running(FakeFullRedisTable(room=5), overflow) as archive:
        await archive.publish(6)
        archive.table.fault = "conflict"
        await archive.subscription.acknowledge(archive.log.end)
        assert archive.table.batches == 0
        assert await archive.stored() == [5]


@pytest.mark.parametrize(
    ("fault", "dropped"), [("lost request", 0), ("lost reply", 1), ("refused", 0), ("conflict", 0)]
)
@on_virtual_time
async def test_disturbed_replacement_drops_only_what_it_has_replaced(fault, dropped):
    async with running(FakeFullRedisTable(room=5)) as archive:
        archive.table.fault = fault
        await archive.publish(5 + BUFFERED + 1)
        assert (await archive.stored(), archive.dropped) == (numbers(dropped, archive.published), dropped)
        archive.spill.losses.record.assert_not_called()


@on_virtual_time
async def test_stopping_subscription_stores_the_newest_samples_in_place_of_the_oldest():
    table = FakeFullRedisTable(room=5)
    async with running(table) as archive:
        await archive.publish(7)
        archive.offer()
        await archive.stop()
    async with running(table, None) as restarted:
        assert (await restarted.stored(), restarted.dropped) == (numbers(3, 8), 3)


@on_virtual_time
async def test_samples_that_a_stop_drops_are_still_counted_after_a_restart():
    table = FakeFullRedisTable(room=0)
    async with running(table) as archive:
        await archive.publish(2)
        await archive.stop()
    async with running(table, None) as restarted:
        assert restarted.dropped == 2


@pytest.mark.parametrize("is_full", [False, True])
@on_virtual_time
async def test_restart_repeats_no_position_although_the_clock_was_set_back(monkeypatch, is_full):
    wall = Mock(wraps=time, time_ns=lambda: hours * 3600 * 10**9)
    monkeypatch.setattr(subscription_log, "time", wall)
    table, hours = FakeFullRedisTable(room=2 if is_full else 100), 1
    async with running(table) as archive:
        await archive.publish(3)
        hours = 2
        archive.offer()
        await archive.subscription.acknowledge(archive.log.end)
        given = archive.log.end
    # Redis loses the last sample.
    del table.rows[max(table.rows.values(), key=lambda row: row.at).key]
    table.room, hours = 100, 0
    async with running(table, None) as restarted:
        await restarted.publish(1)
        assert restarted.log.end > given


@on_virtual_time
async def test_own_limit_still_applies_while_redis_is_full():
    table = FakeFullRedisTable(room=5)
    async with running(table, max_samples=10) as archive:
        await archive.publish(6)
        archive.log.state.max_samples = 2
        assert await archive.stored() == [4, 5]
        assert archive.dropped == archive.reported == 4
    async with running(table, None) as restarted:
        assert restarted.dropped == 4


@on_virtual_time
async def test_blocking_subscription_withholds_acknowledgements_until_redis_has_room():
    async with running(FakeFullRedisTable(room=2), Overflow.BLOCK) as archive:
        await archive.publish(3)
        waiting = asyncio.create_task(archive.subscription.stored())
        assert await archive.stored() == [0, 1]
        assert (archive.offer(), archive.withheld, waiting.done()) == (0, True, False)
        assert archive.table.attempts < 10
        archive.table.room = 100
        await waiting
        assert (await archive.stored(), archive.withheld, archive.dropped) == ([0, 1, 2], False, 0)


@on_virtual_time
async def test_publisher_stops_waiting_for_a_subscription_that_is_deleted():
    async with running(FakeFullRedisTable(room=0), Overflow.BLOCK) as archive:
        await archive.publish(1)
        waiting = asyncio.create_task(archive.subscription.stored())
        await archive.subscription.delete(archive.running.cancel)
        await waiting
        assert not archive.withheld


@on_virtual_time
async def test_blocking_subscription_drops_nothing_at_a_stop():
    async with running(FakeFullRedisTable(room=2), Overflow.BLOCK) as archive:
        await archive.publish(3)
        with pytest.raises(SpillFullError):
            await archive.stop()
        assert (await archive.stored(), archive.withheld) == ([0, 1], True)


@on_virtual_time
async def test_full_disk_replaces_no_stored_sample():
    async with running(FakeFullRedisTable(room=2)) as archive:
        archive.table.error = SpillDiskError
        await archive.publish(10)
        with pytest.raises(SpillDiskError):
            await archive.stop()
        assert (await archive.stored(), archive.dropped) == ([0, 1], 10 - 2 - BUFFERED)


@on_virtual_time
async def test_outage_of_a_full_redis_does_not_delay_the_publisher():
    async with running(FakeFullRedisTable(room=2)) as archive:
        await archive.publish(3)
        archive.spill.available = False
        assert all(archive.offer() for _ in range(20))


@pytest.mark.parametrize("is_full", [False, True])
@on_virtual_time
async def test_publishers_wait_for_a_planned_failover_although_the_subscription_may_drop(is_full):
    async with running(FakeFullRedisTable(room=0 if is_full else 100)) as archive:
        archive.spill.failing_over = True
        archive.table.is_failing = not is_full
        await archive.publish(1)
        waiting = asyncio.create_task(archive.subscription.stored())
        await asyncio.sleep(3 * RETRY_DELAY)
        assert (archive.offer(), archive.withheld, waiting.done()) == (0, True, False)
        archive.spill.failing_over = archive.table.is_failing = False
        archive.table.room = 100
        await waiting
        assert (await archive.stored(), archive.withheld, archive.dropped) == ([0], False, 0)


@pytest.mark.quick("samples-block-max_bytes", "samples-drop-oldest-max_samples")
@pytest.mark.parametrize("limit", [{"max_samples": 20}, {"max_bytes": 20 * SIZE}], ids=min)
@pytest.mark.parametrize("overflow", list(Overflow))
@on_virtual_time
async def test_blocking_subscription_warns_from_three_quarters_until_it_is_full(limit, overflow):
    async with running(FakeFullRedisTable(room=100), overflow, **limit) as archive:
        node = SimpleNamespace(durable=[("archive", archive.subscription)])
        warnings = {}
        while archive.published < 20:
            await archive.publish(1)
            for warning in filling_subscriptions(node):
                warnings[archive.published] = warning.message
    assert list(warnings) == (numbers(15, 20) if overflow is Overflow.BLOCK else [])
    assert all(f"archive has used {5 * count}% of {min(limit)}" in text for count, text in warnings.items())
