"""Casts each literal in a SQL condition to the type of the expression that it is compared with.

Left alone, deltalake converts both sides to a common type, and then selects the wrong rows or fails. This module
handles the following cases:

- deltalake reads a literal with a fraction as a DOUBLE. The DOUBLE 0.1 differs from the FLOAT 0.1, and a DOUBLE is not
  precise enough for long decimals or integers.
- In a long list of values, deltalake treats -0.0 and 0.0 as different.
- deltalake reads a time as nanoseconds, which cover only the years 1678 to 2261.
- deltalake cannot compare a boolean with a number or a string. Nor can it compare a time with a count of microseconds,
  or a date with a count of days. This module adds the casts. It rejects a number that looks like a year, a date or a
  count in another unit, because `>` would then match every row.
- deltalake reads an integer column as a count of days when it is compared with a date. This module raises an error if
  the column holds Unix times, or dates such as 20260301.
- deltalake compares intervals by their months, then their days, then their remaining time. It stores the difference of
  two times entirely as remaining time, so any age would be less than one day. This module adds both intervals to a
  fixed time and compares the results.
- To compare a string with a number, deltalake converts the string, and fails if it is not numeric. Here a number,
  whether literal or computed, equals only the string with the same spelling. It is neither greater nor less than a
  nonnumeric string. An integer such as `042` or `+42` has two possible spellings, and is rejected.

The last rule has one exception, because existing programs select date strings with conditions such as `born < 2020`. A
string that begins with exactly as many digits as the number has is compared with it as text. For equally many digits,
text order and numeric order agree.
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
"""Error text for an integer that is compared with a date, but is too large to be a count of days.

The generated SQL casts this text to a number on purpose, so that it appears in deltalake's error message.
"""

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
    """The left or right operand of a SQL comparison, with its text and its Arrow type.

    A literal gets Arrow's null type here, because its real type depends on the opposite operand.
    """

    def __init__(self, text: str, type_of: Callable[[str], pa.DataType]) -> None:
        self.text = text
        self.is_value = is_value(text)
        self.kind = type_of(text) if text and not self.is_value else pa.null()
        own_kind = type_of(_without_fractions(text)) if self.kind == pa.float64() else self.kind
        self._is_widened = own_kind != self.kind
        """Whether the SQL expression has the type DOUBLE only because it contains a decimal literal.

        An example is `share * 0.5`, where `share` is a FLOAT column.
        """
        if self._is_widened and own_kind == pa.float32():
            self.text = f"CAST({text} AS FLOAT)"
            self.kind = pa.float32()

    @property
    def is_text(self) -> bool:
        """Whether this operand of a SQL comparison has a string type. This is false for a literal."""
        return self.kind in TEXT_TYPES

    @property
    def is_number(self) -> bool:
        """Whether this operand of a SQL comparison is a numeric literal or has a numeric type."""
        if self.is_value:
            return bool(_NUMBER.fullmatch(self.text))
        return is_numeric(self.kind)

    @property
    def is_time(self) -> bool:
        """Whether this side is a TIMESTAMP literal, or an expression that yields a time."""
        return self.text.upper().startswith("TIMESTAMP") if self.is_value else bool(pa.types.is_timestamp(self.kind))

    @property
    def is_date(self) -> bool:
        """Whether this operand of a SQL comparison is a DATE literal or has the type DATE."""
        return self.text.upper().startswith("DATE") if self.is_value else bool(self.kind == pa.date32())

    @property
    def is_span(self) -> bool:
        """Whether this operand of a SQL comparison is a duration: an INTERVAL, or a difference of two times."""
        return bool(pa.types.is_interval(self.kind) or pa.types.is_duration(self.kind))

    def beside(self, other: Side) -> str:
        """Return the SQL of this operand, with the casts that are needed to compare it with `other`."""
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
    """Return the SQL of both sides of an equality test, cast to matching types."""
    return left.beside(right), right.beside(left)


def equal_tuples(left: Sequence[Side], right: Sequence[Side]) -> tuple[str, str]:
    """Return the SQL for both operands of an equality test such as `(a, b) = (1, 2)`, with casts added.

    Each operand is a tuple or a single value. Raises `ValueError`.
    """
    if len(left) != len(right):
        raise ValueError(f"it compares {len(left)} with {len(right)} values: give both sides the same number")
    if len(left) == 1:
        return equal_sides(left[0], right[0])
    lefts, rights = zip(*map(equal_sides, left, right, strict=False), strict=True)
    return f"struct({', '.join(lefts)})", f"struct({', '.join(rights)})"  # no CAST may begin a plain tuple


def comparison(left: Side, operator: str, right: Side, *, textual_order: bool = False) -> str:
    """Return the SQL for `left operator right`, with the casts that make the two types comparable.

    If `<`, `<=`, `>` or `>=` compares a string with a number, the order is numeric. With `textual_order`, the number is
    converted to a string instead.
    """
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
    """Return the SQL for each possible result of a CASE or COALESCE expression, with casts added.

    If one result has a text, date, time or FLOAT type, the literal results are cast to that type. Otherwise deltalake's
    SQL engine would convert in the opposite direction.
    """
    for leader in sides:
        if leader.is_text or leader.kind in (pa.float32(), pa.date32()) or pa.types.is_timestamp(leader.kind):
            return [side.beside(leader) for side in sides]
    return [side.text for side in sides]


def _checked_days(number: str) -> str:
    """Wrap a SQL integer expression so that the query fails if the value is too large for a count of days.

    The largest INT and BIGINT values are accepted, because they commonly mean "never".

    The error contains the text `NOT_DAYS`. It is triggered by an invalid cast, because deltalake's SQL has no other way
    to raise an error.
    """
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
    """Cast a numeric literal to DECIMAL if needed, since the engine reads only BIGINT literals exactly.

    A literal with too many digits for a DECIMAL is returned unchanged.
    """
    if value.lstrip("-+").isdecimal() and abs(int(value)) < 2**63:
        return value
    text = f"{Decimal(value):f}"
    whole, _, fraction = text.lstrip("-").partition(".")
    digits = len(whole + fraction)
    return f"CAST('{text}' AS DECIMAL({digits}, {len(fraction)}))" if digits <= _MAX_DIGITS else value
