"""Converts a column of JSON values to a scalar SQL type, such as INT or TIMESTAMP.

Regular expressions pick out the values in common formats, which Arrow can safely cast in bulk. The remaining values go
through the slower `convert_value`, once per distinct value. An invalid value therefore does not slow down the rest of
the column.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, tzinfo
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.jobs.table_schema import ColumnType
from forebay_spark.archive.columns import arrow_type
from forebay_spark.bodies.documents import NULL
from forebay_spark.bodies.values import INTEGER_BITS, MisfitError, convert_value

MAX_SHOWN_BYTES = 40

_DAY = r"(19[89]|2[01]\d)\d-((0[1-9]|1[0-2])-(0[1-9]|1\d|2[0-8])|(0[13-9]|1[0-2])-(29|30)|(0[13578]|1[02])-31)"
"""A regular expression for the dates from 1980 to 2199, except February 29.

As nanoseconds since the epoch, all of these dates are positive and fit in 64 bits.
"""
_TIME = rf"{_DAY}[T ]([01]\d|2[0-3]):[0-5]\d:[0-5]\d"
_OFFSET = r"(Z|[-+][01]\d:?[0-5]\d)"
_EPOCH_FORMS = {"SECONDS": (11, "s"), "MILLISECONDS": (14, "ms"), "MICROSECONDS": (17, "us")}
"""For each epoch unit: the maximum digits that keep a time below the year 9999, and Arrow's name of the unit.

A number with three digits fewer may be in a larger unit.
"""
_NO_TEXT = pa.nulls(1, pa.binary())[0]
"""A null Arrow scalar of the binary type.

It is not made with `pa.scalar`, which would import pandas in every Python worker that plans a query.
"""


def convert_scalars(
    texts: Sequence[Any], kind: ColumnType, zone: tzinfo, *, finite: bool = False
) -> tuple[pa.Array, dict[int, str]]:
    """Convert JSON texts, which must be valid JSON, to a scalar type.

    Return the values, and a problem for each index whose value does not fit. With `finite`, NaN and infinity do not.
    """
    # No JSON text contains a zero byte.
    rest = pc.split_pattern(pa.array([b"\0".join(texts)]), b"\0").values[: len(texts)]
    rest = _without(rest, pc.equal(rest, NULL))
    target = arrow_type(kind)
    values = pa.nulls(len(rest), target)
    if kind.name == "STRING":
        with suppress(pa.ArrowInvalid):  # one of them is not UTF-8
            escaped = pc.match_substring(rest, "\\")
            values = pc.ascii_trim(_without(rest, escaped).cast(target), '"')
            rest = _without(rest, pc.invert(escaped))
    for pattern, steps in _usual_forms(kind, zone):
        if rest.null_count == len(rest):
            break
        matches = pc.match_substring_regex(rest, f"^(?:{pattern})$")
        usual = pc.ascii_trim(_without(rest, pc.invert(matches)).view(pa.string()), '"')
        for step in (*steps, target):
            usual = usual.cast(step, safe=False)
        values = pc.coalesce(usual, values)
        rest = _without(rest, matches)
    if rest.null_count == len(rest):
        return values, {}
    others, problems = _convert_distinct(rest, kind, zone)
    if finite and kind.has_floats:
        refused = pc.invert(pc.is_finite(others)).fill_null(False)
        for row in pc.indices_nonzero(refused).to_pylist():
            problems[row] = describe_misfit(kind, texts[row], "to keep it, add ALLOW NAN")
        others = pc.if_else(refused, None, others)
    return pc.coalesce(values, others), problems


def describe_misfit(expected: object, text: Any, detail: str = "") -> str:
    """Return an error text of the form "expected TYPE, found VALUE", with a long value shortened."""
    shown = bytes(memoryview(text)[:MAX_SHOWN_BYTES]).decode(errors="replace")
    more = "..." if len(text) > MAX_SHOWN_BYTES else ""
    return f"expected {expected}, found {' '.join(shown.split())}{more}{f' ({detail})' if detail else ''}"


def _without(texts: pa.Array, mask: pa.Array) -> pa.Array:
    if mask.true_count and mask.false_count:
        return pc.if_else(mask, _NO_TEXT, texts)
    return pa.nulls(len(texts), texts.type) if mask.true_count else texts


def _usual_forms(kind: ColumnType, zone: tzinfo) -> Iterator[tuple[str, tuple[pa.DataType, ...]]]:
    """Yield regular expressions for the common JSON formats of a column type, which Arrow can cast in bulk.

    Each comes with the intermediate Arrow types to cast through on the way to the column type.
    """
    if kind.name in INTEGER_BITS:
        digits = len(str(1 << INTEGER_BITS[kind.name] - 1)) - 1
        yield rf'"?-?\d{{1,{digits}}}"?', ()
        if kind.name == "BIGINT":  # nanoseconds and generated IDs
            yield r'"?-?[1-8]\d{18}"?', ()
    elif kind.name in ("FLOAT", "DOUBLE"):
        digits = 7 if kind.name == "FLOAT" else 15
        yield rf'"?-?(\d{{1,{digits}}}|\d{{1,17}}\.\d{{1,22}}([eE][-+]?[01]?\d)?)"?', (pa.float64(),)
    elif kind.name == "DECIMAL":
        whole = rf"\d{{1,{kind.precision - kind.scale}}}" if kind.precision > kind.scale else "0"
        fraction = rf"(\.\d{{1,{kind.scale}}})?" if kind.scale else ""
        yield f'"?-?{whole}{fraction}"?', ()
    elif kind.name == "DATE":
        yield f'"{_DAY}"', ()
    elif kind.name == "TIMESTAMP":
        yield rf'"{_TIME}(\.\d{{1,6}})?{_OFFSET}"', ()
        if zone is UTC:
            yield rf'"{_TIME}(\.\d{{1,6}})?"', (pa.timestamp("us"),)
        if form := _EPOCH_FORMS.get(kind.epoch_unit or "SECONDS"):
            yield rf"\d{{{form[0] - 2},{form[0]}}}", (pa.int64(), pa.timestamp(form[1]))
        yield rf'"{_TIME}\.\d{{7,9}}{_OFFSET}"', (pa.timestamp("ns", "UTC"),)


def _convert_distinct(texts: pa.Array, kind: ColumnType, zone: tzinfo) -> tuple[pa.Array, dict[int, str]]:
    distinct = texts.dictionary_encode()
    values: list[object] = [None] * len(distinct.dictionary)
    problems: list[str | None] = [None] * len(values)
    expected = str(kind)
    for index, text in enumerate(distinct.dictionary.to_numpy(zero_copy_only=False)):
        try:
            values[index] = convert_value(text, kind, zone)
        except MisfitError as error:
            problems[index] = describe_misfit(expected, text, str(error))
    by_row = pa.array(problems, pa.string()).take(distinct.indices)
    misfits = zip(pc.indices_nonzero(by_row.is_valid()).to_pylist(), by_row.drop_null().to_pylist(), strict=True)
    return pa.array(values, arrow_type(kind)).take(distinct.indices), dict(misfits)
