"""Computes the total number of a Store queue's messages, across all of their states."""

from operator import attrgetter

MESSAGE_STATES = "arriving", "ready", "unacked", "delayed", "dead_letters_pending"
"""Names of the fields in a queue's status that count its messages by state. Each message counts in exactly one."""

_counts = attrgetter(*MESSAGE_STATES)


def total_messages(status: object) -> int:
    """Return the total number of messages in a queue, by adding up the counts in its `QueueStatus`."""
    return sum(_counts(status))
