"""How full a Spill is, and the warning about one that is filling."""

from collections.abc import Iterable
from typing import NamedTuple

from forebay.util.sizes import MEBIBYTE

FILLING_PERCENT = 75
WORTHWHILE_SHARE = 1 / 10
UNAVAILABLE_REASON = "SpillUnavailable"
FILLING_REASON = "SpillFilling"
VOLUME_FACTOR = 3
"""An append-only file grows to twice the data before it is rewritten, and the rewrite needs a third copy."""
REMEDY = (
    "restore the receivers, pack the backlogs with a Compaction that has a threshold, "
    f"or give Redis more memory and a volume of {VOLUME_FACTOR} times that size"
)
VOLUME_REMEDY = f"give its volume {VOLUME_FACTOR} times its memory (spec.managed.storage), and do not restart it before"
REWRITE_REASON = "SpillRewriteFailed"
NAMED_BACKLOGS = 3


class SpillUsage(NamedTuple):
    """The memory of a Spill. Of a Redis Cluster, the fullest server counts, since it is the first to refuse writes."""

    limit_bytes: int = 0
    """0 if it is unknown, or if the server has no limit or is a cache."""
    used_bytes: int = 0
    """Includes the data of other services and programs."""
    packable_bytes: int = 0
    """Memory of the entries that a compaction could pack."""
    saved_bytes: int = 0
    """Additional memory that the packed entries would take unpacked."""
    limited_bytes: int = 0
    """Memory of the backlogs that have a limit of their own on it."""
    pressing_limit_bytes: int = 0
    """The smallest such limit of a backlog that is worth packing; 0 if there is none."""
    subscription_bytes: int = 0
    """The most that a compaction could pack in one durable subscription."""

    @property
    def percent(self) -> int | None:
        """The used part of the memory; None without a limit."""
        return min(100, 100 * self.used_bytes // self.limit_bytes) if self.limit_bytes else None

    @property
    def is_filling(self) -> bool:
        """Whether so much memory is in use that something should be done."""
        return (self.percent or 0) >= FILLING_PERCENT

    @property
    def is_worth_packing(self) -> bool:
        """Whether the memory is filling, and a worthwhile part of it can be packed."""
        return self.is_filling and self.packable_bytes >= self.limit_bytes * WORTHWHILE_SHARE


def limited_usage(limit: int, memory: int, packable: int) -> SpillUsage:
    """Return what the limit of one backlog adds to the usage of its Spill."""
    is_pressing = SpillUsage(limit, memory, packable).is_worth_packing
    return SpillUsage(limited_bytes=memory, pressing_limit_bytes=limit if is_pressing else 0)


def combined_usage(reports: Iterable[SpillUsage | None]) -> SpillUsage:
    """Return the usage of a Spill, given what each of its services or servers reports."""
    known = [each for each in reports if each]
    limited = [each for each in known if each.limit_bytes]
    fullest = max(limited, key=lambda each: each.used_bytes / each.limit_bytes, default=SpillUsage())
    return fullest._replace(
        packable_bytes=sum(each.packable_bytes for each in known),
        saved_bytes=sum(each.saved_bytes for each in known),
        limited_bytes=sum(each.limited_bytes for each in known),
        pressing_limit_bytes=min((each.pressing_limit_bytes for each in known if each.pressing_limit_bytes), default=0),
        subscription_bytes=max((each.subscription_bytes for each in known), default=0),
    )


def describe_filling(usage: SpillUsage, backlogs: Iterable[tuple[str, int]]) -> str:
    """Return the warning, given the name and memory of the largest backlogs in descending order."""
    named = [f"{name} ({nbytes / MEBIBYTE:.1f} MiB)" for name, nbytes in backlogs][:NAMED_BACKLOGS]
    largest = f"; largest backlogs: {', '.join(named)}" if named else ""
    return f"Redis is {usage.percent}% full: {REMEDY}{largest}"
