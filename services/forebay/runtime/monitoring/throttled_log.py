"""Rate-limited logging of warnings, for events that a client could cause often enough to flood the log."""

import time
from collections.abc import Callable, Hashable
from typing import NamedTuple

import structlog

from forebay.runtime.monitoring.logs import log_debug

log = structlog.stdlib.get_logger(__name__)


class LogRate(NamedTuple):
    """A rate limit for logging: at most `entries` log entries in `seconds` seconds."""

    entries: int
    seconds: float


SUMMARY = LogRate(1, 10.0)
"""The log rate limit for summary warnings, each of which reports a total count of events."""
DETAILED = LogRate(100, 60.0)
"""The log rate limit for warnings that each describe a different item, such as one article."""
HOURLY = LogRate(1, 3600.0)
"""A log rate limit of one entry per hour, for warnings about behavior that may be intentional."""
MAX_SUBJECTS = 100


class ThrottledLog:
    """Logs a recurring warning with a rate limit. Occurrences beyond the limit are counted, and logged at debug."""

    def __init__(self, event: str, now: Callable[[], float] = time.monotonic, rate: LogRate = SUMMARY) -> None:
        self._event = event
        self._now = now
        self._rate = rate
        self._interval_end = float("-inf")
        self._logged = 0
        self._suppressed = 0
        self._summary_at = 0.0

    def warn(self, **fields: object) -> bool:
        """Log the warning with `fields`, unless its rate limit is reached. Return whether it was logged."""
        now = self._now()
        if now >= self._interval_end:
            self._interval_end = now + self._rate.seconds
            self._logged = 0
        if self._logged >= self._rate.entries:
            if not self._suppressed:
                self._summary_at = self._interval_end
            self._suppressed += 1
            log_debug(self._event, **fields)
            return False
        self._logged += 1
        log.warning(self._event, **fields)
        return True

    def poll(self) -> None:
        """Log how many warnings the rate limit has suppressed, if the interval in which that happened has ended.

        There is no need to call this if each logged warning already includes a total count of the events.
        """
        if self._suppressed and self._now() >= self._summary_at:
            log.warning("log entries were suppressed", entry=self._event, suppressed=self._suppressed)
            self._suppressed = 0


class NoticeLog:
    """Logs a warning about behavior that may be intentional, at most once an hour for each subject.

    A subject is a key that identifies what the warning is about. At most `MAX_SUBJECTS` subjects are logged per hour.
    """

    def __init__(self, event: str, now: Callable[[], float] = time.monotonic) -> None:
        self._event = event
        self._now = now
        self._interval_end = float("-inf")
        self._subjects: set[Hashable] = set()

    def is_due(self, subject: Hashable) -> bool:
        """Return whether a warning about `subject` may be logged now without exceeding the hourly limits."""
        if (now := self._now()) >= self._interval_end:
            self._interval_end = now + HOURLY.seconds
            self._subjects.clear()
        return subject not in self._subjects and len(self._subjects) < MAX_SUBJECTS

    def warn(self, subject: Hashable, **fields: object) -> None:
        """Log the warning about `subject`, unless it was already logged this hour or too many other subjects were."""
        if self.is_due(subject):
            self._subjects.add(subject)
            log.warning(self._event, **fields)
