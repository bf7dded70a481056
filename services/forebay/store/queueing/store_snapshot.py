"""Store-wide statistics, as opposed to those of a single queue."""

from collections.abc import Sequence
from dataclasses import dataclass

from forebay.msgstore import StoreStats
from forebay.msgstore.queue_index.usage import Usage
from forebay.pb.store.v1 import store_pb2 as pb


@dataclass(frozen=True)
class StoreSnapshot:
    """Store-wide statistics at one instant. Disk and memory values are in bytes."""

    persistent: StoreStats
    transient: StoreStats
    index_writes: int
    index_syncs: int
    index_sync_seconds: float
    unconfirmed: int
    """Number of messages that await their confirm."""
    disk_free: int
    disk_limit: int
    """The free disk space, in bytes, below which the disk alarm is raised."""
    memory: int
    """Memory used by messages."""
    memory_limit: int
    """Memory use above which the memory alarm is raised."""
    alarms: Sequence[pb.Alarm]
    resident: int = 0
    """Resident memory of the process."""
    resident_limit: int = 0
    """The limit in bytes on the process's resident memory; 0 if other services share the process."""
    publisher_bytes: int = 0
    """Bytes of memory that the queues use to detect duplicate messages."""
    publishers_forgotten: int = 0
    indexes: Usage = Usage()  # noqa: RUF009 - it is immutable
    """The disk space and memory that the indexes of all queues use.

    It includes queues that are still on disk but no longer configured.
    """
    reserve: int = 0
    """Bytes of disk space kept in reserve, so that messages can still be consumed when the volume is full."""
