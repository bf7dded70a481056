"""Measures the memory of a Store's queues, and enforces a separate limit for each purpose.

The purposes are cached messages, unacknowledged or delayed messages, and deduplication state.
"""

from collections import Counter
from collections.abc import Sequence
from heapq import nlargest
from itertools import chain, islice
from math import inf
from typing import NamedTuple

from forebay.store.backing.positions import get_levels
from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.queueing.accounting.stored_bytes import StoredBytes
from forebay.store.queueing.live_queue import LiveQueue
from forebay.store.queueing.queue_core import MESSAGE_OVERHEAD, RUN_OVERHEAD

HELD_RUN_OVERHEAD = 900
"""Estimated bytes of memory for tracking one batch of unacknowledged or delayed messages.

It includes the batch's entry in its consumer's list of deliveries, or in the redelivery schedule.
"""
ROTATION = 64
"""Number of idle queues that each memory check measures, least recently measured first.

This lets the message rates of an idle queue decay, which lowers the number of messages that it keeps in memory.
"""
MANY_QUEUES = 16
"""Minimum number of queues at which it is worth freeing each queue's buffers and cached metadata.

A queue keeps a little of both even after its messages are paged out. That matters only if there are many queues.
"""
MAX_SHRUNK = 1000
"""Maximum number of queues whose messages are paged out completely in one step.

It is limited because the resulting index checkpoints compete with commits for the disk.
"""
OVERSHOOT, AFTER_TRIMMING = 1.25, 0.75
"""Multiples of a memory limit: the usage at which a memory check frees memory, and the usage that it aims for.

If the message cache exceeds `OVERSHOOT` times its limit, queues are paged out at once. When a check trims the cache or
the deduplication state, it aims at `AFTER_TRIMMING` times the limit.
"""
MIN_PUBLISHER_BYTES = 4096
"""Bytes of deduplication state that every queue may keep."""


class QueueMemory(NamedTuple):
    """The estimated memory of one queue in bytes, by kind of use."""

    cache: int = 0
    """Bytes of memory for cached message contents and the metadata of ready messages.

    In a queue with an ordering key, it includes the remembered delivery limits of consumers that have left.
    """
    held: int = 0
    publishers: int = 0
    uncommitted: int = 0
    """Bytes of memory for published messages that are not committed yet, and so cannot be paged out.

    They are included in `cache`.
    """

    @classmethod
    def of(cls, queue: LiveQueue) -> QueueMemory:
        """Measure a queue."""
        backing = queue.core.backing
        levels = get_levels(backing)
        order = queue.dispatcher.order
        in_memory = len(backing) - queue.dispatcher.waiting_for_key - sum(level.delta for level in backing.insides())
        held_runs = sum(level.held_runs for level in levels)
        # Parked messages, and those on a `Shelf`, have no metadata here.
        held = backing.unacked - queue.core.parked if held_runs or not levels else 0
        keys = 0 if order is None else order.memory_bytes
        cache = backing.ram_octets + MESSAGE_OVERHEAD * in_memory + RUN_OVERHEAD * sum(level.runs for level in levels)
        if former_shares := queue.dispatcher.consumers.former_shares:
            cache += former_shares.memory_bytes
        failed = queue.dead_letters.memory_bytes + queue.core.errors.memory_bytes
        return cls(
            cache,
            MESSAGE_OVERHEAD * held + HELD_RUN_OVERHEAD * held_runs + failed + keys,
            queue.deduplication.memory_bytes,
            queue.core.uncommitted_bytes,
        )


def target_duration(used: int, allowed: int, durations: Sequence[float]) -> float:
    """Return how many seconds' worth of messages, at its current rates, each queue may keep in memory.

    The result is inf if there is no limit. `used` and `allowed` are in bytes. `durations` holds the current
    `BackingQueue.duration` of each queue.
    """
    ratio = used / allowed
    if ratio < 1:
        return inf
    moving = [duration for duration in durations if duration != inf]
    return sum(moving) / len(moving) / ratio if moving else 0.0


def fair_cap(sizes: Sequence[int], total: float) -> int:
    """Return the highest per-item limit that keeps the sum of `sizes` within `total`.

    Each size above the limit counts as the limit. If the sum already fits, return the largest size, or 0 if there is
    none.
    """
    for at, size in enumerate(sorted(sizes)):
        if size * (len(sizes) - at) > total:
            return int(total / (len(sizes) - at))
        total -= size
    return max(sizes, default=0)


class MemoryMonitor:
    """Tracks the memory use of a Store's queues, and tells each how many messages to keep in memory.

    A check measures the changed queues and a fixed number of others, so idle queues do not make it slower.
    """

    def __init__(self) -> None:
        self._used: dict[LiveQueue, QueueMemory] = {}
        """The last measurement of each running queue, least recently measured first."""
        self._cache = 0
        self.held = 0
        """Bytes of memory for tracking unacknowledged and delayed messages, waiting dead letters and ordering keys.

        It is the total of all queues at the last measurement.
        """
        self.publishers = 0
        """Bytes of deduplication state at the last measurement."""
        self.uncommitted = 0
        """Bytes of published messages that await their commit. A message counts once for each of its queues."""
        self.forgotten = 0
        """Number of times that a queue has dropped a publisher's deduplication state to save memory."""
        self._stored = StoredBytes()
        self._counted: dict[LiveQueue, None] = {}
        """Queues that have changed and must be measured by the next memory check.

        They were moved here from `_changed` when `stored_bytes` counted their new size.
        """
        self._changed: dict[LiveQueue, None] = {}
        self._limited: set[LiveQueue] = set()

    def changed(self, queue: LiveQueue) -> None:
        """Note that a queue's memory use may have changed, so that the next check measures it."""
        self._changed[queue] = None

    def stored_bytes(self) -> Counter[str]:
        """Return the size of the messages in memory or on disk, by virtual host."""
        sizes = self._stored.measure(self._changed)
        self._counted |= self._changed
        self._changed = {}
        return sizes

    def used(self) -> int:
        """Return the bytes that the messages of all queues use."""
        self._measure(self._due())
        return self._cache + self.held

    def unpageable(self) -> int:
        """Return the bytes that paging cannot free, as of the last measurement."""
        return self.held + self.publishers

    def check(self, shares: MemoryShares) -> int:
        """Measure the changed queues and some idle ones, and keep each kind of memory use within `shares`.

        Returns the bytes that messages use.
        """
        self.stored_bytes()
        queues = self._due()
        self._counted = {}
        self._set_targets(self._measure(queues), shares.cache)
        # The targets count messages and follow the rates slowly, so large messages or a burst can outrun them.
        if self._cache > shares.cache * OVERSHOOT:
            self.shrink(shares.cache * AFTER_TRIMMING)
        if self.publishers > shares.publishers:
            self._forget_publishers(shares.publishers * AFTER_TRIMMING)
        if self.held > shares.held or self._limited:
            self._limit_deliveries(shares.held)
        return self._cache + self.held

    def reclaim(self, shares: MemoryShares) -> None:
        """If the caches exceed `shares.cache`, lower the memory targets of all queues, including idle ones.

        The largest queues are also paged out completely, and drop their cached metadata. With fewer than `MANY_QUEUES`
        queues, the method does nothing unless the memory alarm is near. It is needed then, because the metadata alone
        could keep the alarm raised.
        """
        near_alarm = self._cache + self.held > shares.messages * (1 - HYSTERESIS)
        if self._cache > shares.cache and (len(self._used) >= MANY_QUEUES or near_alarm):
            self._set_targets(list(self._used), shares.cache)
            self.shrink(shares.cache)

    def shrink(self, allowed: float) -> None:
        """Page out all messages of the queues with the largest caches, until the caches fit in `allowed` bytes.

        One call pages out at most `MAX_SHRUNK` queues, even if that is not enough.
        """
        excess, shrunk = self._cache - allowed, []
        for queue in nlargest(MAX_SHRUNK, self._used, key=self._used.__getitem__):
            if excess <= 0 or not self._used[queue].cache:
                break
            excess -= self._used[queue].cache
            queue.shrink()
            shrunk.append(queue)
        self._measure(shrunk)

    def _forget_publishers(self, allowed: float) -> None:
        cap = max(fair_cap([used.publishers for used in self._used.values()], allowed), MIN_PUBLISHER_BYTES)
        largest = [queue for queue, used in self._used.items() if used.publishers > cap]
        for queue in largest:
            queue.forget_publishers(cap)
        self._measure(largest)

    def _limit_deliveries(self, allowed: int) -> None:
        """Limit deliveries from queues that exceed a fair share of the memory for unacknowledged messages.

        Delayed and dead-lettered messages count too.
        """
        cap = fair_cap([used.held for used in self._used.values()], allowed * (1 - HYSTERESIS))
        limited = {queue for queue, used in self._used.items() if used.held > cap}
        for queue in limited ^ self._limited:
            queue.limit_deliveries(queue in limited)
        self._limited = limited

    def _due(self) -> list[LiveQueue]:
        return list(dict.fromkeys(chain(self._counted, self._changed, islice(self._used, ROTATION))))

    def _measure(self, queues: Sequence[LiveQueue]) -> list[LiveQueue]:
        """Measure these queues' memory, update the Store's totals, and return the queues that are still running."""
        for queue in queues:
            before = self._used.pop(queue, None) or QueueMemory()
            now = QueueMemory() if queue.ended else self._used.setdefault(queue, QueueMemory.of(queue))
            self._cache += now.cache - before.cache
            self.held += now.held - before.held
            self.uncommitted += now.uncommitted - before.uncommitted
            self.forgotten += queue.deduplication.take_forgotten()
            self.publishers += now.publishers - before.publishers
        return [queue for queue in queues if not queue.ended]

    def _set_targets(self, queues: Sequence[LiveQueue], allowed: int) -> None:
        duration = target_duration(self._cache, allowed, [queue.core.backing.duration for queue in queues])
        for queue in queues:
            queue.update_memory_target(duration)
