"""The indexes and totals of a Store's queues, to which new queues are added without visiting the others."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from forebay.pb.store.v1.store_pb2 import QUEUE_STATE_RUNNING, QueueStatus
from forebay.util.queue_depth import total_messages


@dataclass(frozen=True)
class QueueSummary:
    """The queues of one pod. The numbers of queues leave out the Store's internal ones."""

    by_name: dict[str, QueueStatus] = field(default_factory=dict)
    by_uid: dict[str, QueueStatus] = field(default_factory=dict)
    """Those of StoreQueues."""
    total: int = 0
    running: int = 0
    messages: int = 0
    """In all states, also those that wait in internal queues."""

    def extended(self, queues: Sequence[QueueStatus]) -> "QueueSummary":
        """Return the summary with further queues."""
        counted = [queue for queue in queues if not queue.internal]
        return QueueSummary(
            self.by_name | {queue.name: queue for queue in queues},
            self.by_uid | {queue.uid: queue for queue in counted if not queue.HasField("declaration")},
            self.total + len(counted),
            self.running + sum(queue.state == QUEUE_STATE_RUNNING for queue in counted),
            self.messages + sum(map(total_messages, queues)),
        )
