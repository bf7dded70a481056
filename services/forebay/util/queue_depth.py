"""Computes the total number and size of a Store queue's messages, across all of their states."""

from operator import attrgetter
from typing import Protocol

MESSAGE_STATES = "arriving", "ready", "unacked", "delayed", "dead_letters_pending"
"""Names of the fields in a queue's status that count its messages by state. Each message counts in exactly one."""

_counts = attrgetter(*MESSAGE_STATES)


class QueueCounts(Protocol):
    """The fields of a Store's `QueueStatus` message that this module reads to compute a queue's size."""

    ready_bytes: int
    unacked_bytes: int
    message_bytes: int


def total_messages(status: QueueCounts) -> int:
    """Return the total number of messages in a queue, by adding up the counts of all message states.

    The field `status.messages` is not used, because a Store before 0.6.0 does not set it.
    """
    return sum(_counts(status))


def total_bytes(status: QueueCounts) -> int:
    """Return the total size of a queue's messages.

    A Store before 0.6.0 counts only the ready and unacknowledged ones.
    """
    return status.message_bytes or status.ready_bytes + status.unacked_bytes
