"""Computes queues' memory targets. Paging starts when messages use half of the memory allowed for them."""

from collections.abc import Sequence
from math import inf

from forebay.store.backing.protocol import BackingQueue

PAGING_THRESHOLD = 0.5
"""Fraction of the allowed memory at which paging starts."""


OVERHEAD = 200
"""Estimated bytes of metadata per message outside delta, in the queue and its index."""


def used_bytes(backing: BackingQueue) -> int:
    """Estimate the memory that a queue uses."""
    on_disk = sum(level.delta for level in backing.insides())
    return backing.ram_octets + OVERHEAD * (len(backing) + backing.unacked - on_disk)


def target_duration(used: int, allowed: int, durations: Sequence[float]) -> float:
    """Return the seconds of traffic that each queue may keep in memory; inf for no limit.

    `used` and `allowed` are in bytes. `durations` holds the current `BackingQueue.duration` of each queue.
    """
    ratio = used / (allowed * PAGING_THRESHOLD)
    if ratio < 1:
        return inf
    moving = [duration for duration in durations if duration != inf]
    return sum(moving) / len(moving) / ratio if moving else 0.0
