"""Lookup tables and totals for a Store's queues.

New queues can be added to a summary without processing the existing queues again.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from forebay.pb.store.v1.store_pb2 import QUEUE_STATE_RUNNING, QueueStatus
from forebay.protocols.store.queue_depth import total_messages


@dataclass(frozen=True)
class QueueSummary:
    """A summary of one Store pod's queues, with lookup tables by name and UID, and queue and message counts.

    The queue counts leave out the queues that the Store creates for its own use.
    """

    by_name: dict[str, QueueStatus] = field(default_factory=dict)
    by_uid: dict[str, QueueStatus] = field(default_factory=dict)
    """The queues that StoreQueue resources define, by the resource's UID."""
    total: int = 0
    running: int = 0
    messages: int = 0
    """The number of messages in any state in all queues, including the internal ones and the failed jobs."""

    def extended(self, queues: Sequence[QueueStatus]) -> QueueSummary:
        """Return a new summary that also includes `queues`."""
        counted = [queue for queue in queues if not queue.internal]
        return QueueSummary(
            self.by_name | {queue.name: queue for queue in queues},
            self.by_uid | {queue.uid: queue for queue in counted if not queue.HasField("declaration")},
            self.total + len(counted),
            self.running + sum(queue.state == QUEUE_STATE_RUNNING for queue in counted),
            self.messages + sum(total_messages(queue) + queue.failed for queue in queues),
        )
