"""Parses and formats durations and sizes, such as `5m` and `10MB`."""

import re
from datetime import timedelta
from fractions import Fraction
from math import ceil

DURATION_PATTERN = r"^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"
SIZE_PATTERN = r"^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$"

_DURATION = re.compile(DURATION_PATTERN)
_SIZE = re.compile(SIZE_PATTERN)
_LOOSE_SIZE = re.compile(r"([0-9]{1,15})\s*([kmgt]?)(i?)b?", re.IGNORECASE)
_MILLISECOND = timedelta(milliseconds=1)
_DURATION_UNITS = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}
_SIZE_UNITS: dict[str, int] = {"B": 1} | {
    f"{prefix}{infix}": base ** (power + 1)
    for infix, base in (("B", 1000), ("iB", 1024))
    for power, prefix in enumerate("KMGT")
}


def parse_duration(text: str) -> timedelta:
    """Parse a duration such as `30s` or `1h30m`: integers with the units d, h, m, s and ms, largest first.

    Raises `ValueError`, with a remedy in its message.
    """
    match = _DURATION.fullmatch(text)
    if not match or not text:
        remedy = (
            f"write {text}s if you mean seconds"
            if text.isdecimal()
            else "use a number with a unit, e.g. 30s, 5m or 10d"
        )
        raise ValueError(f"{text!r} is not a duration; {remedy}")
    amounts = (int(part.rstrip("dhms")) if part else 0 for part in match.groups())
    return timedelta(milliseconds=sum(a * u for a, u in zip(amounts, _DURATION_UNITS.values(), strict=True)))


def format_duration(value: timedelta) -> str:
    """Format a non-negative duration with the largest possible units, such as `1m30s`, truncated to milliseconds."""
    rest = value // _MILLISECOND
    parts = []
    for unit, milliseconds in _DURATION_UNITS.items():
        amount, rest = divmod(rest, milliseconds)
        if amount:
            parts.append(f"{amount}{unit}")
    return "".join(parts) or "0s"


def parse_size(text: str) -> int:
    """Parse a number with a unit, and return the number of bytes, rounded up.

    Units are B, KB, MB, GB, TB (powers of 1000) and KiB, MiB, GiB, TiB (powers of 1024), or as in Kubernetes k, M, G,
    T and Ki, Mi, Gi, Ti. Raises `ValueError`, with a remedy in its message.
    """
    match = _SIZE.fullmatch(text)
    if not match:
        raise ValueError(f"{text!r} is not a size; {_size_remedy(text)}")
    unit = match[2].replace("k", "K").removesuffix("B") + "B"
    return ceil(Fraction(match[1]) * _SIZE_UNITS[unit])


def format_size(size: int) -> str:
    """Format a number of bytes with the largest unit that divides it exactly."""
    unit = max((unit for unit, factor in _SIZE_UNITS.items() if size % factor == 0), key=_SIZE_UNITS.__getitem__)
    return f"{size // _SIZE_UNITS[unit]}{unit}" if size else "0B"


def _size_remedy(text: str) -> str:
    match = _LOOSE_SIZE.fullmatch(text.strip())
    if not match:
        return "use a number with a unit, e.g. 10MB or 16MiB"
    prefix = match[2].upper()
    return f"write {match[1]}{prefix}{'i' if prefix and match[3] else ''}B"
