"""Converts a single JSON value to a scalar column type, and defines which values are valid for each type."""

import math
import re
from datetime import UTC, date, datetime, timedelta, tzinfo
from decimal import Context, Decimal, Inexact, InvalidOperation

import msgspec
import numpy as np

from forebay.api.jobs.table_schema import EPOCH_UNITS, TIME_TYPES, ColumnType

INTEGER_BITS = {"TINYINT": 8, "SMALLINT": 16, "INT": 32, "BIGINT": 64}
PLAUSIBLE_NANOSECONDS = 10**18, 4 * 10**18
"""The range of Unix times, in nanoseconds, for which a number is taken for a time: the years 2001 to 2096."""

_NUMBER = re.compile(r"[-+]?(\d{1,400}(\.\d{0,400})?|\.\d{1,400})([eE][-+]?\d{1,3})?", re.ASCII)
_NON_FINITE = re.compile(r"[-+]?(nan|inf|infinity)", re.IGNORECASE | re.ASCII)
_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_TIME = re.compile(
    rf"({_DATE.pattern}(?:[T ]\d\d(?::\d\d(?::\d\d(?:[.,]\d+)?)?)?|$)) ?(?:(Z|UTC|GMT)|([-+]\d\d(?::?[0-5]\d)?))?"
)
_DOUBTFUL_SECONDS = re.compile(rb'"(?!\s*\d{9,10}(\.\d*)?\s*").*|(19|20)\d\d[01]\d[0-3]\d(\d{4})?')
"""Matches JSON numbers that are too ambiguous to be read as Unix seconds.

For example, `"12.30"` may be a time of day, and `20260301` may be a date.
"""
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_EXACT = Context(prec=1000, traps=[Inexact, InvalidOperation])
_decode_string = msgspec.json.Decoder(str).decode


class MisfitError(ValueError):
    """A JSON value cannot be converted to its column's type.

    The exception's text is an optional detail, and may be empty.
    """


def convert_value(token: bytes, kind: ColumnType, zone: tzinfo) -> object:
    """Convert one JSON value, given as text, to a Python value of the column type `kind`.

    The value must not be `null`. Raises `MisfitError` if it does not fit the type.
    """
    try:
        text = _decode_string(token) if token.startswith(b'"') else token.decode()
    except ValueError, msgspec.DecodeError:
        raise MisfitError("invalid Unicode") from None
    if kind.name == "STRING":
        return text
    text = text.strip()
    if kind.name == "BOOLEAN":
        if text.lower() not in ("true", "false"):
            raise MisfitError
        return text.lower() == "true"
    if kind.name in TIME_TYPES:
        if not _NUMBER.fullmatch(text):
            return _written_time(text, kind, zone)
        if kind.name == "TIMESTAMP" and not kind.epoch_unit and _DOUBTFUL_SECONDS.fullmatch(token):
            raise MisfitError("if it counts from 1970, state its unit, e.g. EPOCH MILLISECONDS")
        return _epoch_time(Decimal(text), kind)
    return _float(text, kind) if kind.name in ("FLOAT", "DOUBLE") else _exact_number(text, kind)


def _number(text: str) -> Decimal:
    if not _NUMBER.fullmatch(text):
        raise MisfitError
    return Decimal(text)


def _exact_number(text: str, kind: ColumnType) -> int | Decimal:
    scaled = _number(text).scaleb(kind.scale, _EXACT)
    if (whole := int(scaled)) != scaled:
        raise MisfitError("too many decimal places")
    if bits := INTEGER_BITS.get(kind.name):
        if -(1 << bits - 1) <= whole < 1 << bits - 1:
            return whole
    elif abs(whole) < 10**kind.precision:
        return Decimal(whole).scaleb(-kind.scale, _EXACT)
    raise MisfitError("out of range")


def _float(text: str, kind: ColumnType) -> float:
    if _NON_FINITE.fullmatch(text):
        return math.nan if "a" in text.lower() else float(text)  # engines disagree on the order of a negative NaN
    exact = _number(text)
    with np.errstate(over="ignore"):
        nearest = np.float32(text) if kind.name == "FLOAT" else float(text)
    if math.isinf(nearest) or (exact and not nearest):
        raise MisfitError("out of range")
    # A fraction is an approximation anyway, but a whole number may be an ID.
    if text.lstrip("+-").isdecimal() and exact not in (int(nearest), Decimal(str(nearest))):
        raise MisfitError("too many digits")
    return float(nearest)


def _epoch_time(number: Decimal, kind: ColumnType) -> date:
    if kind.name == "DATE" and not kind.epoch_unit:
        raise MisfitError("state its unit, e.g. DATE EPOCH DAYS")
    nanoseconds = math.floor(_EXACT.multiply(number, EPOCH_UNITS[kind.epoch_unit or "SECONDS"]))
    first, last = PLAUSIBLE_NANOSECONDS
    for unit in ("SECONDS", "MILLISECONDS", "MICROSECONDS") if nanoseconds < first else ():
        if (
            EPOCH_UNITS[unit] > EPOCH_UNITS[kind.epoch_unit or "SECONDS"]
            and first <= number * EPOCH_UNITS[unit] <= last
        ):
            raise MisfitError(f"it seems to count {unit}")
    try:
        moment = _EPOCH + timedelta(microseconds=nanoseconds // 1000)
    except OverflowError:
        raise MisfitError("outside the years 1 to 9999: check its unit, e.g. EPOCH MILLISECONDS") from None
    return moment.date() if kind.name == "DATE" else moment


def _written_time(text: str, kind: ColumnType, zone: tzinfo) -> date:
    if not (found := (_DATE if kind.name == "DATE" else _TIME).fullmatch(text.upper())):
        raise MisfitError
    try:
        if kind.name == "DATE":
            return date.fromisoformat(text)
        written = datetime.fromisoformat(found[1] + ("Z" if found[2] else found[3] or ""))
        if written.tzinfo:
            return written.astimezone(UTC)
        moment = written.replace(tzinfo=zone).astimezone(UTC)
    except ValueError:
        raise MisfitError from None
    except OverflowError:
        raise MisfitError("outside the years 1 to 9999") from None
    if moment.astimezone(zone).hour != written.hour:
        raise MisfitError(f"no such time in {zone}")
    return moment
