"""Logging for Forebay's library code, which runs inside users' applications.

It uses only the standard `logging` module.
"""

import logging

ENTRY = "forebay_entry"
"""Attribute of a log record that holds the event and its fields, for structured logs."""


class LibraryLogger:
    """Logs an event with fields. The record's message is `event: name=value ...`."""

    def __init__(self, name: str) -> None:
        self._logger = logging.getLogger(name)

    def info(self, event: str, **fields: object) -> None:
        """Log at the level INFO."""
        self._log(logging.INFO, event, fields)

    def warning(self, event: str, **fields: object) -> None:
        """Log at the level WARNING."""
        self._log(logging.WARNING, event, fields)

    def error(self, event: str, **fields: object) -> None:
        """Log at the level ERROR."""
        self._log(logging.ERROR, event, fields)

    def critical(self, event: str, **fields: object) -> None:
        """Log at the level CRITICAL."""
        self._log(logging.CRITICAL, event, fields)

    def exception(self, event: str, **fields: object) -> None:
        """Log at the level ERROR, with the exception that is being handled."""
        self._log(logging.ERROR, event, fields, exc_info=True)

    def _log(self, level: int, event: str, fields: dict[str, object], exc_info: bool = False) -> None:
        if self._logger.isEnabledFor(level):
            details = " ".join(f"{name}={value!r}" for name, value in fields.items())
            message = f"{event}: {details}" if details else event
            entry = {ENTRY: {**fields, "event": event}}
            self._logger.log(level, message, exc_info=exc_info, extra=entry, stacklevel=3)
