"""The states of a message in a queue of a Store, and the totals that every view of the queue shows."""

from operator import attrgetter
from typing import Protocol

MESSAGE_STATES = "arriving", "ready", "unacked", "delayed", "dead_letters_pending"
"""The fields of a queue's status that count its messages. Each message is in exactly one."""

_counts = attrgetter(*MESSAGE_STATES)


class QueueCounts(Protocol):
    """A `QueueStatus` of the Store's API."""

    ready_bytes: int
    unacked_bytes: int
    message_bytes: int


def total_messages(status: QueueCounts) -> int:
    """Return the number of messages in all states. A Store before 0.6.0 does not set `status.messages`."""
    return sum(_counts(status))


def total_bytes(status: QueueCounts) -> int:
    """Return their size. A Store before 0.6.0 reports only that of the ready and unacknowledged ones."""
    return status.message_bytes or status.ready_bytes + status.unacked_bytes
