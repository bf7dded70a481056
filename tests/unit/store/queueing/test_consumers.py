"""Consumer scheduling and capacity."""

import pytest

from forebay.common.errors import FailedPreconditionError
from forebay.store.queueing.delivery.consumers import MAX_BATCH_MESSAGES, MAX_OUTSTANDING, Consumer, ConsumerSet
from unit.store.queueing.runs import run_of


def joined(consumers, *names, **options):
    added = [Consumer(name, credit=1000, **options) for name in names]
    for consumer in added:
        consumers.add(consumer)
        consumers.want(consumer)
    return added


def assign(consumers, consumer, first, count):
    consumer.assign(run_of(first, count))
    consumers.served(consumer)


def sent(consumers, consumer):
    consumer.batch = []
    consumers.want(consumer)


def test_consumers_of_equal_priority_are_served_round_robin():
    consumers = ConsumerSet()
    a, b, c = joined(consumers, "a", "b", "c")
    order = []
    for first in range(0, 60, 10):
        consumer = consumers.next()
        order.append(consumer.name)
        assign(consumers, consumer, first, 10)
        sent(consumers, consumer)
    assert order == ["a", "b", "c"] * 2
    assert {a.outstanding.count, b.outstanding.count, c.outstanding.count} == {20}


def test_consumer_with_an_unsent_batch_is_skipped():
    consumers = ConsumerSet()
    slow, fast = joined(consumers, "slow", "fast")
    assign(consumers, slow, 0, 10)
    for first in range(10, 100, 10):
        assert consumers.next() is fast
        assign(consumers, fast, first, 10)
        assert consumers.next() is None
        sent(consumers, fast)


def test_highest_priority_consumer_is_served_while_it_has_capacity():
    consumers = ConsumerSet()
    (low,) = joined(consumers, "low")
    high = Consumer("high", credit=20, priority=3)
    consumers.add(high)
    consumers.want(high)
    assign(consumers, consumers.next(), 0, 15)
    assert high.outstanding.count == 15
    sent(consumers, high)
    assert consumers.next() is high
    assign(consumers, high, 15, 5)
    sent(consumers, high)
    assert consumers.next() is low


def test_consumer_capacity_is_the_minimum_of_credit_prefetch_and_batch_size():
    consumers = ConsumerSet()
    for consumer, capacity in (
        (Consumer("credit", credit=3, prefetch=9), 3),
        (Consumer("prefetch", credit=9, prefetch=4), 4),
        (Consumer("turn", credit=100_000), MAX_BATCH_MESSAGES),
        (Consumer("none"), 0),
    ):
        consumers.add(consumer)
        assert consumer.capacity == capacity
    greedy = Consumer("greedy", credit=1 << 40)
    consumers.add(greedy)
    greedy.outstanding.add(run_of(0, MAX_OUTSTANDING - 1))
    assert greedy.capacity == 1


def test_demand_is_the_total_capacity_of_waiting_consumers():
    consumers = ConsumerSet()
    joined(consumers, "a", "b", prefetch=7)
    consumers.add(Consumer("idle", credit=50))
    assert consumers.demand(100, now=0) == 14


def test_exclusive_consumer_cannot_coexist_with_other_consumers():
    consumers = ConsumerSet()
    (only,) = joined(consumers, "only", exclusive=True)
    with pytest.raises(FailedPreconditionError, match="only"):
        consumers.add(Consumer("other"))
    consumers.remove(only)
    joined(consumers, "a", "b")
    with pytest.raises(FailedPreconditionError):
        consumers.add(Consumer("late", exclusive=True))
    assert len(consumers) == 2


def test_single_active_consumer_stays_active_until_it_leaves():
    consumers = ConsumerSet(single=True)
    first, second = joined(consumers, "first", "second")
    urgent = Consumer("urgent", credit=1, priority=5)
    consumers.add(urgent)
    assert [each.active for each in (first, second, urgent)] == [True, False, False]
    woken = []
    urgent.wake = lambda: woken.append("urgent")
    consumers.remove(first)
    assert [each.active for each in (first, second, urgent)] == [False, False, True]
    assert woken == ["urgent"]
    consumers.set_single(False)
    assert second.active
    consumers.set_single(True)
    assert [each.active for each in (second, urgent)] == [True, False]


def test_adjacent_settlements_are_merged_into_one_range():
    consumer = Consumer("c")
    consumer.unsettled = 3
    for numbers in (range(1, 3), range(3, 4), range(7, 9)):
        consumer.record_settled(numbers)
    assert (consumer.settled, consumer.unsettled) == ([range(1, 4), range(7, 9)], 0)


class CountingConsumer(Consumer):
    visits = 0

    @property
    def capacity(self):
        CountingConsumer.visits += 1
        return super().capacity


@pytest.mark.parametrize("credit", [0, 1000])
def test_a_delivery_does_not_visit_the_other_consumers(credit):
    consumers = ConsumerSet()
    for number in range(2000):
        consumer = CountingConsumer(str(number), credit=credit if number else 1000)
        consumers.add(consumer)
        consumers.want(consumer)
    CountingConsumer.visits = 0
    for first in range(10):
        consumer = consumers.next()
        assign(consumers, consumer, first, 1)
        sent(consumers, consumer)
    assert CountingConsumer.visits <= 30


def test_consumers_that_leave_without_a_delivery_are_not_retained():
    consumers = ConsumerSet()
    (staying,) = joined(consumers, "staying")
    for number in range(100):
        consumers.remove(*joined(consumers, str(number)))
    assert len(consumers._heap) <= 3
    assert consumers.next() is staying


def test_successor_of_a_single_active_consumer_is_chosen_without_looking_at_later_ones():
    consumers = ConsumerSet(single=True)
    first, second, third = joined(consumers, "a", "b", "c")
    del third.priority  # A search through all consumers would fail.

    consumers.remove(first)

    assert second.active
