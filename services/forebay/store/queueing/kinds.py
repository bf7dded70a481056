"""Defines the fixed differences between Forebay's rules and RabbitMQ's, for classic and quorum queues.

These differences do not depend on a queue's settings, but on the protocol that has created it.
"""

from typing import NamedTuple


class QueueRules(NamedTuple):
    """Flags for the behavior that differs between the kinds of queue. The default values are Forebay's rules."""

    counts_bodies_only: bool = False
    """Whether the queue's size limit counts only bodies, rather than whole messages."""
    drops_lowest_priority: bool = True
    """Whether a full priority queue drops messages of the lowest priority first.

    If not, it drops the message that would be delivered next.
    """
    overflows_before_expiry: bool = False
    """Whether a message with a TTL of 0 counts as overflow, rather than as expired, if the length limit is 0.

    This matters only if no consumer takes the message at once.
    """
    refuses_before_delivery: bool = False
    """Whether a queue with a length limit of 0 refuses a message even when a consumer could take it at once.

    This applies only to queues that are set to refuse new messages when full. If False, such a queue accepts the
    messages that a consumer can take at once. A queue whose limit counts unacknowledged messages refuses them either
    way.
    """
    retains_dead_letters: bool = True
    """Whether the queue's default dead-letter strategy is `AtLeastOnce`."""
    drops_dead_ends: bool = False
    """Whether the queue may delete a dead letter that has nowhere to go.

    It then deletes those in a cycle, and those that AMQP clients reject while it has no target. Its failed jobs give
    way when the disk is full.
    """
    keeps_set_aside_letters: bool = False
    """Whether the queue's undeliverable dead letters are protected as with the strategy `AtLeastOnce`.

    Protected ones are not dropped to free disk space. `set_aside.queue_for` has the exact conditions.
    """
    delivers_past_lowered_limit: bool = False
    """Whether a message that already exceeds a newly lowered delivery limit is delivered once more.

    If not, it is dead-lettered without another delivery.
    """
    preempts_active_consumer: bool = False
    """Whether a new consumer with a higher priority replaces the queue's current single active consumer."""
    sends_requeued_back: bool = False
    """Whether a message that is requeued repeatedly can be moved to the back of the queue.

    That does not happen if the queue has a delivery limit or must keep its order; see `QueueSpec.front_redeliveries`.
    """


STORE_QUEUE = QueueRules()
_DECLARED = QueueRules(
    counts_bodies_only=True,
    drops_lowest_priority=False,
    overflows_before_expiry=True,
    retains_dead_letters=False,
    drops_dead_ends=True,
    delivers_past_lowered_limit=True,
)
CLASSIC = _DECLARED._replace(refuses_before_delivery=True)
QUORUM = _DECLARED._replace(preempts_active_consumer=True, sends_requeued_back=True)
# Declared before release 0.5.0. An upgrade must not change which messages they keep.
FORMER_CLASSIC = _DECLARED._replace(drops_lowest_priority=True, keeps_set_aside_letters=True)
FORMER_QUORUM = FORMER_CLASSIC._replace(preempts_active_consumer=True, sends_requeued_back=True)


def choose_rules(*, rabbitmq: bool, quorum: bool, former: bool) -> QueueRules:
    """Return the `QueueRules` for a StoreQueue, a classic queue or a quorum queue.

    `former` means that a client declared the queue before release 0.5.0. Unless `rabbitmq` is set, the rules of a
    StoreQueue apply. That includes internal queues, and StoreQueues that a client has redeclared as quorum queues.
    """
    if not rabbitmq:
        return STORE_QUEUE
    if former:
        return FORMER_QUORUM if quorum else FORMER_CLASSIC
    return QUORUM if quorum else CLASSIC
