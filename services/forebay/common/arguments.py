"""Validates and converts the arguments passed to Forebay's client libraries.

A wrong type or value thus raises an error in the call that passed it.
"""

import math
import operator
import os
import sys
from collections.abc import Callable
from datetime import timedelta
from decimal import Decimal
from numbers import Real
from pathlib import Path
from typing import Any

from forebay.common.errors import ArgumentError

Seconds = float | timedelta
"""A duration: a number of seconds, or a `timedelta`."""
Directory = str | os.PathLike[str]
Body = bytes | bytearray | memoryview | str
"""A payload. Text is encoded as UTF-8."""

MAX_UINT32 = 2**32 - 1
MAX_UINT64 = 2**64 - 1
MAX_NAME_LENGTH = 255


def as_seconds(name: str, value: Seconds, low: float = 0, high: float = math.inf) -> float:
    """Return a duration in seconds. Raises `TypeError` or `ArgumentError`."""
    seconds: Any = value.total_seconds() if isinstance(value, timedelta) else value
    if not issubclass(type(seconds), Real | Decimal):
        raise TypeError(f"{name} is {value!r}: use a number of seconds or a timedelta")
    if not low <= seconds <= high:
        raise ArgumentError(name, f"is {value!r}: use {_describe_range(low, high)} seconds")
    return float(seconds)


def as_integer(name: str, value: int, low: int = 0, high: float = math.inf) -> int:
    """Return a whole number within a range. Raises `TypeError` or `ArgumentError`."""
    given: Any = value
    if isinstance(given, float) and (given.is_integer() or given == math.inf):  # such as 1e6 bytes, or no limit
        given = int(min(given, sys.maxsize))
    try:
        number = operator.index(given)
    except TypeError:
        raise TypeError(f"{name} is {value!r}: use an integer") from None
    if not low <= number <= high:
        raise ArgumentError(name, f"is {value}: use {_describe_range(low, high)}")
    return number


def as_bytes(name: str, value: Body) -> bytes:
    """Return a payload as bytes. Raises `TypeError`."""
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return value.encode()
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    raise TypeError(f"{name} is of type {type(value).__name__}: use bytes or str, e.g. from json.dumps")


def as_name(name: str, value: str) -> str:
    """Check the type and length of a short string argument, such as a queue name or routing key, and return it.

    `value` is the string to check, and `name` is the argument's name for error messages. Raises `TypeError` or
    `ArgumentError`.
    """
    if not isinstance(value, str):
        raise TypeError(f"{name} is {value!r}: use a str")
    if len(value) > MAX_NAME_LENGTH:
        raise ArgumentError(name, f"has {len(value)} characters: use at most {MAX_NAME_LENGTH}")
    return value


def as_tls_directory(tls: Directory | None) -> Path | None:
    """Return the certificate directory, or None for a connection without TLS. Raises `TypeError`."""
    if not tls:
        return None
    if not isinstance(tls, str | os.PathLike):
        raise TypeError(f"tls is {tls!r}: use the path of a directory with tls.crt, tls.key and ca.crt")
    # Absolute, because renewed certificates are loaded later, perhaps from another working directory.
    return Path(tls).expanduser().absolute()


def check_fields(settings: object, convert: Callable[..., object], *names: str, **limits: float) -> None:
    """Replace each named field of the frozen dataclass `settings` with its checked and converted value.

    `convert` is called with the field's name, its value and `limits`. Call this from `__post_init__`.
    """
    for name in names:
        object.__setattr__(settings, name, convert(name, getattr(settings, name), **limits))


def _describe_range(low: float, high: float) -> str:
    return f"at least {low}" if high == math.inf else f"{low} to {high}"
