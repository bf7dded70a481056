"""Reads Delta's own table properties, in every spelling that delta-spark accepts."""

import re
from datetime import timedelta
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from deltalake import DeltaTable

RETENTION_PROPERTY = "delta.deletedFileRetentionDuration"
LOG_RETENTION_PROPERTY = "delta.logRetentionDuration"
DEFAULT_RETENTION = timedelta(days=7)
DEFAULT_LOG_RETENTION = timedelta(days=30)
MIN_RETENTION = timedelta(hours=1)
MAX_RETENTION = timedelta(days=365_000)
CHECKPOINT_VERSIONS = 100
"""Number of versions between checkpoints, unless the table sets `delta.checkpointInterval`."""

_UNITS = ("microsecond", "millisecond", "second", "minute", "hour", "day", "week")
_TERM = re.compile(rf"(-?)\s*(\d+\.?\d*)\s+({'|'.join(_UNITS)})")
_PLAIN_INTERVAL = re.compile(rf"interval \d+ ({'|'.join(_UNITS)})s?")


def retention(table: DeltaTable) -> timedelta:
    """Return how long a data file is kept on storage after a commit has removed it from the table."""
    return _duration(_value(table, RETENTION_PROPERTY)) or DEFAULT_RETENTION


def log_retention(table: DeltaTable) -> timedelta:
    """Return how long old table versions are kept in the Delta log."""
    return _duration(_value(table, LOG_RETENTION_PROPERTY)) or DEFAULT_LOG_RETENTION


def format_interval(duration: timedelta) -> str:
    """Format a duration for a Delta table property, as `interval N seconds`, which every Delta engine can read."""
    return f"interval {duration.total_seconds():.0f} seconds"


def respelled_retention(table: DeltaTable) -> dict[str, str]:
    """Return the retention property in a spelling that deltalake understands, or {} if no change is needed.

    deltalake ignores a value such as "30 days", and uses its default.
    """
    text = table.metadata().configuration.get(RETENTION_PROPERTY, "")
    duration = _duration(text.lower())
    return {RETENTION_PROPERTY: format_interval(duration)} if duration and not _PLAIN_INTERVAL.fullmatch(text) else {}


def cleans_log(table: DeltaTable) -> bool:
    """Return whether the table's properties allow expired versions to be deleted from the Delta log."""
    return _value(table, "delta.enableExpiredLogCleanup") != "false"


def protected_version(table: DeltaTable) -> int:
    """Return the version below which Delta's checkpoint protection applies, or 0 if it is not set.

    The log before that version may only be deleted as a whole.
    """
    return _number(table, "delta.requireCheckpointProtectionBeforeVersion")


def checkpoint_interval(table: DeltaTable) -> int:
    """Return the number of versions between two checkpoints."""
    return _number(table, "delta.checkpointInterval") or CHECKPOINT_VERSIONS


def is_append_only(table: DeltaTable) -> bool:
    """Return whether the table's rows must not change."""
    return _value(table, "delta.appendOnly") == "true"


def has_change_feed(table: DeltaTable) -> bool:
    """Return whether the table has a change data feed, so that deletions must write files with the deleted rows."""
    return (_value(table, "delta.enableChangeDataFeed") or _value(table, "delta.enableChangeDataCapture")) == "true"


def maps_columns(table: DeltaTable) -> bool:
    """Return whether the table uses column mapping, so that columns can have other names in the files."""
    return _value(table, "delta.columnMapping.mode") not in ("", "none")


def _value(table: DeltaTable, name: str) -> str:
    return table.metadata().configuration.get(name, "").lower()


def _number(table: DeltaTable, name: str) -> int:
    text = _value(table, name).removeprefix("+")
    return int(text) if text.isdecimal() else 0


def _duration(text: str) -> timedelta | None:
    terms = [float(sign + amount) * _seconds(unit) for sign, amount, unit in _TERM.findall(text)]
    if not terms:
        return None
    return timedelta(seconds=min(max(sum(terms), MIN_RETENTION.total_seconds()), MAX_RETENTION.total_seconds()))


def _seconds(unit: str) -> float:
    return timedelta(**{f"{unit}s": 1}).total_seconds()
