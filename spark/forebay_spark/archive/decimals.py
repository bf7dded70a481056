"""Finds the JSON bodies that Arrow must not convert to decimals.

To drop decimal places, Arrow indexes a table of 38 powers of ten without a check, so `"1e-99999999"` ends the process.
"""

import json
import re
from collections.abc import Iterator, Sequence

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.table_schema import MAX_PRECISION, Column, ColumnType

_SUSPECT = r'\.\d{20}|[\d.][eE]\+?(-\d\d+["\s,}\]]|0[xX])|\\u00(2[bdeBDE]|3\d|[46]5|[57]8)'
"""A long fraction, a large negative or a hexadecimal exponent, or an escape sequence that could conceal one."""
_NUMBER = re.compile(r"[-+]?[0-9]*(?:\.([0-9]*))?(?:[eE]([-+]?[0-9]{1,9}))?")


def unsafe_decimals(bodies: pa.Array, columns: Sequence[Column]) -> dict[int, str]:
    """Return an error for each such body, by its index."""
    if not (columns := [column for column in columns if _has_decimal(column.type)]):
        return {}
    errors = {}
    for row in pc.indices_nonzero(pc.match_substring_regex(bodies, _SUSPECT)).to_pylist():
        try:
            document = json.loads(bodies[row].as_py().decode(errors="replace"), parse_float=str, parse_int=str)
        except (ValueError, RecursionError):
            errors[row] = "the body is not valid JSON, or is nested too deeply"
            continue
        for column in columns if isinstance(document, dict) else ():
            if not all(map(_is_safe, _decimals(document.get(column.field), column.type))):
                errors[row] = f"field {column.field}: expected a number with at most {MAX_PRECISION} decimal places"
    return errors


def _has_decimal(kind: ColumnType) -> bool:
    return kind.name == "DECIMAL" or any(_has_decimal(member.type) for member in kind.members)


def _decimals(value: object, kind: ColumnType) -> Iterator[str]:
    """Yield the texts that stand for decimals, at any depth."""
    if kind.name == "DECIMAL" and isinstance(value, str):
        yield value
    elif kind.name == "ARRAY" and isinstance(value, list):
        for element in value:
            yield from _decimals(element, kind.members[0].type)
    elif kind.name == "STRUCT" and isinstance(value, dict):
        for member in kind.members:
            yield from _decimals(value.get(member.name), member.type)


def _is_safe(text: str) -> bool:
    number = _NUMBER.fullmatch(text)
    return number is not None and len(number[1] or "") - int(number[2] or 0) <= MAX_PRECISION
