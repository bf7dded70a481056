"""A rate-limited warning, for events that a sender can cause at any rate."""

import time
from collections.abc import Callable, Hashable
from typing import NamedTuple

import structlog

log = structlog.stdlib.get_logger(__name__)


class LogRate(NamedTuple):
    """The maximum number of entries per interval."""

    entries: int
    seconds: float


SUMMARY = LogRate(1, 10.0)
"""For warnings that state a total."""
DETAILED = LogRate(100, 60.0)
"""For warnings that each have a subject of their own, such as an article."""
HOURLY = LogRate(1, 3600.0)
"""For warnings about something that may be intended."""
MAX_SUBJECTS = 100


class ThrottledLog:
    """Logs one kind of warning up to a limit per interval."""

    def __init__(self, event: str, now: Callable[[], float] = time.monotonic, rate: LogRate = SUMMARY) -> None:
        self._event = event
        self._now = now
        self._rate = rate
        self._interval_end = float("-inf")
        self._logged = 0
        self._suppressed = 0
        self._summary_at = 0.0

    def warn(self, **fields: object) -> bool:
        """Log the warning unless the limit is reached, and return whether it was logged."""
        now = self._now()
        if now >= self._interval_end:
            self._interval_end = now + self._rate.seconds
            self._logged = 0
        if self._logged >= self._rate.entries:
            if not self._suppressed:
                self._summary_at = self._interval_end
            self._suppressed += 1
            return False
        self._logged += 1
        log.warning(self._event, **fields)
        return True

    def poll(self) -> None:
        """Log how many entries were left out, once their interval is over. Warnings with a total do not need this."""
        if self._suppressed and self._now() >= self._summary_at:
            log.warning("log entries were suppressed", entry=self._event, suppressed=self._suppressed)
            self._suppressed = 0


class NoticeLog:
    """Logs a warning about something that may be intended: once an hour for each subject, and for only a few."""

    def __init__(self, event: str, now: Callable[[], float] = time.monotonic) -> None:
        self._event = event
        self._now = now
        self._interval_end = float("-inf")
        self._subjects: set[Hashable] = set()

    def is_due(self, subject: Hashable) -> bool:
        """Return whether `warn` would log."""
        if (now := self._now()) >= self._interval_end:
            self._interval_end = now + HOURLY.seconds
            self._subjects.clear()
        return subject not in self._subjects and len(self._subjects) < MAX_SUBJECTS

    def warn(self, subject: Hashable, **fields: object) -> None:
        """Log the warning if it is due."""
        if self.is_due(subject):
            self._subjects.add(subject)
            log.warning(self._event, **fields)
