"""The order in which a queue with priorities delivers and drops its messages. No I/O."""

from enum import Enum, auto

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run

TURNS = 3
"""Length of the delivery cycle of a quorum queue that has messages of both high and normal priority.

One delivery in each cycle may go to a message of normal priority.
"""
_ID_PREFIX_BYTES = 8
"""Number of leading bytes of a message ID that identify the Store process that created the ID.

If two IDs have the same prefix, the lower ID belongs to the older message.
"""


class LevelOrder(Enum):
    """The rule that chooses the priority level from which the next message is delivered or dropped."""

    DROP_LOWEST = auto()
    """The highest priority is delivered first, and a length limit drops from the lowest priority."""
    CLASSIC = auto()
    """The highest priority is both delivered and dropped first, as in a classic queue of RabbitMQ."""
    QUORUM = auto()
    """Two priorities, normal and high, as in a quorum queue of RabbitMQ 4.

    High priority is preferred for delivery and for dropping, but normal priority gets a share of the turns.
    """


def next_quorum_level(normal: BackingQueue, high: BackingQueue, *, needs_contents: bool = True) -> int:
    """Return the priority that a quorum queue delivers next: 0 for normal, 1 for high.

    Both priorities must have ready messages. The choice depends on the first message of each. If one of these is not in
    memory, return its priority, so that the caller loads it.
    """
    first, urgent = normal.head(), high.head()
    if first is None or (needs_contents and normal.cold):
        return 0
    if urgent is None or (needs_contents and high.cold) or _is_returned(urgent):
        return 1
    if _is_returned(first):
        return 0
    # Together, the positions count the messages that have left, so the cycle continues after a restart.
    has_turn = (first.first + urgent.first) % TURNS == TURNS - 1
    return 0 if has_turn and not _is_older(urgent, first) else 1


def _is_returned(message: Run) -> bool:
    return bool(message.deliveries and message.deliveries[0])


def _is_older(message: Run, other: Run) -> bool:
    if message.ids[0][:_ID_PREFIX_BYTES] == other.ids[0][:_ID_PREFIX_BYTES]:
        return message.ids[0] < other.ids[0]
    times = [pb.Message.FromString(run.contents[0]).taken_ms if run.contents else 0 for run in (message, other)]
    return times[0] < times[1]
