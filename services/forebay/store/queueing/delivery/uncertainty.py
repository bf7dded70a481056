"""Which messages may have been delivered without a record: a delivery does not wait for its count to be durable."""

from collections.abc import Sequence

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.positions import get_levels
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run

UNCERTAIN_MARK = NOT_A_GAP + b"uncertain:"
"""Followed by one byte, the priority. The value is the next sequence number at the last crash or failover."""
HANDOVER_MARK = NOT_A_GAP + b"handover"
"""The value is the epoch of a primary that has delivered nothing after it set this mark."""
UNKNOWN = -1
"""Stands for the number of earlier deliveries of a message that has none on record, but may have had one."""


def restore_bounds(backing: BackingQueue, *, crashed: bool, epoch: int) -> list[int]:
    """Return the sequence number of each level below which counts may be too low; empty if all are exact.

    Call it when the queue starts. `epoch` is the primary's, or 0 without mirrors. The bounds are kept as marks, so
    that they outlast a clean restart.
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
    """Return the number of earlier deliveries of each message, or `UNKNOWN`."""
    counts = enumerate(run.deliveries or bytes(len(run.ids)), run.first)
    return [times or (UNKNOWN if seq < bounds[run.level] else 0) for seq, times in counts]
