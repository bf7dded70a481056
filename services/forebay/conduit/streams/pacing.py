"""Lets local subscribers read between the batches of a shared request, as they can between separate requests."""

import asyncio
import time
from math import inf

from forebay.conduit.streams.subscriber_queue import GuardedQueue, SubscriberQueue
from forebay.protocols.conduit.node import Node

PAUSE_SECONDS = 0.001
"""About the time of a separate request. A longer wait would let a slow subscriber set the publisher's pace."""


async def until_room(node: Node, rid: int, samples: int) -> float:
    """Pause once if a queue that keeps up cannot spare `samples`. Return how many all can spare."""
    node.deliver_locally(time.monotonic())
    queues = _queues(node, rid)
    if any(each.samples and each.is_keeping_up and each.spare < samples for each in queues):
        await asyncio.sleep(PAUSE_SECONDS)
    return min((each.spare for each in queues if each.is_keeping_up), default=inf)


def _queues(node: Node, rid: int) -> list[SubscriberQueue]:
    handlers = (each.handler for each in node.declarations.own.targets(rid).own)
    unguarded = (each.queue if isinstance(each, GuardedQueue) else each for each in handlers)
    return [each for each in unguarded if isinstance(each, SubscriberQueue)]
