"""Argparse types for paths, URIs and Spark properties, and for durations and sizes in the syntax that resources use."""

from argparse import ArgumentTypeError
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

from forebay.api.quantities import parse_duration, parse_size
from forebay_spark.runtime.locations import Location, parse_local_path


def local_path(text: str) -> Path:
    """Parse a path or a `file:` URI. Raises `ArgumentTypeError`."""
    try:
        return parse_local_path(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def location(text: str) -> Location:
    """Parse a path, or a URI such as `file:` or `s3a:`. Raises `ArgumentTypeError`."""
    try:
        return Location.parse(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def spark_property(text: str) -> tuple[str, str]:
    """Parse a Spark property given as `spark.NAME=VALUE`. Raises `ArgumentTypeError`.

    The error's text omits the value, which may be a secret.
    """
    key, separator, value = text.partition("=")
    if not separator or not key.startswith("spark."):
        raise ArgumentTypeError(f"invalid property {key!r}: specify spark.NAME=VALUE")
    return key, value


def duration(text: str) -> timedelta:
    """Parse a duration such as `10d`. Raises `ArgumentTypeError`."""
    try:
        return parse_duration(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def duration_between(shortest: str, longest: str) -> Callable[[str], timedelta]:
    """Return a parser of durations in a range, which raises `ArgumentTypeError`."""

    def parse(text: str) -> timedelta:
        if not duration(shortest) <= (value := duration(text)) <= duration(longest):
            raise ArgumentTypeError(f"{text} is out of range: use {shortest} to {longest}")
        return value

    return parse


def moment(text: str) -> datetime:
    """Parse an ISO 8601 date or time, which is in UTC unless it has an offset. Raises `ArgumentTypeError`."""
    try:
        parsed = datetime.fromisoformat(text.strip().upper())
        return parsed.astimezone(UTC) if parsed.tzinfo else parsed.replace(tzinfo=UTC)
    except ValueError, OverflowError:
        raise ArgumentTypeError(f"invalid time {text!r}: use e.g. 2026-03-01 or 2026-03-01T12:00Z") from None


def size(text: str) -> int:
    """Parse a size such as `10MB` into bytes. Raises `ArgumentTypeError`."""
    try:
        byte_count = parse_size(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None
    if byte_count == 0:
        raise ArgumentTypeError(f"invalid size {text!r}: must be at least 1B")
    return byte_count
