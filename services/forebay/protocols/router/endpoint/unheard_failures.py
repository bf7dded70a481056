"""Logs the failures of sent messages that no `on_event` receives."""

import math

from forebay.protocols.router.events import Undelivered
from forebay.util.library_log import LibraryLogger

LOG_SECONDS = 10.0
"""Minimum time between two entries of a running process."""

log = LibraryLogger(__name__)


class UnheardFailures:
    """Counts the failures in one process. Each entry has their number since the last one, and names the latest."""

    def __init__(self) -> None:
        self._count = 0
        self._latest: Undelivered
        self._next_entry = -math.inf

    def record(self, event: Undelivered) -> None:
        """Count a failure."""
        self._count += 1
        self._latest = event

    def tick(self, now: float) -> None:
        """Log the failures, unless the last entry is recent."""
        if self._count and now >= self._next_entry:
            self._next_entry = now + LOG_SECONDS
            self.flush()

    def flush(self) -> None:
        """Log the failures that have no entry yet."""
        if not self._count:
            return
        event = self._latest
        log.warning(
            "sent messages have failed",
            messages=self._count,
            sender=event.original_marker.sender,
            recipient=event.recipient,
            problem=f"{event.name}: {event.extra}",
            remedy="to handle such failures, start the sending thread with on_event, or use send_confirmed",
        )
        self._count = 0
