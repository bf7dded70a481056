"""Decides which queues can move now, and how many messages at a time. No I/O."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping

from forebay.migration.rabbitmq.connection import BATCH_BYTES
from forebay.migration.rabbitmq.definitions import Binding, Definitions
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.util.qualified_names import qualify

FIRST_BATCH = 16
"""Small, because the size of the messages is unknown."""
MAX_BATCH = 2000
"""The highest prefetch of a quorum queue."""
LOW_DELIVERY_LIMIT = 3
DEFAULT_DELIVERY_LIMIT = 20
"""That of RabbitMQ 4."""
EXCLUSIVE = "an exclusive queue belongs to its connection, and its application declares a new one"
CONSUMED = "it has consumers in RabbitMQ: move them to the Store"


def is_readable(queue: SourceQueue) -> bool:
    """Return whether a migration can consume from a queue at all."""
    return queue.type in ("classic", "quorum") and not queue.exclusive


def delivery_limit(queue: SourceQueue) -> float:
    """Return how often a message may be returned before RabbitMQ discards it."""
    if queue.type != "quorum":
        return math.inf
    values = queue.arguments.get("x-delivery-limit"), queue.effective_policy_definition.get("delivery-limit")
    limits = [math.inf if each < 0 else each for each in values if type(each) is int]
    return min(limits, default=DEFAULT_DELIVERY_LIMIT)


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


def notice(queue: SourceQueue) -> str:
    """Return what a user should know before the messages of a queue move."""
    notices = []
    if queue.setting("message-ttl") is not None:
        notices.append("their TTL starts again")
    is_limited = any(queue.setting(key) is not None for key in ("max-length", "max-length-bytes"))
    if is_limited and queue.setting("overflow") in (None, "drop-head"):
        notices.append("at its length limit, they push out messages that the Store has already: switch publishers last")
    if not queue.durable:
        notices.append("the queue is not durable, so a restart of the Store loses them")
    if has_low_delivery_limit(queue):
        notices.append("one at a time, since an interruption counts against the low delivery limit")
    return "; ".join(notices)


class Planner:
    """Knows the routes of the source."""

    def __init__(self, definitions: Definitions) -> None:
        self._direct = {qualify(each.vhost, each.name) for each in definitions.exchanges if each.type == "direct"}
        self._bindings: dict[str, list[Binding]] = defaultdict(list)
        for binding in definitions.bindings:
            if binding.destination_type == "queue":
                self._bindings[qualify(binding.vhost, binding.source)].append(binding)

    def obstacle(
        self, queue: SourceQueue, consumers: Mapping[str, int], store: Mapping[str, pb.QueueStatus] | None
    ) -> str:
        """Return why a queue's messages must stay for now; empty if they can move.

        `consumers` counts those in RabbitMQ by queue. `store` has the Store's queues, if it runs already.
        """
        name = queue.qualified_name
        if queue.exclusive:
            return EXCLUSIVE
        if not is_readable(queue):
            return f"the Store has no queues of the type {queue.type}: keep it on RabbitMQ"
        if consumers.get(name):
            return CONSUMED
        if store is not None and name not in store:
            if queue.name.startswith("amq."):
                return "RabbitMQ has named it, so it is not imported: consume its messages there"
            return "the Store has no such queue that you may see: update the manifests with --to, and apply them"
        if store is None or not store[name].consumers:
            for target in self.retry_targets(queue):
                if consumers.get(target):
                    return f"its messages expire into {target!r}, which has consumers in RabbitMQ: move them first"
        return ""

    def retry_targets(self, queue: SourceQueue) -> Iterator[str]:
        """Yield the queues for which this one delays messages."""
        exchange = queue.setting("dead-letter-exchange")
        key = queue.setting("dead-letter-routing-key")
        if queue.setting("message-ttl") is None or not isinstance(exchange, str):
            return
        if not exchange and isinstance(key, str):
            yield qualify(queue.vhost, key)
        name = qualify(queue.vhost, exchange)
        matches_key = key is not None and (exchange == "amq.direct" or name in self._direct)
        for binding in self._bindings.get(name, ()):
            if not matches_key or binding.routing_key == key:
                yield qualify(binding.vhost, binding.destination)
