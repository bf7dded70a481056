"""The order in which a queue with priorities delivers and drops its messages. No I/O."""

from enum import Enum, auto

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run

TURNS = 3
"""In a quorum queue, one in this many deliveries may go to a message of normal priority."""
_ID_PREFIX_BYTES = 8
"""IDs that agree in these come from one run of a Store, and ascend."""


class LevelOrder(Enum):
    """Which level gives the next message."""

    DROP_LOWEST = auto()
    """The highest is delivered first, and a length limit drops from the lowest."""
    CLASSIC = auto()
    """The highest is first for both, as in a classic queue of RabbitMQ."""
    QUORUM = auto()
    """Like `CLASSIC` with two levels, of which the lower gets turns too, as in a quorum queue of RabbitMQ 4."""


def next_quorum_level(normal: BackingQueue, high: BackingQueue, *, needs_contents: bool = True) -> int:
    """Choose between two levels with ready messages. One that has to be loaded before a choice is possible is next."""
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
