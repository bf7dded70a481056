"""The queue of samples for a subscriber."""

from unittest.mock import patch

import pytest

from forebay.conduit.streams.subscriber_queue import GuardedQueue, Slow, SubscriberQueue
from forebay.protocols.conduit.subscribers import Delivery, Subscription, offer


def delivery(first, count):
    return Delivery(b"peer", 1, "/a", [bytes([number]) for number in range(first, first + count)])


def numbers(deliveries):
    return [payload[0] for each in deliveries for payload in each.payloads]


def test_queue_drains_in_order_up_to_the_requested_count():
    queue = SubscriberQueue(100, Slow.END)
    woken = []
    queue.wake = lambda: woken.append(queue.samples)
    assert queue.put(delivery(0, 5)) == 5
    assert queue.put(delivery(5, 5)) == 5
    assert woken == [5, 10]
    assert numbers(queue.drain(7, 1000)) == list(range(7))
    assert queue.samples == 3
    assert numbers(queue.drain(7, 1000)) == [7, 8, 9]
    assert queue.drain(7, 1000) == []


def test_drain_respects_the_byte_limit_but_returns_at_least_one_sample():
    queue = SubscriberQueue(100, Slow.END)
    queue.put(Delivery(b"peer", 1, "/a", [b"x" * 10] * 5))
    assert [len(each.payloads) for each in queue.drain(100, 20)] == [2]
    assert [len(each.payloads) for each in queue.drain(100, 1)] == [1]
    assert queue.samples == 2


def test_end_policy_flags_overrun_and_takes_no_later_samples():
    queue = SubscriberQueue(4, Slow.END)
    queue.put(delivery(0, 4))
    assert not queue.overrun
    assert queue.put(delivery(4, 1)) == 0
    assert queue.overrun
    assert queue.put(delivery(5, 2)) == 0
    assert numbers(queue.drain(100, 1000)) == [0, 1, 2, 3]
    queue.put(delivery(7, 1))
    assert queue.drain(100, 1000) == []


def test_hold_policy_accepts_only_the_samples_that_fit():
    queue = SubscriberQueue(4, Slow.HOLD)
    assert queue.put(delivery(0, 3)) == 3
    assert queue.put(delivery(3, 3)) == 1
    assert queue.put(delivery(4, 2)) == 0
    assert numbers(queue.drain(2, 1000)) == [0, 1]
    assert queue.put(delivery(4, 2)) == 2
    assert numbers(queue.drain(100, 1000)) == [2, 3, 4, 5]


@pytest.mark.parametrize(
    ("put", "left", "missed"),
    [
        pytest.param([(0, 4), (4, 1)], [1, 2, 3, 4], 1, id="one"),
        pytest.param([(0, 2), (2, 2), (4, 3)], [3, 4, 5, 6], 3, id="over-a-border"),
        pytest.param([(0, 2), (2, 9)], [7, 8, 9, 10], 7, id="more-than-may-wait"),
        pytest.param([(0, 9)], [5, 6, 7, 8], 5, id="at-once"),
    ],
)
def test_drop_policy_keeps_the_newest_samples_and_counts_the_dropped(put, left, missed):
    queue = SubscriberQueue(4, Slow.DROP)
    for first, count in put:
        assert queue.put(delivery(first, count)) == count
    assert queue.samples == 4
    assert numbers(queue.drain(100, 1000)) == left
    assert (queue.take_missed(), queue.take_missed()) == (missed, 0)


@pytest.mark.parametrize(
    ("slow", "accepted", "retained"), [(Slow.HOLD, 2, b"ab"), (Slow.DROP, 4, b"cd"), (Slow.END, 2, b"ab")]
)
def test_slow_subscriber_policy_also_applies_at_the_byte_limit(slow, accepted, retained):
    queue = SubscriberQueue(100, slow, max_bytes=2000)
    assert sum(queue.put(Delivery(b"", 1, "/a", [bytes([each]) * 1000])) for each in b"abcd") == accepted
    assert bytes(each.payloads[0][0] for each in queue.drain(100, 10_000)) == retained
    assert (queue.overrun, queue.missed) == (slow is Slow.END, 2 * (slow is Slow.DROP))


@pytest.mark.parametrize("limit", [100, 16_384, 20_000])
def test_burst_does_not_raise_the_limit(limit):
    queue = SubscriberQueue(limit, Slow.END)
    queue.put(Delivery(b"peer", 1, "/a", [b""] * (limit - 1)))
    queue.put(delivery(0, 2))
    assert queue.overrun


@pytest.mark.parametrize("limits", [{"limit": 4}, {"limit": 100, "max_bytes": 4}], ids=["samples", "bytes"])
@pytest.mark.parametrize("slow", [Slow.PACE, Slow.HOLD])
def test_only_the_default_policy_ends_after_30_seconds_of_a_full_and_unread_queue(slow, limits):
    now = 0.0
    queue = SubscriberQueue(slow=slow, now=lambda: now, **limits)
    assert queue.put(delivery(0, 3)) == 3
    now += 3600
    assert [queue.put(delivery(3, 1)), queue.put(delivery(4, 1))] == [1, 0]
    now += 29.9
    assert (queue.put(delivery(4, 1)), queue.overrun) == (0, False)
    now += 0.2
    assert (queue.put(delivery(4, 1)), queue.overrun) == (0, slow is Slow.PACE)
    assert numbers(queue.drain(100, 1000)) == [0, 1, 2, 3]


@pytest.mark.parametrize("progress", [lambda queue: queue.drain(1, 1000), SubscriberQueue.record_progress])
def test_default_policy_waits_for_as_long_as_the_client_makes_progress(progress):
    now = 0.0
    queue = SubscriberQueue(4, Slow.PACE, now=lambda: now)
    for _ in range(100):
        assert queue.put(delivery(0, 5)) < 5
        progress(queue)
        now += 29
    assert not queue.overrun


def test_drain_splits_long_deliveries():
    queue = SubscriberQueue(100, Slow.PACE)
    queue.put(delivery(0, 25))
    taken = queue.drain(100, 1000, per_delivery=10)
    assert ([len(each.payloads) for each in taken], numbers(taken)) == ([10, 10, 5], list(range(25)))


@pytest.mark.parametrize("is_guarded", [False, True])
def test_refused_unreliable_samples_are_counted_in_linear_time(is_guarded):
    queue = SubscriberQueue(4, Slow.PACE)
    handler = GuardedQueue(queue, lambda: True) if is_guarded else queue
    with patch.object(queue, "put", wraps=queue.put) as put:
        assert offer(delivery(0, 200), [Subscription(0, 1, handler)], bool) == 196
    assert queue.take_missed() == 196
    assert sum(len(call.args[0].payloads) for call in put.call_args_list) < 400


def test_queue_that_has_overflowed_holds_back_no_other_subscriber():
    queue = SubscriberQueue(2, Slow.END)
    queue.put(delivery(0, 3))
    assert queue.capacity([b""] * 5) == 5
