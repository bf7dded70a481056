"""Warns of accepted samples that nobody received."""

import time
from math import inf

from forebay.common.library_log import LibraryLogger

WARNING_INTERVAL = 60.0
REMEDY = "if they must be stored, use deliver(samples, durable=True), `pub --durable`, or a Shovel's `durable: true`"
DISCARDED = "samples were discarded, because their subscriber left or its queue overflowed"
DISCARD_REMEDY = "only `deliver` and Shovels repeat them: use those, or a durable subscription"
UNREAD = "a subscription ended with unread samples"
UNREAD_REMEDY = "if samples must outlast their subscriber, use a durable subscription"

log = LibraryLogger(__name__)


class UnmatchedWarning:
    """Logs a warning about samples that had no subscriber, at most once per `WARNING_INTERVAL`."""

    def __init__(self) -> None:
        self._reported = 0
        self._next_at = -inf

    def check(self, total: int) -> None:
        """Log a warning if `total`, the count of samples without a subscriber, has risen since the last warning.

        Nothing is logged within `WARNING_INTERVAL` seconds of that warning.
        """
        now = time.monotonic()
        if total > self._reported and now >= self._next_at:
            log.warning("samples had no subscriber and were discarded", samples=total - self._reported, remedy=REMEDY)
            self._reported = total
            self._next_at = now + WARNING_INTERVAL


class ThrottledWarning:
    """Logs a rate-limited warning with the total number of samples that had one particular problem."""

    def __init__(self, event: str) -> None:
        self._event = event
        self._total = 0
        self._next_at = -inf

    def record(self, samples: int, **fields: str) -> None:
        """Add `samples` to the total, and log a warning unless one was logged in the last `WARNING_INTERVAL`."""
        self._total += samples
        now = time.monotonic()
        if now >= self._next_at:
            log.warning(self._event, samples=samples, total=self._total, **fields)
            self._next_at = now + WARNING_INTERVAL
