"""Gives a value in a condition the type of the expression with which it is compared.

deltalake's queries convert both sides to a common type instead, which selects wrong rows or fails:

- They read a fraction as a DOUBLE. That differs from the FLOAT 0.1, and cannot tell long decimals or integers apart.
- They tell -0.0 from 0.0 in a long list.
- They read a time in nanoseconds, which cover only the years 1678 to 2261.
- They compare no boolean with a number or a text, and no time or date with its number of microseconds or days.
  A number that looks like a year, a date or another unit is refused, because `>` would match every row.
- They take an integer column beside a date for days. That is refused if it holds Unix times or dates such as 20260301.
- They compare intervals by months, then days, then the rest, and a difference of times has only the rest. So any age
  would be less than one day. Here both are added to a time first.
- They convert a text to a number, and fail if it is none. Here a number equals only the same text, and
  is neither greater nor less than a text that is no number. That also holds for a number that is computed.
  An integer such as `042` or `+42` could mean two texts, and is refused.

One kind of text is ordered although it is no number: that which begins with as many digits as the bound has. Released
programs select dates with `born < 2020`, and for such digits the orders of texts and of numbers agree.
"""

import re
from collections.abc import Callable, Sequence
from decimal import Decimal

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.conditions.syntax import TEXT, UNSIGNED, tokenize
from forebay_spark.archive.conditions.times import (
    check_fixed_length,
    check_number_beside_date,
    check_number_beside_text,
)

ORDERINGS = {"<", "<=", ">", ">="}
TEXT_TYPES = pa.string(), pa.large_string(), pa.string_view()
NOT_DAYS = "a number beside a date would count days: convert it, as in to_timestamp_millis(FIELD)"
"""The engine quotes this text in its error if it meets such a number."""

_NUMBER = re.compile(rf"[-+]?{UNSIGNED}")
_VALUE = re.compile(rf"(?:DATE|TIMESTAMP)?{TEXT}|{_NUMBER.pattern}|NULL|TRUE|FALSE", re.IGNORECASE)
_FRACTION = re.compile(r" ?\d*\.\d+")
_YEAR_OR_DAY = r"(?:19|20)\d\d(?:\d\d){0,2}"
_COMPACT_TIME = r"(?:19|20)\d{10}(?:\d\d)?"
_SECONDS_OR_MILLISECONDS = r"\d{10}|\d{13}"
_MAX_DIGITS = 38
_MAX_DAYS = 10_000_000
_NEVER = 2**31 - 1, 2**63 - 1
_TIME = pa.timestamp("us", "UTC")
_EPOCH = "to_timestamp_micros(0)"
_BOOLEANS = {"false": "0", "true": "1"}


def is_value(text: str) -> bool:
    """Return whether a text is one literal."""
    return bool(_VALUE.fullmatch(text))


def is_numeric(kind: pa.DataType) -> bool:
    """Return whether a type holds numbers."""
    return bool(pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind))


class Side:
    """One side of a comparison. A literal has the null type, because it takes that of the other side."""

    def __init__(self, text: str, type_of: Callable[[str], pa.DataType]) -> None:
        self.text = text
        self.is_value = is_value(text)
        self.kind = type_of(text) if text and not self.is_value else pa.null()
        own_kind = type_of(_without_fractions(text)) if self.kind == pa.float64() else self.kind
        self._is_widened = own_kind != self.kind
        """Whether only a fraction has made it a DOUBLE, as in `share * 0.5`."""
        if self._is_widened and own_kind == pa.float32():
            self.text = f"CAST({text} AS FLOAT)"
            self.kind = pa.float32()

    @property
    def is_text(self) -> bool:
        """Whether it is an expression that yields text."""
        return self.kind in TEXT_TYPES

    @property
    def is_number(self) -> bool:
        """Whether it is a number, or an expression that yields one."""
        if self.is_value:
            return bool(_NUMBER.fullmatch(self.text))
        return is_numeric(self.kind)

    @property
    def is_time(self) -> bool:
        """Whether it is a TIMESTAMP literal, or an expression that yields a time."""
        return self.text.upper().startswith("TIMESTAMP") if self.is_value else bool(pa.types.is_timestamp(self.kind))

    @property
    def is_date(self) -> bool:
        """Whether it is a DATE literal, or an expression that yields a date."""
        return self.text.upper().startswith("DATE") if self.is_value else bool(self.kind == pa.date32())

    @property
    def is_span(self) -> bool:
        """Whether it is an interval, or a difference of times."""
        return bool(pa.types.is_interval(self.kind) or pa.types.is_duration(self.kind))

    def beside(self, other: "Side") -> str:
        """Return its text for a comparison with another side."""
        if self.is_value:
            return _typed(self.text, _TIME if self.is_time and other.kind == pa.date32() else other.kind)
        if self.is_time and self.kind.unit == "ns" and not other.is_value:
            return _microseconds(self.text, self.kind)
        if self.kind == pa.date32() and other.is_time:
            return _microseconds(self.text, _TIME if other.is_value else other.kind)
        if pa.types.is_floating(self.kind) and _is_zero(other.text):
            return f"(({self.text}) + CAST(0 AS FLOAT))"  # turns -0.0 into 0.0
        if self.is_span and other.is_span:
            if pa.types.is_interval(self.kind):  # a difference of two times always has a fixed length
                check_fixed_length(self.text)
            return f"({_EPOCH} + ({self.text}))"
        if self.is_number and other.kind == pa.date32():
            check_number_beside_date(self.text)
        if self.is_number and other.is_text:
            check_number_beside_text(self.text)
            return f"CAST({self.text} AS STRING)"
        if self._is_widened and other.kind == pa.float32():
            return f"CAST({self.text} AS FLOAT)"
        return self.text


def equal_sides(left: Side, right: Side) -> tuple[str, str]:
    """Return the texts of two sides that are tested for equality."""
    return left.beside(right), right.beside(left)


def equal_tuples(left: Sequence[Side], right: Sequence[Side]) -> tuple[str, str]:
    """Return the texts of two tuples, or single sides, that are tested for equality. Raises `ValueError`."""
    if len(left) != len(right):
        raise ValueError(f"it compares {len(left)} with {len(right)} values: give both sides the same number")
    if len(left) == 1:
        return equal_sides(left[0], right[0])
    lefts, rights = zip(*map(equal_sides, left, right), strict=True)
    return f"struct({', '.join(lefts)})", f"struct({', '.join(rights)})"  # no CAST may begin a plain tuple


def comparison(left: Side, operator: str, right: Side, *, textual_order: bool = False) -> str:
    """Return the text that compares two sides. With `textual_order`, a number beside a text is ordered as text."""
    ordered = _ordered_as_text if textual_order else _ordered_as_number
    if operator in ORDERINGS and left.is_text and right.is_number:
        return ordered(left.text, operator, right)
    if operator in ORDERINGS and left.is_number and right.is_text:
        return ordered(right.text, mirrored(operator), left)
    first, second = equal_sides(left, right)
    if pa.types.is_integer(left.kind) and right.is_date:
        first = _checked_days(first)
    if left.is_date and pa.types.is_integer(right.kind):
        second = _checked_days(second)
    return f"{first} {operator} {second}"


def mirrored(operator: str) -> str:
    """Return the operator for a comparison whose sides are swapped."""
    return operator.translate(str.maketrans("<>", "><")) if operator in ORDERINGS else operator


def alternatives(sides: Sequence[Side]) -> list[str]:
    """Return the texts of expressions of which one is chosen, so that a value converts no text, time or FLOAT."""
    for leader in sides:
        if leader.is_text or leader.kind in (pa.float32(), pa.date32()) or pa.types.is_timestamp(leader.kind):
            return [side.beside(leader) for side in sides]
    return [side.text for side in sides]


def _checked_days(number: str) -> str:
    """Return an integer that fails with `NOT_DAYS` if it is too large. Only a cast can raise an error in this SQL."""
    is_too_large = f"({number}) > {_MAX_DAYS} AND ({number}) NOT IN {_NEVER}"
    return f"CAST(CASE WHEN {is_too_large} THEN '{NOT_DAYS}' ELSE CAST({number} AS STRING) END AS BIGINT)"


def _is_zero(text: str) -> bool:
    return bool(_NUMBER.fullmatch(text)) and not Decimal(text)


def _without_fractions(text: str) -> str:
    return "".join(" NULL" if _FRACTION.fullmatch(token) else token for token in tokenize(text))


def _ordered_as_text(text: str, operator: str, bound: Side) -> str:
    return f"{text} {operator} CAST({bound.text} AS STRING)"


def _ordered_as_number(text: str, operator: str, bound: Side) -> str:
    check_number_beside_text(bound.text)
    number = _exact(bound.text) if bound.is_value else bound.text
    as_number = f"try_cast({text} AS DECIMAL({_MAX_DIGITS}, 10)) {operator} {number}"
    if not re.fullmatch(r"[1-9]\d*", bound.text):
        return as_number
    begins_alike = f"regexp_like({text}, '^[0-9]{{{len(bound.text)}}}[^0-9]')"
    return f"coalesce({as_number}, CASE WHEN {begins_alike} THEN {text} {operator} '{bound.text}' END)"


def _typed(value: str, kind: pa.DataType) -> str:
    if kind == pa.bool_():
        return f"CAST({value} AS BOOLEAN)"
    if value.lower() in _BOOLEANS and kind in TEXT_TYPES:
        return f"'{value.lower()}'"
    if value.lower() in _BOOLEANS and pa.types.is_integer(kind):
        return _BOOLEANS[value.lower()]
    if _NUMBER.fullmatch(value):
        return _number(value, kind)
    if pa.types.is_timestamp(kind) and (time := re.search(TEXT, value)):
        return _microseconds(time[0], kind)
    if kind == pa.date32() and re.fullmatch(TEXT, value):
        return f"CAST({value} AS DATE)"
    return value


def _number(value: str, kind: pa.DataType) -> str:
    is_integer = value.lstrip("-+").isdecimal()
    if kind in TEXT_TYPES:
        if is_integer and value != str(int(value)):
            raise ValueError(f"{value} is compared with text: write '{value}' or '{int(value)}'")
        return f"'{value}'"
    _check_unit(value, kind)
    if pa.types.is_floating(kind) and _is_zero(value):
        value = value.removeprefix("-")
    if kind == pa.float32():
        return f"CAST('{value}' AS FLOAT)"
    if pa.types.is_decimal(kind) or pa.types.is_integer(kind):
        return _exact(value)
    if not is_integer:
        return value
    if pa.types.is_timestamp(kind):
        return _microseconds(value, kind)
    return f"CAST({value} AS DATE)" if kind == pa.date32() else value


def _check_unit(value: str, kind: pa.DataType) -> None:
    if kind == pa.date32() and re.fullmatch(_YEAR_OR_DAY, value):
        date = f"{value[:4]}-{value[4:6] or '01'}-{value[6:] or '01'}"
        raise ValueError(f"{value} would be a number of days: write a date as '{date}'")
    if kind == pa.date32() and re.fullmatch(_SECONDS_OR_MILLISECONDS, value):
        raise ValueError(f"{value} would be a number of days: write a date as 'YYYY-MM-DD'")
    if pa.types.is_timestamp(kind) and re.fullmatch(
        f"{_YEAR_OR_DAY}|{_COMPACT_TIME}|{_SECONDS_OR_MILLISECONDS}", value
    ):
        raise ValueError(f"{value} would be microseconds, and so in 1970: write a time as '2026-03-01T12:00:00Z'")


def _microseconds(value: str, kind: pa.TimestampType) -> str:
    zone = f'Some("{kind.tz}")' if kind.tz else "None"
    return f"arrow_cast({value}, 'Timestamp(Microsecond, {zone})')"


def _exact(value: str) -> str:
    """The engine itself reads only the integers that fit a BIGINT exactly."""
    if value.lstrip("-+").isdecimal() and abs(int(value)) < 2**63:
        return value
    text = f"{Decimal(value):f}"
    whole, _, fraction = text.lstrip("-").partition(".")
    digits = len(whole + fraction)
    return f"CAST('{text}' AS DECIMAL({digits}, {len(fraction)}))" if digits <= _MAX_DIGITS else value
