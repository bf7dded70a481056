"""Subscribers that share whole batches get the same as if they got one sample at a time."""

import random
from math import inf

import pytest

from forebay.conduit.streams.subscriber_queue import GuardedQueue, Slow, SubscriberQueue
from forebay.protocols.conduit.subscribers import Delivery, Subscription, deliver


def read(queue, count):
    return [payload for each in queue.drain(count, 1 << 20) for payload in each.payloads]


class Unbuffered:
    """Hides that a queue can share batches."""

    def __init__(self, queue):
        self._queue = queue

    @property
    def has_ended(self):
        return self._queue.has_ended

    def __call__(self, delivery):
        return self._queue(delivery)


def history(seed, *, in_batches):
    """Return what random subscribers accept and read."""
    choices, queues, subscriptions, events = random.Random(seed), [], [], []
    guard = {"admits": True}
    for number in range(choices.randint(2, 4)):
        slow = choices.choice([*[Slow.HOLD] * 10, *Slow])
        max_bytes = choices.choice([inf, 30])
        queues.append(SubscriberQueue(choices.randint(1, 60), slow, max_bytes, now=float))
        handler = choices.choice([queues[-1], queues[-1], GuardedQueue(queues[-1], lambda: guard["admits"])])
        subscriptions.append(Subscription(number, 1, handler if in_batches else Unbuffered(handler)))
    rest, taken = [b"%d" % number * choices.randint(0, 3) for number in range(300)], set()
    for _ in range(40):
        guard["admits"] = choices.random() < 0.9
        accepted = deliver(Delivery(b"peer", 1, "/a", rest[: choices.randint(1, 30)]), subscriptions, bool, taken)
        del rest[:accepted]
        events.append([accepted, *((read(each, choices.randint(0, 30)), each.missed, each.overrun) for each in queues)])
    return events


@pytest.mark.slow
def test_batches_give_the_same_result_as_single_samples():
    for seed in range(100):
        assert history(seed, in_batches=True) == history(seed, in_batches=False), seed


@pytest.mark.parametrize(
    ("slow", "sizes"), [(Slow.PACE, [3]), (Slow.HOLD, [3]), (Slow.END, [1, 1, 1]), (Slow.DROP, [1, 1, 1])]
)
def test_subscribers_share_a_batch_unless_one_may_overflow(slow, sizes):
    queues = [SubscriberQueue(100, each) for each in (Slow.HOLD, slow)]
    handlers = [queues[0], GuardedQueue(queues[1], lambda: True)]
    subscriptions = [Subscription(number, 1, each) for number, each in enumerate(handlers)]
    assert deliver(Delivery(b"peer", 1, "/a", [b"sample"] * 3), subscriptions, bool, set()) == 3
    for queue in queues:
        assert [len(each.payloads) for each in queue.drain(100, 1 << 20)] == sizes
