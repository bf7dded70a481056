"""The table of how each kind of queue behaves, whatever its settings. Declared queues follow RabbitMQ."""

from typing import NamedTuple


class QueueRules(NamedTuple):
    """The behavior of one kind of queue. The defaults are those of a StoreQueue."""

    counts_bodies_only: bool = False
    """Whether its size limit counts only bodies, rather than whole messages."""
    drops_lowest_priority: bool = True
    """Whether a length limit drops from the lowest priority, rather than the message that is next to be delivered."""
    overflows_before_expiry: bool = False
    """Whether a message with a TTL of 0 overflows a length limit of 0, rather than expiring."""
    refuses_before_delivery: bool = False
    """Whether a length limit of 0 refuses even the messages that a consumer could take at once."""
    retains_dead_letters: bool = True
    """Whether its default dead-letter strategy is `AtLeastOnce`."""
    keeps_set_aside_letters: bool = False
    """Whether its letters that are set aside are kept like those of `AtLeastOnce`, whatever its strategy."""
    delivers_past_lowered_limit: bool = False
    """Whether a message gets one more delivery after the delivery limit has been lowered."""
    preempts_active_consumer: bool = False
    """Whether a consumer with a higher priority takes over from the single active one."""
    sends_requeued_back: bool = False
    """Whether a message that keeps being requeued goes behind the others, if there is no delivery limit."""


STORE_QUEUE = QueueRules()
_DECLARED = QueueRules(
    counts_bodies_only=True,
    drops_lowest_priority=False,
    overflows_before_expiry=True,
    retains_dead_letters=False,
    delivers_past_lowered_limit=True,
)
CLASSIC = _DECLARED._replace(refuses_before_delivery=True)
QUORUM = _DECLARED._replace(preempts_active_consumer=True, sends_requeued_back=True)
# Declared before release 0.5.0. An upgrade must not change which messages they keep.
FORMER_CLASSIC = _DECLARED._replace(drops_lowest_priority=True, keeps_set_aside_letters=True)
FORMER_QUORUM = FORMER_CLASSIC._replace(preempts_active_consumer=True, sends_requeued_back=True)


def choose_rules(*, declared: bool, quorum: bool, former: bool) -> QueueRules:
    """Return the row of a queue. The Store's own queues, and StoreQueues declared as quorum queues, are StoreQueues."""
    if not declared:
        return STORE_QUEUE
    if former:
        return FORMER_QUORUM if quorum else FORMER_CLASSIC
    return QUORUM if quorum else CLASSIC
