"""Statistics of a message store and of a queue index."""

from dataclasses import dataclass, field, replace


@dataclass(slots=True)
class StoreStats:
    """A message store's current size, and its counters since it was opened. Sizes are in bytes."""

    messages: int = 0
    flying: int = 0
    """Bytes of messages that have been submitted to the store, but are not committed to disk yet."""
    files: int = 0
    live_bytes: int = 0
    garbage_bytes: int = 0
    reads: int = 0
    """Messages read."""
    read_calls: int = 0
    """Read system calls. Adjacent messages share one."""
    read_bytes: int = 0
    cold_reads: int = 0
    """Messages that were not in the page cache."""
    writes: int = 0
    """Messages written."""
    written_bytes: int = 0
    cancelled: int = 0
    """Messages removed before they were stored."""
    syncs: int = 0
    sync_seconds: float = 0.0
    disk_full: int = 0
    """Batches rejected because the disk was full."""
    gc_runs: int = 0
    gc_bytes: int = 0
    """Live bytes copied by garbage collection."""
    gc_deleted_files: int = 0
    damaged: int = 0
    """Damaged records that were discarded."""
    missing: int = 0
    """Referenced messages that are not in any file."""
    holds: frozenset[str] = field(default=frozenset())
    """The reasons why garbage collection is suspended."""

    def copy(self) -> StoreStats:
        """Return a copy."""
        return replace(self)


@dataclass(slots=True)
class QueueIndexStats:
    """A queue index's counters since it was opened."""

    journal_writes: int = 0
    """Records written to the journal."""
    segment_writes: int = 0
    """Records written to segments."""
    segments_deleted: int = 0
    compactions: int = 0
    """Segment files that were replaced by a copy of their unacknowledged entries."""
    compacted_bytes: int = 0
    checkpoints: int = 0
    syncs: int = 0
    sync_seconds: float = 0.0
    damaged: int = 0
    """Damaged entries discarded after recovery. `RecoveryReport` counts those found during recovery."""
