"""Tracks which messages of a queue may have a delivery count that is too low.

A message is sent without waiting for its new delivery count to reach the disk. After a crash or failover, a message may
therefore have been delivered although its stored count does not show that.
"""

from collections.abc import Sequence

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run

UNCERTAIN_MARK = NOT_A_GAP + b"uncertain:"
"""Name prefix of the counters in a queue's index that record which delivery counts a crash may have lost.

The rest of the name is one byte with the priority level. The value is that level's next sequence number at the last
crash or failover. Messages below it may have been delivered more often than recorded.
"""
HANDOVER_MARK = NOT_A_GAP + b"handover"
"""Name of the counter in the queue's index which records that a primary handed over in an orderly way.

Its value is that primary's epoch. The primary delivers nothing after setting it, so its successor can trust the stored
delivery counts.
"""
UNKNOWN = -1
"""Delivery count for a message that has no earlier delivery on record, but may have had one."""


def restore_bounds(backing: BackingQueue, *, crashed: bool, epoch: int) -> list[int]:
    """Return, for each priority level, the sequence number below which delivery counts may be too low.

    A crash or failover can lose recent delivery counts. The result is empty if all counts are exact. Call it when the
    queue starts. `epoch` is the current primary's epoch, or 0 if the Store has no mirrors. The result is stored with
    the queue, so that it survives a later clean restart.
    """
    marks = backing.marks()
    if epoch and marks.get(HANDOVER_MARK) != epoch - 1:
        crashed = True
    if HANDOVER_MARK in marks:
        backing.mark(HANDOVER_MARK, REMOVED)
    bounds = []
    for priority, level in enumerate(get_levels(backing)):
        name = UNCERTAIN_MARK + bytes([priority])
        stored = marks.get(name, 0)
        bound = level.next_seq if crashed else stored
        if not len(level):
            bound = 0
        if bound != stored:
            backing.mark(name, bound or REMOVED)
        bounds.append(bound)
    return bounds if any(bounds) else []


def earlier_deliveries(run: Run, bounds: Sequence[int]) -> list[int]:
    """Return how many times each message in `run` has been delivered before.

    The value is `UNKNOWN` if a message has no recorded delivery, but a crash may have lost the record. That applies to
    sequence numbers below the entry in `bounds` for the message's priority level.
    """
    counts = enumerate(run.deliveries or bytes(len(run.ids)), run.first)
    return [times or (UNKNOWN if seq < bounds[run.level] else 0) for seq, times in counts]
