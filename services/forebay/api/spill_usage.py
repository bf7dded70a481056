"""Computes the memory usage of a Spill (the Redis that stores backlogs), and describes it when it is filling up."""

from collections.abc import Iterable
from typing import NamedTuple

from forebay.common.sizes import MEBIBYTE

FILLING_PERCENT = 75
WORTHWHILE_SHARE = 1 / 10
UNAVAILABLE_REASON = "SpillUnavailable"
FILLING_REASON = "SpillFilling"
VOLUME_FACTOR = 3
"""Required size of a Spill's volume, as a multiple of its memory.

An append-only file grows to twice the data before it is rewritten, and the rewrite needs a third copy.
"""
REMEDY = (
    "restore the receivers, pack the backlogs with a Compaction that has a threshold, "
    f"or give Redis more memory and a volume of {VOLUME_FACTOR} times that size"
)
VOLUME_REMEDY = f"give its volume {VOLUME_FACTOR} times its memory (spec.managed.storage), and do not restart it before"
REWRITE_REASON = "SpillRewriteFailed"
NAMED_BACKLOGS = 3


class SpillUsage(NamedTuple):
    """The memory usage of a Spill, which is the Redis storage for services' backlogs.

    In a Redis Cluster, the limit and the used memory are those of the fullest server, because it is the first to refuse
    writes.
    """

    limit_bytes: int = 0
    """The Redis server's memory limit in bytes.

    It is 0 if the limit is unknown, if there is none, or if the server is configured as a cache.
    """
    used_bytes: int = 0
    """The server's memory in use, including the data of other services and programs."""
    packable_bytes: int = 0
    """Memory used by the backlog entries that a compaction could compress."""
    saved_bytes: int = 0
    """Additional memory that the compressed backlog entries would take if they were not compressed."""
    limited_bytes: int = 0
    """Memory used by the backlogs that have a memory limit of their own."""
    pressing_limit_bytes: int = 0
    """The smallest memory limit, in bytes, among the backlogs that need a compaction.

    A backlog needs one if it has nearly reached its own memory limit, and enough of it could be compressed. The value
    is 0 if there is no such backlog.
    """
    subscription_bytes: int = 0
    """The largest number of bytes that a compaction could compress in any one durable subscription."""

    @property
    def percent(self) -> int | None:
        """The percentage of the Redis memory limit that is in use; None if there is no known limit."""
        return min(100, 100 * self.used_bytes // self.limit_bytes) if self.limit_bytes else None

    @property
    def is_filling(self) -> bool:
        """Whether the Redis server's memory use has reached the warning threshold, `FILLING_PERCENT` of its limit."""
        return (self.percent or 0) >= FILLING_PERCENT

    @property
    def is_worth_packing(self) -> bool:
        """Whether a compaction is worthwhile: Redis is filling up, and enough of its data could be compressed."""
        return self.is_filling and self.packable_bytes >= self.limit_bytes * WORTHWHILE_SHARE


def limited_usage(limit: int, memory: int, packable: int) -> SpillUsage:
    """Return the `SpillUsage` of one backlog in Redis that has a memory limit of its own.

    `memory` is the backlog's size in bytes, and `packable` is the part of it that a compaction could compress.
    """
    is_pressing = SpillUsage(limit, memory, packable).is_worth_packing
    return SpillUsage(limited_bytes=memory, pressing_limit_bytes=limit if is_pressing else 0)


def combined_usage(reports: Iterable[SpillUsage | None]) -> SpillUsage:
    """Combine the memory reports of several services or Redis servers into one report for their Spill."""
    known = [report for report in reports if report]
    limited = [usage for usage in known if usage.limit_bytes]
    fullest = max(limited, key=lambda usage: usage.used_bytes / usage.limit_bytes, default=SpillUsage())
    return fullest._replace(
        packable_bytes=sum(usage.packable_bytes for usage in known),
        saved_bytes=sum(usage.saved_bytes for usage in known),
        limited_bytes=sum(usage.limited_bytes for usage in known),
        pressing_limit_bytes=min((one.pressing_limit_bytes for one in known if one.pressing_limit_bytes), default=0),
        subscription_bytes=max((usage.subscription_bytes for usage in known), default=0),
    )


def describe_filling(usage: SpillUsage, backlogs: Iterable[tuple[str, int]]) -> str:
    """Return the warning that a Spill's Redis memory is filling up.

    `backlogs` has the name and size in bytes of the largest backlogs, in descending order.
    """
    named = [f"{name} ({nbytes / MEBIBYTE:.1f} MiB)" for name, nbytes in backlogs][:NAMED_BACKLOGS]
    largest = f"; largest backlogs: {', '.join(named)}" if named else ""
    return f"Redis is {usage.percent}% full: {REMEDY}{largest}"
