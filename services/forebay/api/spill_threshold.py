"""Decides when the threshold of `compact-spill` asks for a run, for the operator and for `forebay up`.

- A run is wanted when one backlog has `threshold.size` to pack, or when the Spill is filling and a worthwhile part of
  its memory can be packed. A backlog with its own limit on memory is judged against that limit in the same way.
- A durable subscription of that size asks only for packing. It must not make a run apply an Outfeed's limits sooner.
- A run may leave entries as they are, because they do not shrink or the job may not pack them. After a run that has
  succeeded, the same data therefore starts no other: there must be as much new data as a run is worth.
- What that run has saved counts as new data, since waiting senders can use the room before anyone sees it free.
"""

from collections.abc import Mapping
from typing import Any

from forebay.util.spill_usage import WORTHWHILE_SHARE, SpillUsage


def has_missed_a_service(figures: Mapping[str, Any]) -> bool:
    """Return whether a run has left backlogs only because their service was not running, as during a restart."""
    return bool(figures.get("skipped", {}).get("no-running-service"))


class SpillWatch:
    """Follows a Spill from the start of one run of a Compaction to the next."""

    def __init__(self) -> None:
        self._usage = SpillUsage()
        self._lowest: SpillUsage | None = None
        """The lowest value of each figure since the last run started; None if there was none, or it failed."""

    def observe(self, usage: SpillUsage) -> None:
        """Record the present usage."""
        self._usage = usage
        # Services that cannot be reached report nothing, which does not mean that the Spill is empty.
        if self._lowest and any(usage):
            self._lowest = SpillUsage(*map(min, self._lowest, usage))

    def run_started(self) -> None:
        """Record that a run deals with the present data."""
        self._lowest = self._usage

    def run_failed(self) -> None:
        """Let the same data start another run."""
        self._lowest = None

    def has_new_entries(self, size: int) -> bool:
        """Return whether `size` bytes that a run could pack may have arrived since the last run."""
        growth = self._growth()
        return growth is None or growth.packable_bytes + growth.saved_bytes >= size

    def needs_packing(self, size: int | None) -> bool:
        """Return whether a run that only packs is wanted, given `threshold.size`."""
        is_reached = size is not None and self._usage.subscription_bytes >= size and self.has_new_entries(size)
        return is_reached or self.needs_room

    @property
    def needs_room(self) -> bool:
        """Whether the Spill or a limited backlog is filling, and a run is expected to free a worthwhile part of it."""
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
