"""Decides which changes of a column's type lose no value."""

from dataclasses import replace

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.api.jobs.table_schema import ColumnType
from forebay_spark.archive.columns import arrow_type, holds

_INTEGER_DIGITS = {pa.int8(): 3, pa.int16(): 5, pa.int32(): 10, pa.int64(): 19}
_NUMBERS = [ColumnType(name) for name in ("SMALLINT", "INT", "BIGINT", "DOUBLE")]


def common_type(stored: pa.DataType, wanted: pa.DataType) -> pa.DataType | None:
    """Return the wider of two Arrow types, or None if neither can hold the other's values.

    For structs, the result has the fields of both.
    """
    if holds(stored, wanted) or _is_wider(stored, wanted):
        return stored
    if pa.types.is_struct(stored) and pa.types.is_struct(wanted):
        members = {field.name: field.type for field in stored}
        for field in wanted:
            members[field.name] = common_type(members.get(field.name, field.type), field.type)
        is_valid = None not in members.values() and len(set(map(str.lower, members))) == len(members)
        return pa.struct(members) if is_valid else None
    if pa.types.is_map(stored) and pa.types.is_map(wanted):
        item = common_type(stored.item_type, wanted.item_type)
        return None if item is None else pa.map_(stored.key_type, item)
    if pa.types.is_list(stored) and pa.types.is_list(wanted):
        element = common_type(stored.value_type, wanted.value_type)
        return None if element is None else pa.list_(pa.field("element", element))
    return wanted if _is_wider(wanted, stored) else None


def needs_copy(stored: pa.DataType, wanted: pa.DataType) -> bool:
    """Return whether data files must be rewritten when a column's type changes from `stored` to `wanted`.

    Adding a struct field needs no rewrite, except within a map, because readers treat a missing field as null.
    """
    if pa.types.is_struct(stored):
        return any(needs_copy(field.type, wanted.field(field.name).type) for field in stored)
    if pa.types.is_list(stored):
        return needs_copy(stored.value_type, wanted.value_type)
    return bool(stored != wanted)  # also within a map, where deltalake's SQL engine fails at a missing field


def widened(kind: ColumnType, stored: pa.DataType) -> ColumnType:
    """Return the column type `kind`, with its numeric types widened to match `stored`, the table's Arrow type."""
    if holds(stored, arrow_type(kind)):
        return kind
    if kind.name == "STRUCT":
        members = (replace(part, type=widened(part.type, stored.field(part.name).type)) for part in kind.members)
        return replace(kind, members=tuple(members))
    if kind.members:
        element = stored.item_type if kind.name == "MAP" else stored.value_type
        return ColumnType.collection(kind.name, widened(kind.members[0].type, element))
    if pa.types.is_decimal(stored):
        return ColumnType("DECIMAL", stored.precision, stored.scale)
    return next(number for number in _NUMBERS if arrow_type(number) == stored)


def _is_wider(wide: pa.DataType, narrow: pa.DataType) -> bool:
    if wide == pa.float64():  # the conversion fails at an integer that would change
        return narrow == pa.float32() or narrow in _INTEGER_DIGITS
    if wide in _INTEGER_DIGITS:
        return narrow in _INTEGER_DIGITS and _INTEGER_DIGITS[wide] > _INTEGER_DIGITS[narrow]
    if narrow in _INTEGER_DIGITS:
        narrow = pa.decimal128(_INTEGER_DIGITS[narrow])
    if not (pa.types.is_decimal(wide) and pa.types.is_decimal(narrow)):
        return False
    return bool(wide.scale >= narrow.scale and wide.precision - wide.scale >= narrow.precision - narrow.scale)
