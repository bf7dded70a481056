"""Formats numbers, times, message bodies and specs for display."""

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlsplit

from forebay.common.printable import printable_text

UNKNOWN = "–"
HIDDEN = "(hidden)"
_SECRET_MAPS = frozenset({"sparkConf", "env", "annotations"})
"""Names of the free-form spec fields whose values are hidden, because users may have put credentials there."""
_HEX_WIDTH = 16
_BINARY = re.compile(rb"[\x00-\x08\x0e-\x1a]")


def format_number(value: float | None, unit: str = "") -> str:
    """Format a metric's value for display. `unit` is `bytes`, `seconds`, `percent`, `rate`, or empty for a count."""
    if value is None:
        return UNKNOWN
    if unit == "bytes":
        return _format_bytes(value)
    if unit == "seconds":
        return _format_seconds(value)
    if unit == "percent":
        return f"{value:.0f}%"
    if unit == "rate":
        return f"{value:,.1f}/s" if 0 < value < 100 else f"{value:,.0f}/s"
    return f"{value:,}" if isinstance(value, int) else f"{value:,.0f}"


def _format_bytes(size: float) -> str:
    units = ["B", "KiB", "MiB", "GiB", "TiB"]
    while size >= 1024 and len(units) > 1:
        size, units = size / 1024, units[1:]
    return f"{size:,.0f} B" if units[0] == "B" else f"{size:,.1f} {units[0]}"


def _format_seconds(seconds: float) -> str:
    for unit, size in (("d", 86_400), ("h", 3600), ("min", 60)):
        if seconds >= 2 * size:
            return f"{seconds / size:,.0f} {unit}"
    return f"{seconds * 1000:.3g} ms" if 0 < seconds < 0.9995 else f"{seconds:.0f} s"


def format_time(seconds: float) -> str:
    """Format a Unix timestamp as a UTC date and time. 0 means never, and gives an empty string."""
    try:
        return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M:%S} UTC" if seconds else ""
    except ValueError, OverflowError, OSError:  # Clients choose some times, such as those of alarms.
        return f"Unix time {seconds:.0f}"


def format_body(body: bytes, limit: int) -> tuple[str, bool]:
    """Format the first `limit` bytes of a message body for display, and return (string, is_text).

    A body that is not text is shown as a hex dump.
    """
    start = body[:limit]
    text: str | None
    try:
        text = start.decode()
    except UnicodeDecodeError as error:
        # The limit may have split the last character.
        is_cut = len(body) > limit and error.reason == "unexpected end of data"
        text = start[: error.start].decode() if is_cut else None
    if text is not None and not _BINARY.search(start):
        return printable_text(text.replace("\r\n", "\n")), True
    rows = (f"{at:06x}  {start[at : at + _HEX_WIDTH].hex(' ')}" for at in range(0, len(start), _HEX_WIDTH))
    return "\n".join(rows), False


def enum_label(enum: Any, value: int) -> str:
    """Return the name of a protobuf enum value in lower case and without its prefix, e.g. `backing off`."""
    if value not in enum.values():
        return str(value)
    return str(enum.Name(value).removeprefix(enum.Name(0).removesuffix("UNSPECIFIED")).lower().replace("_", " "))


def redact(value: Any, key: str = "") -> Any:
    """Return a copy of a spec without the parts that may hold credentials."""
    if key in _SECRET_MAPS and value:
        return dict.fromkeys(value, HIDDEN) if isinstance(value, Mapping) else HIDDEN
    if isinstance(value, Mapping):
        return {name: redact(item, name) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [redact(item) for item in value]
    return _origin(str(value)) if key == "url" else value


def _origin(url: str) -> str:
    try:
        parts = urlsplit(url)
    except ValueError:
        return HIDDEN
    rest = f"/{HIDDEN}" if parts.path.strip("/") or parts.query else ""
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{rest}" if parts.netloc else HIDDEN
