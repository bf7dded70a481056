"""Reads the Redis size of backlogs, before and after compaction, from the statistics of a `compact-spill` job."""

from collections.abc import Mapping
from typing import Any, NamedTuple

BEFORE, AFTER = "storedBytesBefore", "storedBytesAfter"
BEFORE_BY_BACKLOG, AFTER_BY_BACKLOG = f"{BEFORE}ByBacklog", f"{AFTER}ByBacklog"


class StoredBytes(NamedTuple):
    """The bytes that backlog entries took in Redis before and after a compaction."""

    before: int
    after: int


def total_stored_bytes(figures: Mapping[str, Any]) -> StoredBytes | None:
    """Return the total Redis size of all backlogs before and after a `compact-spill` job, from its statistics.

    Returns None for other jobs, which do not report these sizes.
    """
    return StoredBytes(figures[BEFORE], figures[AFTER]) if BEFORE in figures and AFTER in figures else None


def stored_bytes_by_backlog(figures: Mapping[str, Any]) -> dict[str, StoredBytes]:
    """Return the size in Redis of each backlog before and after a compaction, from the job's statistics.

    The backlogs that were largest come first.
    """
    before, after = figures.get(BEFORE_BY_BACKLOG, {}), figures.get(AFTER_BY_BACKLOG, {})
    names = sorted(before, key=before.get, reverse=True)
    return {name: StoredBytes(before[name], after.get(name, 0)) for name in names}
