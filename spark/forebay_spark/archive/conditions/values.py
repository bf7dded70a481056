"""Writes both sides of a comparison for deltalake's engine, with the casts that make it select the right rows.

Left alone, the engine converts both sides to a common type, and then selects wrong rows or fails:

- It reads a literal with a fraction as a DOUBLE, which is not precise enough for long decimals or integers.
- It treats -0.0 and 0.0 as different, and orders a NaN by its sign bit. In Spark, every NaN is the greatest number.
- It reads a time as nanoseconds, which cover only the years 1678 to 2261.
- It fails to compare a number with a text that is not numeric.

In the checked language, a number equals only the text with the same spelling, and is ordered numerically against a
text. A text that begins with exactly as many digits as the number has is ordered as text, so that `born < 2020` selects
dates. With `as_spark`, the functions write the comparison that Spark SQL makes instead.
"""

import re
from decimal import Decimal
from enum import Enum, auto
from typing import NamedTuple, Self

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.errors import ConditionError

ORDERINGS = {"<", "<=", ">", ">="}
_MAX_DIGITS = 38
_TIME = pa.timestamp("us", "UTC")
_WITH_OFFSET = re.compile(r":\d\d(\.\d+)? ?(Z|[-+]\d\d(:?\d\d)?)'$", re.IGNORECASE)


class Kind(Enum):
    """What a field or a constant holds, as far as comparisons differ."""

    NULL = auto()
    BOOLEAN = auto()
    NUMBER = auto()
    TEXT = auto()
    DATE = auto()
    TIME = auto()
    OTHER = auto()


class Field(NamedTuple):
    """A column, a part of one, or a function of either, in the engine's SQL."""

    sql: str
    type: pa.DataType
    kind: Kind
    is_column: bool = False

    @classmethod
    def of(cls, sql: str, kind: pa.DataType, *, is_column: bool = False) -> Self:
        """Create a field with an Arrow type."""
        tests = {
            Kind.TEXT: kind in (pa.string(), pa.large_string(), pa.string_view()),
            Kind.NUMBER: pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind),
            Kind.BOOLEAN: kind == pa.bool_(),
            Kind.DATE: kind == pa.date32(),
            Kind.TIME: pa.types.is_timestamp(kind),
        }
        return cls(sql, kind, next((name for name, applies in tests.items() if applies), Kind.OTHER), is_column)


class Value(NamedTuple):
    """A constant in the engine's SQL. A date or a time can be a quoted text, which `sides` casts."""

    sql: str
    kind: Kind


def sides(field: Field, other: Field | Value, *, as_spark: bool) -> tuple[str, str]:
    """Return the SQL of both sides of a comparison, cast to matching types. Raises `ConditionError`."""
    if isinstance(other, Field):
        return _normalized(field), _normalized(other)
    if other.kind is Kind.NULL:
        return field.sql, other.sql
    if other.kind is Kind.NUMBER:
        return (_spark_number_sides if as_spark else _number_sides)(field, other.sql)
    if field.kind is Kind.TIME:
        return field.sql, _microseconds(other.sql, field.type)
    if other.kind is Kind.TIME:
        return _microseconds(field.sql, _TIME), _microseconds(other.sql, _TIME)
    return field.sql, f"CAST({other.sql} AS DATE)" if field.kind is Kind.DATE else other.sql


def comparison(field: Field, operator: str, other: Field | Value, *, as_spark: bool) -> str:
    """Return the SQL for `field operator other`. Raises `ConditionError`."""
    if as_spark or operator not in ORDERINGS or (field.kind, other.kind) != (Kind.TEXT, Kind.NUMBER):
        return f" {operator} ".join(sides(field, other, as_spark=as_spark))
    text, number = field.sql, other.sql
    as_number = f"try_cast({text} AS DECIMAL({_MAX_DIGITS}, 10)) {operator} {_exact(number)}"
    if not re.fullmatch(r"[1-9]\d*", number):
        return as_number
    begins_alike = f"regexp_like({text}, '^[0-9]{{{len(number)}}}[^0-9]')"
    return f"coalesce({as_number}, CASE WHEN {begins_alike} THEN {text} {operator} '{number}' END)"


def depends_on_zone(field: Field, value: Value) -> bool:
    """Return whether Spark SQL uses its session's time zone to compare a field with a constant."""
    if value.kind is Kind.NULL or field.kind not in (Kind.DATE, Kind.TIME):
        return False
    if field.kind is Kind.DATE:
        return value.kind is Kind.TIME or "current_date" in value.sql
    is_instant = value.sql.startswith("now()") or bool(_WITH_OFFSET.search(value.sql))
    return is_instant != bool(field.type.tz) or "current_date" in value.sql


def spark_number(text: str, kind: str) -> str:
    """Return the SQL that reads a text as a BIGINT or DOUBLE as Spark does.

    Spark allows spaces and a DOUBLE's suffix `d`, but not `-nan`.
    """
    suffix = "[dDfF]?" if kind == "DOUBLE" else ""
    pattern = rf"^\s*(?:(\S*[0-9.]){suffix}|[-+](?i:nan)|(\S+))\s*$"
    return rf"try_cast(regexp_replace({text}, '{pattern}', '\1\2') AS {kind})"


def spark_list(field: Field, items: list[Field | Value]) -> tuple[Field, list[Field | Value]]:
    """Return the operands of `field IN (items)` as Spark reads them: the list's numbers decide one type for all."""
    numbers = [item.sql for item in items if isinstance(item, Value) and item.kind is Kind.NUMBER]
    if field.kind is Kind.TEXT and numbers:
        name, kind = ("BIGINT", pa.int64()) if all(map(_is_bigint, numbers)) else ("DOUBLE", pa.float64())

        def number(text: Field | Value) -> Field:
            return Field.of(spark_number(text.sql, name), kind)

        return number(field), [number(item) if item.kind is Kind.TEXT else item for item in items]
    if field.type != pa.float64() and any("e" in each.lower() for each in numbers):
        return Field.of(f"CAST({field.sql} AS DOUBLE)", pa.float64()), items
    return field, items


def _number_sides(field: Field, number: str) -> tuple[str, str]:
    if field.kind is Kind.TEXT:
        if _is_integer(number) and number != str(Decimal(number)):
            raise ConditionError(f"{number} is compared with text: write '{number}' or '{Decimal(number)}'")
        return field.sql, f"'{number}'"
    if not pa.types.is_floating(field.type):
        return field.sql, _exact(number)
    return _normalized(field), _floating(number, _float_name(field))


def _spark_number_sides(field: Field, number: str) -> tuple[str, str]:
    if field.kind is Kind.TEXT and _is_bigint(number):
        return spark_number(field.sql, "BIGINT"), _exact(number)
    if field.kind is Kind.TEXT:
        return _number_sides(Field.of(spark_number(field.sql, "DOUBLE"), pa.float64()), number)
    if field.type == pa.float32():
        is_widened = pa.scalar(float(number), field.type).as_py() != float(number)
    else:
        is_widened = "e" in number.lower() and field.type != pa.float64()
    return _number_sides(Field.of(f"CAST({field.sql} AS DOUBLE)", pa.float64()) if is_widened else field, number)


def _normalized(field: Field) -> str:
    if not pa.types.is_floating(field.type):
        return field.sql
    return f"nanvl({field.sql} + CAST(0 AS FLOAT), CAST('NaN' AS {_float_name(field)}))"


def _float_name(field: Field) -> str:
    return "FLOAT" if field.type == pa.float32() else "DOUBLE"


def _floating(number: str, kind: str) -> str:
    return f"CAST('{Decimal(number) or 0}' AS {kind})"


def _microseconds(value: str, kind: pa.TimestampType) -> str:
    zone = f'Some("{kind.tz}")' if kind.tz else "None"
    return f"arrow_cast({value}, 'Timestamp(Microsecond, {zone})')"


def _is_integer(number: str) -> bool:
    return number.lstrip("-+").isdecimal()


def _is_bigint(number: str) -> bool:
    return _is_integer(number) and abs(Decimal(number)) < 2**63


def _exact(number: str) -> str:
    """Cast a numeric literal to DECIMAL if needed, since the engine reads only BIGINT literals exactly.

    A literal with too many digits for a DECIMAL is returned unchanged.
    """
    if _is_bigint(number):
        return number
    text = f"{Decimal(number):f}"
    whole, _, fraction = text.lstrip("-").partition(".")
    digits = len(whole + fraction)
    return f"CAST('{text}' AS DECIMAL({digits}, {len(fraction)}))" if digits <= _MAX_DIGITS else number
