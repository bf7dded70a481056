"""A rate-limited warning, for events that a sender can cause at any rate."""

import time
from collections.abc import Callable

import structlog

MAX_ENTRIES = 100
"""Maximum number of entries per interval."""
INTERVAL_SECONDS = 60.0

log = structlog.stdlib.get_logger(__name__)


class ThrottledLog:
    """Logs one kind of warning up to a limit per interval, and then how many were left out."""

    def __init__(self, event: str, now: Callable[[], float] = time.monotonic) -> None:
        self._event = event
        self._now = now
        self._started = 0.0
        self._count = 0

    def warn(self, **fields: object) -> None:
        """Log the warning, unless the limit is reached."""
        self.poll()
        if not self._count:
            self._started = self._now()
        self._count += 1
        if self._count <= MAX_ENTRIES:
            log.warning(self._event, **fields)

    def poll(self) -> None:
        """End the interval if it is over. Call periodically, so that the summary does not wait for the next warning."""
        if self._count and self._now() - self._started >= INTERVAL_SECONDS:
            if self._count > MAX_ENTRIES:
                log.warning("log entries were suppressed", entry=self._event, suppressed=self._count - MAX_ENTRIES)
            self._count = 0
