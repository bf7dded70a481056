"""Lets local subscribers read between the batches of a shared request, as they can between separate requests."""

import asyncio
import time
from math import inf

from forebay.conduit.streams.subscriber_queue import GuardedQueue, SubscriberQueue
from forebay.protocols.conduit.node import Node

POLL_SECONDS = 0.001


async def until_room(node: Node, rid: int, samples: int) -> float:
    """Wait for one read of each queue that keeps up but cannot spare `samples`. Return how many all can spare."""
    node.deliver_locally(time.monotonic())
    queues = _queues(node, rid)
    crowded = [(each, each.reads) for each in queues if each.samples and each.spare < samples]
    while any(queue.is_keeping_up and queue.reads == reads for queue, reads in crowded):  # noqa: ASYNC110
        await asyncio.sleep(POLL_SECONDS)
    return min((each.spare for each in queues if each.is_keeping_up), default=inf)


def _queues(node: Node, rid: int) -> list[SubscriberQueue]:
    handlers = (each.handler for each in node.declarations.own.targets(rid).own)
    unguarded = (each.queue if isinstance(each, GuardedQueue) else each for each in handlers)
    return [each for each in unguarded if isinstance(each, SubscriberQueue)]
