"""Gives the values in a condition the type of the expression with which they are compared.

deltalake's queries convert both sides to a common type instead, which selects wrong rows or fails:

- They read a fraction as a DOUBLE. That differs from the FLOAT 0.1, and cannot tell long decimals or integers apart.
- They read a time in nanoseconds, which cover only the years 1678 to 2261.
- They compare no boolean with a number or a text, and no time or date with its number of microseconds or days.
- They convert a text to a number, and fail if it is none. Here a number equals only the same text, and
  is neither greater nor less than a text that is no number.

One kind of text is ordered although it is no number: that which begins with as many digits as the bounds have. Released
programs select dates with `born < 2020`, and for such digits the orders of texts and of numbers agree.
"""

import re
from decimal import Decimal

import pyarrow as pa  # type: ignore[import-untyped]

TEXT = r"'(?:[^']|'')*'"
NUMBER = r"[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,3})?"
VALUE = rf"(?:(?:(?:DATE|TIMESTAMP)\s*)?{TEXT}|{NUMBER}|(?:NULL|TRUE|FALSE)\b)"
NAME = r'(?:[^\W\d][\w.]*|"[^"]*")'

_MAX_DIGITS = 38
_TEXT_TYPES = pa.string(), pa.large_string(), pa.string_view()
_BOOLEANS = {"false": "0", "true": "1"}
_VALUE_OR_NAME = re.compile(f"({VALUE})|{NAME}", re.IGNORECASE)
_ORDERING = re.compile(r"(?<![<=])[<>](?!=?>)|\bBETWEEN\b", re.IGNORECASE)


def typed_comparison(before: str, subject: str, after: str, kind: pa.DataType) -> str:
    """Join an expression of some type with the operators and values on its two sides."""
    test = f"{before} {after}"
    numbers = [value for value in _VALUE_OR_NAME.findall(test) if re.fullmatch(NUMBER, value)]
    if kind in _TEXT_TYPES and numbers and "'" not in test and _ORDERING.search(test):
        return _text_between_numbers(before, subject, after, numbers)
    return _joined(before, subject, after, kind)


def _text_between_numbers(before: str, text: str, after: str, bounds: list[str]) -> str:
    kind = pa.decimal128(_MAX_DIGITS, 10)
    as_number = _joined(before, f"try_cast({text} AS DECIMAL({kind.precision}, {kind.scale}))", after, kind)
    if len(set(map(len, bounds))) != 1 or not all(re.fullmatch(r"[1-9]\d*", bound) for bound in bounds):
        return as_number
    begins_alike = f"regexp_like({text}, '^[0-9]{{{len(bounds[0])}}}[^0-9]')"
    as_text = _joined(before, text, after, pa.string())
    return f"coalesce({as_number}, CASE WHEN {begins_alike} THEN {as_text} END)"


def _joined(before: str, subject: str, after: str, kind: pa.DataType) -> str:
    def typed(side: str) -> str:
        return _VALUE_OR_NAME.sub(lambda found: _typed(found[0], kind) if found[1] else found[0], side)

    return typed(before) + subject + typed(after)


def _typed(value: str, kind: pa.DataType) -> str:
    if kind == pa.bool_():
        return f"CAST({value} AS BOOLEAN)"
    if value.lower() in _BOOLEANS and kind in _TEXT_TYPES:
        return f"'{value.lower()}'"
    if value.lower() in _BOOLEANS and pa.types.is_integer(kind):
        return _BOOLEANS[value.lower()]
    if re.fullmatch(NUMBER, value):
        return _number(value, kind)
    if pa.types.is_timestamp(kind) and (time := re.search(TEXT, value)):
        return _microseconds(time[0], kind)
    return value


def _number(value: str, kind: pa.DataType) -> str:
    is_integer = value.lstrip("-+").isdecimal()
    if kind in _TEXT_TYPES:
        return f"'{int(value) if is_integer else value}'"
    if kind == pa.float32():
        return f"CAST('{value}' AS FLOAT)"
    if pa.types.is_decimal(kind) or pa.types.is_integer(kind):
        return value if is_integer and _holds(kind, int(value)) else _exact(value)
    if not is_integer:
        return value
    if pa.types.is_timestamp(kind):
        return _microseconds(value, kind)
    return f"CAST({value} AS DATE)" if kind == pa.date32() else value


def _holds(kind: pa.DataType, number: int) -> bool:
    """The engine fails to convert a quoted integer that is out of range."""
    limit: int = 10 ** (kind.precision - kind.scale) if pa.types.is_decimal(kind) else 2 ** (kind.bit_width - 1)
    return abs(number) < limit


def _microseconds(value: str, kind: pa.TimestampType) -> str:
    zone = f'Some("{kind.tz}")' if kind.tz else "None"
    return f"arrow_cast({value}, 'Timestamp(Microsecond, {zone})')"


def _exact(value: str) -> str:
    text = f"{Decimal(value):f}"
    whole, _, fraction = text.lstrip("-").partition(".")
    digits = len(whole + fraction)
    return f"CAST('{text}' AS DECIMAL({digits}, {len(fraction)}))" if digits <= _MAX_DIGITS else value
