"""The indexes and totals of a Store's queues, to which new queues are added without visiting the others."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from forebay.pb.store.v1.store_pb2 import QUEUE_STATE_RUNNING, QueueStatus


@dataclass(frozen=True)
class QueueSummary:
    """The totals leave out the Store's internal queues."""

    by_name: dict[str, QueueStatus] = field(default_factory=dict)
    by_uid: dict[str, QueueStatus] = field(default_factory=dict)
    """Those of StoreQueues."""
    total: int = 0
    running: int = 0
    messages: int = 0
    """Ready and unacknowledged."""

    def extended(self, queues: Sequence[QueueStatus]) -> "QueueSummary":
        """Return the summary with further queues."""
        counted = [queue for queue in queues if not queue.internal]
        return QueueSummary(
            self.by_name | {queue.name: queue for queue in queues},
            self.by_uid | {queue.uid: queue for queue in counted if not queue.HasField("declaration")},
            self.total + len(counted),
            self.running + sum(queue.state == QUEUE_STATE_RUNNING for queue in counted),
            self.messages + sum(queue.ready + queue.unacked for queue in counted),
        )
