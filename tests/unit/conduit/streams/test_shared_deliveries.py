"""Several subscribers get whole batches, with the same result as if they got one sample at a time."""

import random
from math import inf

import pytest

from forebay.conduit.settings import ClientSettings
from forebay.conduit.streams.subscriber_queue import MAX_MERGE_BACKLOG, GuardedQueue, Slow, SubscriberQueue
from forebay.protocols.conduit.subscribers import Delivery, Subscription, deliver


def read(queue, count):
    return [payload for each in queue.drain(count, 1 << 20) for payload in each.payloads]


def history(seed, *, in_batches):
    """Return what random subscribers accept and read."""
    choices, queues, subscriptions, events = random.Random(seed), [], [], []
    guard = {"admits": True}
    for number in range(choices.randint(2, 4)):
        slow = choices.choice([Slow.HOLD, *Slow])
        max_bytes = inf if slow is Slow.DROP else choices.choice([inf, 30])
        queues.append(SubscriberQueue(choices.randint(1, 60), slow, max_bytes))
        handler = choices.choice([queues[-1], queues[-1], GuardedQueue(queues[-1], lambda: guard["admits"])])
        subscriptions.append(Subscription(number, 1, handler if in_batches else handler.__call__))
    rest, taken = [b"%d" % number * choices.randint(0, 3) for number in range(300)], set()
    for _ in range(40):
        guard["admits"] = choices.random() < 0.9
        accepted = deliver(Delivery(b"peer", 1, "/a", rest[: choices.randint(1, 30)]), subscriptions, bool, taken)
        del rest[:accepted]
        events.append([accepted, *((read(each, choices.randint(0, 30)), each.missed, each.overrun) for each in queues)])
    return events


def test_batches_give_the_same_result_as_single_samples():
    for seed in range(100):
        assert history(seed, in_batches=True) == history(seed, in_batches=False), seed


@pytest.mark.parametrize("slow", Slow)
def test_each_subscriber_gets_one_delivery(slow):
    queues = [SubscriberQueue(100, slow) for _ in range(3)]
    handlers = [*queues[:2], GuardedQueue(queues[2], lambda: True)]
    subscriptions = [Subscription(number, 1, each) for number, each in enumerate(handlers)]
    delivery = Delivery(b"peer", 1, "/a", [b"sample"] * 100)
    assert deliver(delivery, subscriptions, bool, set()) == 100
    assert [each.drain(100, 1 << 20) for each in queues] == [[delivery]] * 3


def test_default_subscriber_that_is_behind_gets_single_samples_and_room_for_the_earlier_batches():
    queues = [SubscriberQueue(ClientSettings.queued_samples, Slow.END) for _ in range(2)]
    subscriptions = [Subscription(number, 1, each) for number, each in enumerate(queues)]
    for count in (MAX_MERGE_BACKLOG, 3):
        deliver(Delivery(b"peer", 1, "/a", [b""] * count), subscriptions, bool, set())
    assert [len(each.payloads) for each in queues[0].drain(10_000, 1 << 20)] == [MAX_MERGE_BACKLOG, 1, 1, 1]
    assert queues[0].capacity([b""] * 50_000) == ClientSettings.queued_samples + MAX_MERGE_BACKLOG
