"""A shared request pauses only for the queues that keep up. The node is a fake."""

import asyncio
from math import inf
from unittest.mock import Mock

from forebay.conduit.streams.pacing import until_room
from forebay.conduit.streams.subscriber_queue import READ_SECONDS, GuardedQueue, Slow, SubscriberQueue
from forebay.protocols.conduit.subscribers import Delivery


def full_queue(slow, now):
    queue = SubscriberQueue(10, slow, now=now)
    queue.put(Delivery(b"", 1, "/a", [b"17"] * 10))
    return queue


def node_with(handler):
    node = Mock()
    node.declarations.own.targets.return_value.own = [Mock(handler=handler)]
    return node


async def test_queue_that_keeps_up_gets_a_turn():
    queue = full_queue(Slow.DROP, float)
    asyncio.get_running_loop().call_soon(queue.drain, 10, 1000)
    assert await until_room(node_with(GuardedQueue(queue, bool)), 1, 1) == 5


async def test_slow_reader_does_not_hold_up_the_batch():
    async with asyncio.timeout(10):
        assert await until_room(node_with(full_queue(Slow.DROP, float)), 1, 1) < 0


async def test_stalled_queue_is_not_awaited():
    now = Mock(return_value=0.0)
    queue = full_queue(Slow.DROP, now)
    now.return_value = READ_SECONDS
    assert await until_room(node_with(queue), 1, 1) == inf


async def test_queue_that_is_dropping_samples_is_not_awaited():
    queue = full_queue(Slow.DROP, float)
    queue.put(Delivery(b"", 1, "/a", [b"18"]))
    async with asyncio.timeout(10):
        assert await until_room(node_with(queue), 1, 1) == inf


async def test_queue_that_holds_its_senders_back_is_not_awaited():
    assert await until_room(node_with(full_queue(Slow.HOLD, float)), 1, 1) == inf
