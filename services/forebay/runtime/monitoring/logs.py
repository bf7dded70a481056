"""Configures structured logging, with secrets redacted: JSON lines, or colored text on a terminal."""

import logging
import os
import re
import sys
from collections.abc import Hashable, Mapping, MutableMapping
from typing import Any, Literal, TextIO, get_args

import structlog
from structlog.typing import Processor

from forebay.common.errors import SettingsError
from forebay.common.library_log import ENTRY
from forebay.common.printable import printable_text
from forebay.runtime.security.secret import MASK, Secret

Level = Literal["debug", "info", "warning", "error"]
Form = Literal["auto", "json", "console"]

LEVEL_VARIABLE = "FOREBAY_LOG_LEVEL"
OWN_LOGGERS = (logging.getLogger("forebay"), logging.getLogger("forebay_operator"))

SECRET_KEYS = frozenset(
    {
        "password",
        "passwd",
        "secret",
        "secrets",
        "authorization",
        "credentials",
        "private_key",
        "api_key",
        "access_token",
    }
)
USER_INFO = re.compile(r"(?<=://)[^/@\s:]*:[^/@\s]*(?=@)")

log = structlog.stdlib.get_logger("forebay")


class ProcessLevel:
    """The log level of this process: the most detailed one that its services state, or else the default."""

    def __init__(self) -> None:
        self._default = logging.INFO
        self._stated: dict[Hashable, int] = {}

    def reset(self, default: int) -> None:
        """Use `default` until a service states a level."""
        self._default, self._stated = default, {}
        self._apply()

    def state(self, service: Hashable, level: Level | None) -> None:
        """Record the level that a service's resource states, or that it states none."""
        if level:
            self._stated[service] = logging.getLevelNamesMapping()[level.upper()]
        elif self._stated.pop(service, None) is None:
            return
        self._apply()

    def _apply(self) -> None:
        level = min(self._stated.values(), default=self._default)
        # The debug entries of libraries contain whole requests, such as the Secrets that the operator reads.
        logging.getLogger().setLevel(max(level, logging.INFO))
        for logger in OWN_LOGGERS:
            logger.setLevel(level if level < logging.INFO else logging.NOTSET)


process_level = ProcessLevel()


def log_debug(event: str, /, **fields: object) -> None:
    """Log at the level debug. At other levels, this returns before structlog does any work."""
    if OWN_LOGGERS[0].isEnabledFor(logging.DEBUG):
        log.debug(event, **fields)


def configure_logs(default: Level = "info", form: Form = "auto", stream: TextIO | None = None) -> None:
    """Send all logs of the process, including those of libraries, to `stream` (default: standard error).

    The `auto` format is console output on a terminal and JSON otherwise. Call this once, from a program's entry point.
    FOREBAY_LOG_LEVEL overrides the `default` level. Raises `SettingsError` if that variable names no level.
    """
    level = _chosen_level(default)
    stream = stream or sys.stderr
    console = form == "console" or (form == "auto" and stream.isatty())
    handler = logging.StreamHandler(stream)
    handler.setFormatter(
        structlog.stdlib.ProcessorFormatter(
            processors=output_processors(console), foreign_pre_chain=shared_processors()
        )
    )
    logging.getLogger().handlers[:] = [handler]
    process_level.reset(level)
    structlog.configure(
        processors=[
            structlog.stdlib.filter_by_level,
            *shared_processors(),
            structlog.stdlib.ProcessorFormatter.wrap_for_formatter,
        ],
        logger_factory=structlog.stdlib.LoggerFactory(),
        wrapper_class=structlog.stdlib.BoundLogger,
        cache_logger_on_first_use=False,
    )


def _chosen_level(default: Level) -> int:
    name = os.environ.get(LEVEL_VARIABLE) or default
    if name.lower() not in get_args(Level):
        raise SettingsError(f"{LEVEL_VARIABLE} is {name!r}: use one of {', '.join(get_args(Level))}")
    return logging.getLevelNamesMapping()[name.upper()]


def shared_processors() -> list[Processor]:
    """Return the processors that add the level, logger, time and bound values to every entry."""
    return [
        structlog.contextvars.merge_contextvars,
        structlog.stdlib.add_log_level,
        structlog.stdlib.add_logger_name,
        structlog.stdlib.PositionalArgumentsFormatter(),
        structlog.processors.TimeStamper(fmt="iso", utc=True, key="time"),
        structlog.stdlib.ExtraAdder(),
        unpack_library_entry,
    ]


def unpack_library_entry(_logger: object, _method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
    """A structlog processor that restores the event name and fields of a record that `LibraryLogger` has logged.

    The record then looks like an entry that was logged through structlog directly.
    """
    event.update(event.pop(ENTRY, {}))
    return event


def output_processors(console: bool) -> list[Processor]:
    """Return the structlog processors that redact a log entry and render it as console text or JSON.

    Tracebacks are converted to text before the redaction, so that secrets in them are masked too.
    """
    render: list[Processor] = (
        [escape_controls, structlog.dev.ConsoleRenderer()]
        if console
        else [structlog.processors.JSONRenderer(default=str)]
    )
    return [
        structlog.stdlib.ProcessorFormatter.remove_processors_meta,
        structlog.processors.format_exc_info,
        redact,
        *render,
    ]


def escape_controls(_logger: object, _method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
    """Escape control characters in strings. The console renderer already escapes other values with `repr`."""
    return {key: printable_text(value) if isinstance(value, str) else value for key, value in event.items()}


def redact(_logger: object, _method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
    """Mask values with secret-like keys, and credentials in URLs, at any depth."""
    for key, value in event.items():
        event[key] = masked(key, value)
    return event


def masked(key: object, value: Any) -> Any:
    """Return a value with its secrets masked."""
    if isinstance(key, str) and key.lower() in SECRET_KEYS:
        return MASK
    if isinstance(value, str):
        return USER_INFO.sub(MASK, value) if "://" in value else value
    if isinstance(value, Mapping):
        return {name: masked(name, item) for name, item in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        return [masked(None, item) for item in value]
    return MASK if isinstance(value, Secret) else value
