"""Small queue components: consumer capacity, timer, memory target and startup role."""

from math import inf

import pytest

from forebay.store.queueing.accounting import memory_usage
from forebay.store.queueing.delivery.consumers import ConsumerCapacity
from forebay.store.queueing.prequeue import Role, decide
from forebay.store.queueing.spec import QueueSpec
from forebay.store.queueing.timer import MAX_DELAY, Timer
from support.common.fake_clock import FakeClock


class TestCapacity:
    def test_consumer_capacity_is_a_moving_average_of_recent_availability(self):
        clock = FakeClock()
        capacity = ConsumerCapacity(clock)
        assert capacity.fraction() == 0
        capacity.record(True)
        clock.advance(5)
        assert capacity.fraction() == pytest.approx(0.5)
        capacity.record(False)
        clock.advance(5)
        assert capacity.fraction() == pytest.approx(0.25)
        capacity.record(True)
        clock.advance(500)
        assert capacity.fraction() == pytest.approx(1)


class TestTimer:
    async def test_timer_fires_once_at_the_earliest_deadline(self):
        clock, fired = FakeClock(), []
        timer = Timer(clock, lambda: fired.append(clock.monotonic()))
        start = clock.monotonic()
        for seconds in (9, 3, 5):
            timer.set(seconds)
        await clock.run(20)
        assert fired == [start + 3]
        timer.set(1)
        await clock.run(2)
        assert len(fired) == 2

    async def test_timer_delay_is_clamped_between_zero_and_the_maximum(self):
        clock, fired = FakeClock(), []
        timer = Timer(clock, lambda: fired.append(1))
        timer.set(1e9)
        await clock.run(MAX_DELAY + 1)
        assert fired == [1]
        timer.set(-5)
        await clock.run(0)
        assert fired == [1, 1]

    async def test_canceled_timer_does_not_fire(self):
        clock, fired = FakeClock(), []
        timer = Timer(clock, lambda: fired.append(1))
        timer.set(1)
        timer.cancel()
        await clock.run(5)
        assert fired == []


class TestMemoryTarget:
    def test_memory_target_is_unlimited_below_the_threshold(self):
        assert memory_usage.target_duration(499, 500, [5.0]) == inf

    def test_memory_target_shrinks_as_usage_exceeds_the_threshold(self):
        assert memory_usage.target_duration(1000, 500, [4.0, 2.0, inf]) == pytest.approx(1.5)
        assert memory_usage.target_duration(2000, 500, [4.0, 2.0]) == pytest.approx(0.75)

    def test_memory_target_is_zero_for_idle_queues_above_the_threshold(self):
        assert memory_usage.target_duration(600, 500, [inf]) == 0.0
        assert memory_usage.target_duration(600, 500, []) == 0.0


@pytest.mark.parametrize(
    ("durable", "found", "role"),
    [
        (True, True, Role.RECOVERING),
        (True, False, Role.FRESH),
        (False, True, Role.FRESH),
        (False, False, Role.FRESH),
    ],
)
def test_queue_recovers_at_startup_only_if_durable_and_stored(durable, found, role):
    assert decide(QueueSpec("q", "uid", durable=durable), exists=found) is role
