"""Types of arguments: local paths, and durations and sizes as in resources."""

from argparse import ArgumentTypeError
from datetime import timedelta
from pathlib import Path

from forebay.api.quantities import parse_duration, parse_size
from forebay_spark.runtime.paths import parse_local_path


def local_path(text: str) -> Path:
    """A path that is not a URI. Raises `ArgumentTypeError`."""
    try:
        return parse_local_path(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def duration(text: str) -> timedelta:
    """A duration such as `10d`. Raises `ArgumentTypeError`."""
    try:
        return parse_duration(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def size(text: str) -> int:
    """Octets of a size such as `10MB`. Raises `ArgumentTypeError`."""
    try:
        byte_count = parse_size(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None
    if byte_count == 0:
        raise ArgumentTypeError(f"{text!r} is nothing; give 1B or more")
    return byte_count
