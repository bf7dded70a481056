"""Decides which queues can have their messages moved to the target broker now, and in what batch size. No I/O."""

import math
from collections.abc import Mapping

from forebay.migration.rabbitmq.connection import BATCH_BYTES
from forebay.migration.rabbitmq.definitions import RESERVED
from forebay.migration.rabbitmq.endpoint import FORWARD, Direction
from forebay.migration.rabbitmq.management import Retention, SourceQueue
from forebay.migration.rabbitmq.routes import Routes
from forebay.migration.rabbitmq.targets import TargetQueue

FIRST_BATCH = 16
"""Maximum number of messages in a queue's first batch. It is small, because their size is still unknown."""
MAX_BATCH = 2000
"""Maximum number of messages to move in one batch.

It equals the largest prefetch count that a RabbitMQ quorum queue allows.
"""
LOW_DELIVERY_LIMIT = 3
DEFAULT_DELIVERY_LIMIT = 20
"""The delivery limit of a quorum queue that has none configured. It is the default of RabbitMQ 4."""
EXCLUSIVE = "an exclusive queue belongs to its connection, and its application declares a new one"
CONSUMED = "it has consumers in {source}: move them to {target}"
SOONER = "the queue in {target} would {what} after {milliseconds:,} ms, which is sooner than in {source}: {remedy}"


def delivery_limit(queue: SourceQueue) -> float:
    """Return how often a message may be requeued before the source broker discards it, or infinity."""
    values = queue.arguments.get("x-delivery-limit"), queue.effective_policy_definition.get("delivery-limit")
    limits = [math.inf if limit < 0 else limit for limit in values if type(limit) is int]
    # A Store also limits classic queues. RabbitMQ accepts neither the argument nor the policy for them.
    return min(limits, default=DEFAULT_DELIVERY_LIMIT if queue.type == "quorum" else math.inf)


def has_low_delivery_limit(queue: SourceQueue) -> bool:
    """Return whether a queue's delivery limit is so low that a few interrupted migrations could lose messages.

    Each interruption requeues the messages in flight, and RabbitMQ discards a message that exceeds the limit.
    """
    return delivery_limit(queue) < LOW_DELIVERY_LIMIT


def may_drop_returns(queue: SourceQueue) -> bool:
    """Return whether the queue has a delivery limit but no dead-letter exchange.

    Such a queue drops a message that is requeued too often.
    """
    return delivery_limit(queue) < math.inf and queue.setting("dead-letter-exchange") is None


def batch_size(queue: SourceQueue, previous: int, average_bytes: int) -> int:
    """Return how many messages to move in a queue's next batch.

    `previous` and `average_bytes` are the number and the average size of the messages in the last batch.
    """
    if has_low_delivery_limit(queue):
        return 1
    if not previous:
        return FIRST_BATCH
    return max(1, min(MAX_BATCH, max(FIRST_BATCH, 8 * previous), BATCH_BYTES // 2 // average_bytes))


def notice(queue: SourceQueue, direction: Direction = FORWARD) -> str:
    """Return warnings about the side effects of moving a queue's messages, such as a restarted TTL."""
    notices = []
    if queue.setting("message-ttl") is not None:
        notices.append("their TTL starts again")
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
    """Return why a queue's messages cannot be moved to the target broker now, or "" if they can.

    `consumers` has the number of consumers of each queue in the source broker. `target` has the known queues of the
    target broker.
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


def earlier_loss(source: Retention, target: Retention, direction: Direction) -> str:
    """Return why the target broker's queue would delete messages sooner than the source's, or "" if it would not."""
    if _drops_after_ms(target) < _drops_after_ms(source):
        remedy = "give it a dead-letter exchange" if source.dead_letters else "raise or remove its TTL"
        return direction.describe(SOONER, what="drop them", milliseconds=target.ttl_ms, remedy=remedy)
    if (target.expires_ms or math.inf) < (source.expires_ms or math.inf):
        remedy = "raise or remove its setting expires"
        return direction.describe(SOONER, what="delete them if unused", milliseconds=target.expires_ms, remedy=remedy)
    return ""


def _drops_after_ms(retention: Retention) -> float:
    return math.inf if retention.dead_letters or retention.ttl_ms is None else retention.ttl_ms


def _expires_before_its_messages(queue: SourceQueue) -> bool:
    expires, ttl = queue.setting("expires"), queue.setting("message-ttl")
    return queue.delays_messages and isinstance(expires, int) and isinstance(ttl, int) and expires <= ttl
