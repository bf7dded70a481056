"""Decides which queues can move now, and how many messages at a time. No I/O."""

import math
from collections.abc import Mapping

from forebay.migration.rabbitmq.connection import BATCH_BYTES
from forebay.migration.rabbitmq.definitions import RESERVED
from forebay.migration.rabbitmq.endpoint import FORWARD, Direction
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.routes import Routes
from forebay.migration.rabbitmq.targets import TargetQueue

FIRST_BATCH = 16
"""Small, because the size of the messages is unknown."""
MAX_BATCH = 2000
"""The highest prefetch of a quorum queue."""
LOW_DELIVERY_LIMIT = 3
DEFAULT_DELIVERY_LIMIT = 20
"""That of RabbitMQ 4."""
EXCLUSIVE = "an exclusive queue belongs to its connection, and its application declares a new one"
CONSUMED = "it has consumers in {source}: move them to {target}"


def delivery_limit(queue: SourceQueue) -> float:
    """Return how often a message may be returned before the source discards it."""
    values = queue.arguments.get("x-delivery-limit"), queue.effective_policy_definition.get("delivery-limit")
    limits = [math.inf if each < 0 else each for each in values if type(each) is int]
    # A Store also limits classic queues. RabbitMQ accepts neither the argument nor the policy for them.
    return min(limits, default=DEFAULT_DELIVERY_LIMIT if queue.type == "quorum" else math.inf)


def has_low_delivery_limit(queue: SourceQueue) -> bool:
    """Return whether a few interruptions would make RabbitMQ discard the messages in flight."""
    return delivery_limit(queue) < LOW_DELIVERY_LIMIT


def may_drop_returns(queue: SourceQueue) -> bool:
    """Return whether a message at the delivery limit would be dropped, rather than dead-lettered."""
    return delivery_limit(queue) < math.inf and queue.setting("dead-letter-exchange") is None


def batch_size(queue: SourceQueue, previous: int, average_bytes: int) -> int:
    """Return how many messages to take, given the number and the average size of those in the last batch."""
    if has_low_delivery_limit(queue):
        return 1
    if not previous:
        return FIRST_BATCH
    return max(1, min(MAX_BATCH, max(FIRST_BATCH, 8 * previous), BATCH_BYTES // 2 // average_bytes))


def notice(queue: SourceQueue, direction: Direction = FORWARD) -> str:
    """Return what a user should know before the messages of a queue move."""
    notices = []
    if queue.setting("message-ttl") is not None:
        notices.append("their TTL starts again")
    is_limited = any(queue.setting(key) is not None for key in ("max-length", "max-length-bytes"))
    if is_limited and queue.setting("overflow") in (None, "drop-head"):
        notices.append("at its length limit, they push out messages that {target} has already: switch publishers last")
    if not queue.durable:
        notices.append("the queue is not durable, so a restart of {target} loses them")
    if queue.setting("expires") is not None and not queue.delays_messages:
        notices.append("the queue expires with them unless a consumer comes in time")
    if has_low_delivery_limit(queue):
        notices.append("one at a time, since an interruption counts against the low delivery limit")
    return direction.describe("; ".join(notices))


def obstacle(
    queue: SourceQueue,
    routes: Routes,
    consumers: Mapping[str, int],
    target: Mapping[str, TargetQueue],
    direction: Direction,
) -> str:
    """Return why a queue's messages must stay for now; empty if they can move.

    `consumers` counts those in the source by queue. `target` has the queues of the other broker, as far as known.
    """
    name = queue.qualified_name
    if queue.exclusive:
        return EXCLUSIVE
    if not queue.is_readable:
        return f"the Store has no queues of the type {queue.type}: keep it on RabbitMQ"
    if consumers.get(name):
        return direction.describe(CONSUMED)
    if name not in target and queue.name.startswith(RESERVED):
        return direction.describe("{source} has named it, so {target} cannot declare it: consume its messages there")
    if name in target and target[name].consumers:
        return ""
    for other in routes.retry_targets(queue):
        if consumers.get(other):
            text = "its messages expire into {other!r}, which has consumers in {source}: move them first"
            return direction.describe(text, other=other)
    if _expires_before_its_messages(queue):
        return "their TTL would start again and outlast the queue's x-expires: use --follow until they are due"
    return ""


def _expires_before_its_messages(queue: SourceQueue) -> bool:
    expires, ttl = queue.setting("expires"), queue.setting("message-ttl")
    return queue.delays_messages and isinstance(expires, int) and isinstance(ttl, int) and expires <= ttl
