"""Detects that the primary is stuck while writing a commit to its own disk. No I/O.

The periodic test syncs of the disk can miss this, for example if only one file is affected.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from forebay.store.replication.primary.disk_monitor import DiskMonitor
from forebay.store.replication.primary.link import Link, answer_timeout

TIMEOUTS = 2
"""How long a write to the primary's own disk may take before it counts as stuck.

The value is a multiple of the timeout for a mirror's answer.
"""
SLOWER = 8
"""The primary's write of a commit may take this many times as long as the fastest mirror's.

Only a slower write can count as stuck. A large commit, which is slow on all replicas, thus causes no failover.
"""


@dataclass(slots=True)
class LocalWrite:
    """Measures how long the primary takes to write one commit to its own disk.

    The times are summed from calls of `tick` instead of being read from a clock. Time during which the process was
    paused therefore does not count.
    """

    step: int
    seconds: float = 0.0
    mirror_seconds: float = 0.0
    """Seconds that the fastest in-sync mirror took to store the commit that the primary is writing."""
    excused_seconds: float = 0.0
    """Seconds of this write's duration that may be due to trimming the write-ahead log, not to a fault."""

    def tick(self, seconds: float, links: Iterable[Link], disk: DiskMonitor) -> None:
        """Add `seconds` to the measured duration of the primary's disk write, which is still in progress.

        `mirror_seconds` grows along with it, until an in-sync mirror has stored the same commit.
        """
        self.seconds += seconds
        self.excused_seconds = max(self.excused_seconds, disk.excused_seconds())
        if not any(link.in_sync and link.answered >= self.step for link in links):
            self.mirror_seconds = self.seconds

    def hangs(self, disk: DiskMonitor) -> bool:
        """Return whether the primary's disk write seems stuck.

        That is so if it has taken far longer than both the disk's recent syncs and the mirrors' writes.
        """
        unexplained = self.seconds - self.excused_seconds
        return unexplained > max(TIMEOUTS * answer_timeout(disk), SLOWER * (self.mirror_seconds + 1))
