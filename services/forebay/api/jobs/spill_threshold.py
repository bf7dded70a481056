"""Decides when a `compact-spill` job should run to compress the backlogs in a Spill (Redis).

The operator and `forebay up` both use these rules:

- A run starts when one backlog has `threshold.size` bytes to compress.
- A run also starts when the Spill is filling up, and a worthwhile part of it can be compressed. The same holds for a
  backlog that nears its own memory limit.
- If a durable subscription reaches the threshold, the run only compresses. It must not drop an Outfeed's entries any
  sooner.
- A run can leave entries uncompressed, because they do not shrink or it may not compress them. So that they do not
  start one run after another, a successful run is repeated only after enough new data has arrived.
- The memory that a run has freed counts as new data, because waiting senders can refill it before the next measurement.
"""

from collections.abc import Mapping
from typing import Any

from forebay.api.spill_usage import WORTHWHILE_SHARE, SpillUsage


def has_missed_a_service(figures: Mapping[str, Any]) -> bool:
    """Return whether a compaction run skipped a backlog because the service that owns it was not running.

    That happens while the service restarts, for example. `figures` holds the run's statistics.
    """
    return bool(figures.get("skipped", {}).get("no-running-service"))


class SpillWatch:
    """Tracks a Spill's memory usage between compaction runs, to decide whether the next run is worthwhile."""

    def __init__(self) -> None:
        self._usage = SpillUsage()
        self._lowest: SpillUsage | None = None
        """The lowest memory usage figures of the Spill since the last compaction run started.

        New data is measured against them. None if there was no run, or it failed.
        """

    def observe(self, usage: SpillUsage) -> None:
        """Record the Spill's current memory usage."""
        self._usage = usage
        # Services that cannot be reached report nothing, which does not mean that the Spill is empty.
        if self._lowest and any(usage):
            self._lowest = SpillUsage(*map(min, self._lowest, usage, strict=False))

    def run_started(self) -> None:
        """Note that a compaction run has started. Later growth is measured from the Spill's current memory usage."""
        self._lowest = self._usage

    def run_failed(self) -> None:
        """Clear the usage baseline after a failed compaction run, so that the same data can trigger another run."""
        self._lowest = None

    def has_new_entries(self, size: int) -> bool:
        """Return whether the Spill may have gained `size` bytes of compressible data since the last compaction."""
        growth = self._growth()
        return growth is None or growth.packable_bytes + growth.saved_bytes >= size

    def needs_packing(self, size: int | None) -> bool:
        """Return whether a compaction should run that only compresses backlogs, and drops no entries.

        `size` is the Compaction's `threshold.size`.
        """
        is_reached = size is not None and self._usage.subscription_bytes >= size and self.has_new_entries(size)
        return is_reached or self.needs_room

    @property
    def needs_room(self) -> bool:
        """Whether the Spill is filling up, and a compaction run would probably free a worthwhile part of it.

        It is also true if the same holds for a backlog that has its own memory limit.
        """
        usage, growth = self._usage, self._growth()
        if growth is None:
            return usage.is_worth_packing or usage.pressing_limit_bytes > 0

        def has_grown(added: int, limit: int) -> bool:
            return min(added, growth.packable_bytes) + growth.saved_bytes >= limit * WORTHWHILE_SHARE

        if usage.is_worth_packing and has_grown(growth.used_bytes, usage.limit_bytes):
            return True
        return usage.pressing_limit_bytes > 0 and has_grown(growth.limited_bytes, usage.pressing_limit_bytes)

    def _growth(self) -> SpillUsage | None:
        if self._lowest is None:
            return None
        return SpillUsage(*(now - lowest for now, lowest in zip(self._usage, self._lowest, strict=True)))
