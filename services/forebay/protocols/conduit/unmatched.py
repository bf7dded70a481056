"""Warns of accepted samples that nobody received."""

import time
from math import inf

from forebay.util.library_log import LibraryLogger

WARNING_INTERVAL = 60.0
REMEDY = "if they must be stored, use deliver(samples, durable=True), `pub --durable`, or a Shovel's `durable: true`"
DISCARDED = "samples were discarded, because their subscriber left or its queue overflowed"
DISCARD_REMEDY = (
    "only `deliver` and Shovels of release 0.9.0 or later repeat them: use those, or a durable subscription"
)
UNREAD = "a subscription ended with unread samples"
UNREAD_REMEDY = "if samples must outlast their subscriber, use a durable subscription"

log = LibraryLogger(__name__)


class UnmatchedWarning:
    """Logs at most one line per interval."""

    def __init__(self) -> None:
        self._reported = 0
        self._next_at = -inf

    def check(self, total: int) -> None:
        """Warn if the total of unmatched samples has risen since the last warning."""
        now = time.monotonic()
        if total > self._reported and now >= self._next_at:
            log.warning("samples had no subscriber and were discarded", samples=total - self._reported, remedy=REMEDY)
            self._reported = total
            self._next_at = now + WARNING_INTERVAL


class DiscardWarning:
    """Logs at most one line per interval."""

    def __init__(self) -> None:
        self._total = 0
        self._next_at = -inf

    def record(self, uri: str, samples: int) -> None:
        """Warn of samples that were accepted for a subscriber which did not take them."""
        self._total += samples
        now = time.monotonic()
        if now >= self._next_at:
            log.warning(DISCARDED, uri=uri, samples=samples, total=self._total, remedy=DISCARD_REMEDY)
            self._next_at = now + WARNING_INTERVAL
