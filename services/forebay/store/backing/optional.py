"""Operations that a `BackingQueue` may offer. An implementation from another package works without them."""

from typing import NamedTuple

from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Span


class QueueDamage(NamedTuple):
    """What a queue has found missing or damaged since it was opened."""

    messages: int = 0
    index_parts: int = 0
    """Files or byte ranges of the index, with an unknown number of messages."""


def damage_of(queue: BackingQueue) -> QueueDamage:
    """Return the queue's `damage` property."""
    return getattr(queue, "damage", QueueDamage())


def set_deliveries(queue: BackingQueue, span: Span, times: int, *, on_disk_only: bool = False) -> None:
    """Replace the delivery count of held messages, including the current delivery.

    on_disk_only: the count applies only if the store crashes while the messages are held.
    """
    if method := getattr(queue, "set_deliveries", None):
        method(span, times, on_disk_only=on_disk_only)
