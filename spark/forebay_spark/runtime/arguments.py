"""Argparse types for local paths, and for durations and sizes in the syntax that resources use."""

from argparse import ArgumentTypeError
from datetime import timedelta
from pathlib import Path

from forebay.api.quantities import parse_duration, parse_size
from forebay_spark.runtime.paths import parse_local_path


def local_path(text: str) -> Path:
    """Parse a path. Raises `ArgumentTypeError` for a URI."""
    try:
        return parse_local_path(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def duration(text: str) -> timedelta:
    """Parse a duration such as `10d`. Raises `ArgumentTypeError`."""
    try:
        return parse_duration(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def size(text: str) -> int:
    """Parse a size such as `10MB` into bytes. Raises `ArgumentTypeError`."""
    try:
        byte_count = parse_size(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None
    if byte_count == 0:
        raise ArgumentTypeError(f"invalid size {text!r}: must be at least 1B")
    return byte_count
