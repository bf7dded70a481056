"""Logs sent messages that have failed, when no `on_event` callback is notified of the failure."""

import math

from forebay.protocols.router.events import Undelivered
from forebay.util.library_log import LibraryLogger

LOG_SECONDS = 10.0
"""The minimum seconds between two log entries about failed messages while a process is running."""

log = LibraryLogger(__name__)


class UnheardFailures:
    """Logs the sent messages whose failure reaches neither a waiting caller nor an `on_event` callback.

    The failures are counted, and each log entry gives their number and describes the latest failure.
    """

    def __init__(self) -> None:
        self._count = 0
        self._latest: Undelivered
        self._next_entry = -math.inf

    def record(self, event: Undelivered) -> None:
        """Count a sent message that has failed, and remember it as the latest failure for the next log entry."""
        self._count += 1
        self._latest = event

    def tick(self, now: float) -> None:
        """Log the failures counted so far, unless the previous log entry is less than `LOG_SECONDS` old."""
        if self._count and now >= self._next_entry:
            self._next_entry = now + LOG_SECONDS
            self.flush()

    def flush(self) -> None:
        """Log one warning for the sent messages that have failed since the previous warning, if there are any."""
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
