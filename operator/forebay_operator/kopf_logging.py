"""Reduces kopf's logging to messages that call for action."""

import logging
import re

ATTEMPT = re.compile(r"^Request attempt #(\d+) failed; will retry: ")
FIRST_LOGGED_ATTEMPT, LOG_EVERY = 3, 12
"""Limits on logging the attempts of a failing kopf request.

The third attempt is logged, unless access was denied. Every twelfth attempt is also logged, which is about one per
minute.
"""


class RetryLogFilter(logging.Filter):
    """Passes only a sample of kopf's retry messages, as warnings."""

    def filter(self, record: logging.LogRecord) -> bool:
        """Return whether to log the record."""
        found = ATTEMPT.match(record.getMessage())
        if found is None:
            return True
        record.levelno, record.levelname = logging.WARNING, "WARNING"
        # If a whole namespace denies access, `NamespaceAccess` reports that once and stops its watches before long.
        is_first = int(found[1]) == FIRST_LOGGED_ATTEMPT and "APIForbiddenError" not in record.getMessage()
        return is_first or int(found[1]) % LOG_EVERY == 0


def quieten_kopf() -> None:
    """Suppress kopf's per-event, per-retry and startup messages. Call it after log handlers are set up."""
    logging.getLogger("kopf.objects").setLevel(logging.WARNING)
    # Includes its warning that it cannot handle signals, which is expected outside the main thread.
    logging.getLogger("kopf._core.reactor.running").setLevel(logging.ERROR)
    # Retries are logged under many logger names, so the filter goes on the handlers.
    for handler in logging.getLogger().handlers:
        handler.addFilter(RetryLogFilter())
