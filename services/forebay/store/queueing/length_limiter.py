"""Enforces the length limits of a queue with the `drop-head` overflow policy."""

from collections.abc import Callable

from forebay.store.backing.run import total
from forebay.store.queueing import dead_letters as dead_letters_module
from forebay.store.queueing import limits
from forebay.store.queueing.dead_letter_publisher import DeadLetterPublisher
from forebay.store.queueing.queue_core import QueueCore

MAX_TRIM_PASSES = 500
"""Maximum number of passes before yielding to the event loop."""


class LengthLimiter:
    """Drops or dead-letters the oldest messages of a queue that exceeds its limits."""

    def __init__(self, core: QueueCore, dead_letters: DeadLetterPublisher, demand: Callable[[int, int], int]) -> None:
        """`demand` is that of `DeliveryDispatcher`."""
        self._demand = demand
        self._core = core
        self._dead_letters = dead_letters
        self.largest = 0
        """Upper bound on the size of any message in the queue."""

    def trim(self) -> None:
        """Drop excess messages whose metadata is in memory, and wake the background task if more must go."""
        core = self._core
        for _ in range(MAX_TRIM_PASSES):
            if not (count := self.excess):
                return
            runs = core.backing.drop(count)
            core.counters.dropped += total(runs)
            core.on_overflow(runs)
            self._dead_letters.discard(runs, dead_letters_module.MAXLEN)
            if not runs:
                break
        if self.excess:
            core.wake()

    async def trim_deep(self) -> None:
        """Like `trim`, but also load messages that are only on disk."""
        self.trim()
        if self.excess:
            await self._core.backing.warm_victims()
            self.trim()

    @property
    def excess(self) -> int:
        """Lower bound on the number of ready messages to drop."""
        core = self._core
        if core.spec.overflow != "drop-head" or not limits.has_limit(core.spec):
            return 0
        ready = core.depth._replace(ready=len(core.backing), ready_bytes=core.backing.octets)
        excess = limits.excess(core.spec, ready, self.largest)
        if excess and not core.spec.count_unacked:
            demand = self._demand(ready.ready, ready.ready_bytes)
            return limits.excess(core.spec, limits.without_demand(ready, demand), self.largest)
        return excess
