"""Logs and raises the failures of sent messages, when no `on_event` callback is notified of them."""

import math

from forebay.common.library_log import LibraryLogger
from forebay.protocols.router.endpoint.errors import UndeliveredError
from forebay.protocols.router.events import Undelivered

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


class Losses:
    """Counts the failures that a program must learn of through an exception, because nothing else tells it."""

    def __init__(self) -> None:
        self.raised = 0
        """Number of failures that have been raised so far."""
        self._total = 0
        self._latest: Undelivered

    def record(self, event: Undelivered) -> None:
        """Count a sent message that has failed."""
        self._total += 1
        self._latest = event

    def raise_since(self, raised: int) -> None:
        """Raise `UndeliveredError` if there are failures beyond the first `raised`.

        A caller reads `raised` before it waits, so that all calls that wait for the same message raise its failure.
        """
        if self._total > raised:
            self.raised = self._total
            raise UndeliveredError(self._total - raised, self._latest)
