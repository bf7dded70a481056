"""Lowers the size limit of each output queue when the queues together bring the router close to its memory limit."""

from collections.abc import Callable, Collection
from dataclasses import replace

from forebay.router.backlog import BroadcastBacklog
from forebay.router.output_queue import OutputQueue
from forebay.router.settings import OutputQueueLimits, RouterSettings
from forebay.runtime.memory import HIGH, resident_bytes

QUEUES_SHARE = 0.25
"""The fraction of the router's memory limit that all output queues together may use while memory is short."""
MIN_QUEUE_BYTES = 64 * 1024


class QueueMemory:
    """Limits the total size of the queues, which many slow consumers could otherwise grow beyond the memory limit."""

    def __init__(self, resident: Callable[[], int] = resident_bytes) -> None:
        self.is_short = False
        self._resident = resident

    def limits(
        self, output_queues: Collection[OutputQueue | BroadcastBacklog], settings: RouterSettings
    ) -> OutputQueueLimits:
        """Return the size limits that currently apply to each output queue.

        They are lower than configured while the router is short of memory.
        """
        sizes = [output_queue.nbytes for output_queue in output_queues if output_queue.nbytes]
        total = sum(sizes)
        budget = int(settings.memory * QUEUES_SHARE)
        limits = settings.output_queues
        if self.is_short:
            self.is_short = total > budget // 4
        else:
            # The total alone would overstate it, because the queues of a group's members share their messages.
            self.is_short = total > budget and self._resident() >= settings.memory * HIGH
        if not self.is_short:
            return limits
        share = min(limits.limit, max(budget // len(sizes), MIN_QUEUE_BYTES))
        return replace(limits, limit=share, high=min(limits.high, share // 2), low=min(limits.low, share // 4))
