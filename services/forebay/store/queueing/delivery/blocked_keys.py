"""Lists the ordering keys that have blocked later messages for the longest time. No I/O."""

from collections.abc import Iterable
from heapq import nsmallest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Span
from forebay.store.queueing.delivery.consumers import Consumer
from forebay.store.queueing.delivery.key_order import KeyOrderedQueue
from forebay.store.queueing.delivery.parked_messages import span_of

MAX_LISTED = 10
STUCK_SECONDS = 60.0
"""Seconds after which an ordering key that blocks later messages counts as stuck.

If the waiting messages fill the queue's memory, the queue's status then advises fixing that key.
"""


def list_blocked_keys(
    queue: KeyOrderedQueue, consumers: Iterable[Consumer], delayed: Iterable[Span], now: float
) -> list[pb.BlockedKey]:
    """Return the ordering keys that have blocked later messages for the longest time. `now` is the monotonic time."""
    keys = {
        span_of(number): pb.BlockedKey(key=line.key, waiting=waiting, seconds=now - line.since)
        for number, line, waiting in nsmallest(MAX_LISTED, queue.blocking(), key=lambda turn: turn[1].since)
    }
    if not keys:
        return []
    for message, key in keys.items():
        key.position = queue.position(message)
        key.cause = pb.BLOCKED_CAUSE_DEAD_LETTER if queue.is_held(message) else pb.BLOCKED_CAUSE_READY
    for key in _within(keys, delayed):
        key.cause = pb.BLOCKED_CAUSE_DELAYED
    for consumer in consumers:
        for key in _within(keys, consumer.outstanding.spans):
            key.cause = pb.BLOCKED_CAUSE_UNACKED
            key.consumer = consumer.name or consumer.peer
    return list(keys.values())


def _within(keys: dict[Span, pb.BlockedKey], spans: Iterable[Span]) -> list[pb.BlockedKey]:
    return [
        key
        for level, first, count in spans
        for message, key in keys.items()
        if message.level == level and first <= message.first < first + count
    ]
