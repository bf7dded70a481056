"""A shared request waits only for the queues that keep up. The node is a fake."""

import asyncio
from math import inf
from unittest.mock import Mock

import pytest

from forebay.conduit.streams.pacing import until_room
from forebay.conduit.streams.subscriber_queue import READ_SECONDS, GuardedQueue, Slow, SubscriberQueue
from forebay.protocols.conduit.subscribers import Delivery
from support.common.fake_clock import settle


def full_queue(slow, now):
    queue = SubscriberQueue(10, slow, now=now)
    queue.put(Delivery(b"", 1, "/a", [b"17"] * 10))
    return queue


def node_with(handler):
    node = Mock()
    node.declarations.own.targets.return_value.own = [Mock(handler=handler)]
    return node


@pytest.mark.parametrize("is_read", [True, False], ids=["read", "stalled"])
async def test_wait_ends_once_the_queue_is_read_or_has_stalled(is_read):
    now = Mock(return_value=0.0)
    queue = full_queue(Slow.DROP, now)
    waiting = asyncio.create_task(until_room(node_with(GuardedQueue(queue, bool)), 1, 1))
    await settle()
    assert not waiting.done()
    if is_read:
        queue.drain(10, 1000)
    else:
        now.return_value = READ_SECONDS
    assert await waiting == (5 if is_read else inf)


async def test_queue_that_holds_its_senders_back_is_not_awaited():
    assert await until_room(node_with(full_queue(Slow.HOLD, float)), 1, 1) == inf


async def test_other_publishers_cannot_prolong_the_wait():
    queue = full_queue(Slow.DROP, float)
    waiting = asyncio.create_task(until_room(node_with(queue), 1, 1))
    await settle()
    [delivery] = queue.drain(10, 1000)
    queue.put(delivery)
    assert await waiting < 0
