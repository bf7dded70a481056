"""Warns when `drained` has succeeded for samples that nobody received."""

import time
from math import inf

from forebay.util.library_log import LibraryLogger

WARNING_INTERVAL = 60.0
REMEDY = "if they must be stored, use deliver(samples, durable=True), `pub --durable`, or a Shovel's `durable: true`"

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
