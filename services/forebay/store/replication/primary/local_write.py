"""Detects a commit that hangs on the primary although test syncs succeed, e.g. on one bad file. No I/O."""

from collections.abc import Iterable
from dataclasses import dataclass

from forebay.store.replication.primary.disk_monitor import DiskMonitor
from forebay.store.replication.primary.link import Link, answer_timeout

TIMEOUTS = 2
"""A write has at least this multiple of the time in which a mirror has to answer."""
SLOWER = 8
"""It may also take this many times as long as the fastest mirror, so that a large commit causes no handover."""


@dataclass(slots=True)
class LocalWrite:
    """The primary's part of one commit. Times are counted in ticks, so that a pause of the process is not included."""

    step: int
    seconds: float = 0.0
    mirror_seconds: float = 0.0
    """Time until the first in-sync mirror had stored the step."""
    excused_seconds: float = 0.0
    """Time that a trim may have cost it."""

    def tick(self, seconds: float, links: Iterable[Link], disk: DiskMonitor) -> None:
        """Note that the write is still in progress."""
        self.seconds += seconds
        self.excused_seconds = max(self.excused_seconds, disk.excused_seconds())
        if not any(link.in_sync and link.answered >= self.step for link in links):
            self.mirror_seconds = self.seconds

    def hangs(self, disk: DiskMonitor) -> bool:
        """Return whether the write has taken far longer than the disk's sync time and the mirrors can explain."""
        unexplained = self.seconds - self.excused_seconds
        return unexplained > max(TIMEOUTS * answer_timeout(disk), SLOWER * (self.mirror_seconds + 1))
