"""Divides a Store's memory limit into shares for everything that grows with its workload. No I/O.

The shares add up to more memory than the workload may use. So as queues, connections and other state fill the memory
budget, the shares that can shrink without losing data do so:

- The shares for message traffic shrink first. Cached messages and unsaved index entries then go to disk sooner, and
  publishers have to wait sooner. They shrink early, because the process keeps much of the memory that it has once used.
- The share for unacknowledged, delayed and dead-lettered messages shrinks only near the memory alarm, because consumers
  notice it. Queues then stop reading ahead, and deliver more slowly.

The share for deduplication never shrinks, because forgetting an ID would let a duplicate in. Its memory counts against
the budget, so other state is refused instead.

The measured size of the program reduces what a Store admits, but not what it keeps. The points at which it forgets IDs
and trims MQTT backlogs follow from the limit alone, so a restart or a failover to a larger program drops nothing.
"""

from dataclasses import dataclass, replace

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import HIGH, headroom, nominal_headroom
from forebay.store.budgets.fractions import BUDGET_SHARE, FLOOR_SHARE, MARGIN_SHARE

MESSAGE_COPIES = 12
"""Ratio of the memory that the Store's workload may use to the largest message size that fits in it.

A message needs a multiple of its size, because it is copied when it is received, stored, replicated and sent.
"""
STREAM_BYTES = 37 << 10
"""Bytes that a gRPC stream costs in the memory budget, without its connection."""
QUEUE_BYTES = 40 << 10
"""Bytes that a queue costs in the memory budget. Each further priority level of a declared queue costs the same."""
LEVEL_BYTES = 16 << 10
"""Bytes that a StoreQueue costs in the memory budget for each priority level beyond its first."""
MAX_CHECK_BYTES = 8 << 20
UNSAVED_MEMORY_DIVISOR = 16
"""The Store's `memory.limit` is divided by this to get the memory for unsaved queue index entries.

An entry stays in memory until a checkpoint saves it.
"""
WORKING_BYTES, MQTT_WORKING_BYTES = 9 << 20, 48 << 20
"""Minimum bytes between a full memory budget and the point where memory pressure begins.

This gap is the process's working memory. A budget that is full of MQTT state needs the larger gap, to store and recover
that state's records. A very small Store gets less than that larger gap.
"""


@dataclass(frozen=True)
class MemoryShares:
    """The division of a Store's memory limit among uses such as caching and deliveries, in bytes."""

    messages: int
    """Bytes of messages in memory at which the memory alarm is raised."""
    cache: int
    """Size of the message cache in bytes. When the messages in memory reach it, queues page messages out to disk."""
    held: int
    """Memory limit in bytes for tracking unacknowledged and delayed messages and waiting dead letters.

    This metadata cannot be paged out to disk.
    """
    publishers: int
    """Bytes for the state that deduplicates published messages."""
    unsaved: int
    """Memory limit in bytes for queue index entries that a checkpoint has not saved yet."""
    intake: int
    """Bytes for published messages that are being received or await their confirm."""
    deliveries: int
    """Bytes for messages that are being read from disk, sent or dead-lettered."""
    largest_message: int
    check_after: int
    """Growth in the queues' memory use, in bytes, after which the Store checks its memory again."""
    budget: int
    """Bytes for all state that cannot be paged out; see `MemoryBudget`."""
    shortfall: int
    """Bytes by which `budget` is smaller than it would be with the smallest program."""
    mqtt_weight: float
    """The factor by which the bytes of MQTT state are multiplied when they are charged to the memory budget.

    It is chosen so that the MQTT state that fills the budget depends only on the Store's memory limit. Below 1 GiB,
    that state is smaller than the budget.
    """

    @classmethod
    def of(cls, spec: StoreSpec) -> MemoryShares:
        """Compute the memory limit of each use, such as caching and deliveries, from a Store's spec."""
        space, watermark = headroom(spec.memory.limit), spec.memory.high_watermark
        nominal = nominal_headroom(spec.memory.limit)
        budget = _budget(space, WORKING_BYTES)
        mqtt = max(nominal // 4, _budget(nominal, MQTT_WORKING_BYTES))
        return cls(
            messages=int(spec.memory.limit * watermark),
            cache=int(space * watermark / 2),
            held=int(space * min(0.1, watermark / 2)),
            publishers=nominal // 10,
            unsaved=spec.memory.limit // UNSAVED_MEMORY_DIVISOR,
            intake=space // 16,
            deliveries=space // 32,
            largest_message=nominal // MESSAGE_COPIES,
            check_after=min(space // 64, MAX_CHECK_BYTES),
            budget=budget,
            shortfall=_budget(nominal, WORKING_BYTES) - budget,
            mqtt_weight=budget / mqtt,
        )

    def within(self, free: float, held: int, *, is_near_alarm: bool) -> MemoryShares:
        """Return a copy of these limits, reduced because only `free` bytes of the memory budget are left.

        The limits for the cache, unsaved index entries and incoming messages shrink. With `is_near_alarm`, so does the
        limit for unacknowledged, delayed and dead-lettered messages. `held` is the bytes that those messages use now.
        """
        room = free - 2 * MARGIN_SHARE * self.budget  # The margins are for small users.
        scale = room / (self.cache + self.unsaved + self.intake)
        floor = self.budget * FLOOR_SHARE

        def reduced(share: int, wanted: float) -> int:
            return int(min(share, max(floor, wanted)))

        cache = reduced(self.cache, self.cache * scale)
        return replace(
            self,
            cache=cache,
            check_after=min(self.check_after, cache // 2),
            unsaved=reduced(self.unsaved, self.unsaved * scale),
            intake=reduced(self.intake, self.intake * scale),
            held=reduced(self.held, held + free) if is_near_alarm else self.held,
        )


def _budget(space: int, working: int) -> int:
    """Return the bytes of state that fit in `space`, and leave `working` bytes before memory pressure begins."""
    return min(int(space * BUDGET_SHARE), round(space * HIGH) - working)
