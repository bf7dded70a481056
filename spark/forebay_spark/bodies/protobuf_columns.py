"""Derives table columns from a protobuf message type, and checks user-defined columns against that type."""

from collections.abc import Iterator, Sequence
from itertools import islice

from google.protobuf.descriptor import Descriptor, FieldDescriptor

from forebay.api.jobs.message_type import MessageType, is_repeated
from forebay.api.jobs.table_schema import (
    MAX_MESSAGE_DEPTH,
    MESSAGE_COLUMNS,
    MIN_MESSAGE_DEPTH,
    Column,
    ColumnType,
    JsonPath,
)
from forebay_spark.bodies.proposal import MAX_COLUMNS, name_columns, within_limits
from forebay_spark.bodies.protobuf import BASE64, DURATION, FREE_FORM, TIMESTAMP, UTF8, choices, map_value, wrapped

MAX_FIELDS = 2000
"""Number of protobuf fields after which further nested messages are stored as JSON text.

Without a limit, message types that reuse each other could expand to millions of columns.
"""

_STRING = ColumnType("STRING")
_SCALARS = {
    FieldDescriptor.CPPTYPE_BOOL: ColumnType("BOOLEAN"),
    FieldDescriptor.CPPTYPE_INT32: ColumnType("INT"),
    FieldDescriptor.CPPTYPE_UINT32: ColumnType("BIGINT"),
    FieldDescriptor.CPPTYPE_INT64: ColumnType("BIGINT"),
    FieldDescriptor.CPPTYPE_UINT64: ColumnType("DECIMAL", 20),
    FieldDescriptor.CPPTYPE_FLOAT: ColumnType("FLOAT"),
    FieldDescriptor.CPPTYPE_DOUBLE: ColumnType("DOUBLE"),
}
_WELL_KNOWN = {
    TIMESTAMP: ColumnType("TIMESTAMP"),
    DURATION: ColumnType("DECIMAL", 21, 9),
    **dict.fromkeys(FREE_FORM, _STRING),
}
PREFIX = "message_"


def depths(deepest: int = MAX_MESSAGE_DEPTH) -> range:
    """Return the depths to try when flattening nested protobuf messages into columns, deepest first.

    Messages that are nested below the chosen depth are stored as JSON text.
    """
    return range(deepest, MIN_MESSAGE_DEPTH - 1, -1)


def propose_columns(message: MessageType, depth: int = MAX_MESSAGE_DEPTH) -> tuple[Column, ...]:
    """Propose a table column for each field of a protobuf message type.

    Nested messages are flattened to at most `depth` levels, or fewer if the schema would become too large. If it is
    still too large at the minimum depth, the last fields are left out.
    """
    for levels in depths(depth):
        fields = field_columns(message, levels)
        if len(columns := within_limits(name_columns(fields, MESSAGE_COLUMNS, PREFIX))) == len(fields):
            break
    return columns


def check_columns(columns: Sequence[Column], message: MessageType) -> None:
    """Raise `ValueError` if a column refers to a field that the protobuf type `message` does not have.

    Such a column would always be null.
    """
    for column in columns:
        if column.other_paths:
            raise ValueError(f"column {column.name} has OR, which is for JSON: compute it with coalesce")
        if column.source == "body":
            _check(column.name, column.path, column.type, message.descriptor)


def _check(name: str, path: JsonPath, kind: ColumnType, message: Descriptor | None) -> None:
    steps = list(path)
    while steps and (message is None or message.full_name not in FREE_FORM):
        step = str(steps.pop(0))
        if step in (UTF8, BASE64) and not steps and (message is None or step not in message.fields_by_name):
            return
        if message is None or message.full_name in _WELL_KNOWN or wrapped(message):
            raise ValueError(f"column {name} reads {step} of a single value: shorten its path")
        fields = {field.name.lower(): field for field in message.fields}
        if step in message.oneofs_by_name:
            message = None
        elif field := message.fields_by_name.get(step) or fields.get(step.lower()):
            del steps[: is_repeated(field)]  # an index or a key
            message = (map_value(field) or field).message_type
            if map_value(field) and not steps and kind.name == "STRUCT":  # its members may be keys
                return
        else:
            raise ValueError(
                f"column {name} reads {step}, which {message.full_name} lacks: "
                f"use FROM with one of {', '.join(islice(message.fields_by_name, 20))}, or end the column with AS NULL"
            )
    for member in kind.members:
        _check(name, member.path, member.type, message)


def field_columns(message: MessageType, levels: int) -> list[Column]:
    """Return a column, still without a name, for each field of a protobuf message type.

    Nested messages are flattened to `levels` levels. The list ends after `MAX_COLUMNS` + 1 columns, which is enough to
    show that there are too many.
    """
    return list(islice(_Walk(levels).message(message.descriptor, (), ()), MAX_COLUMNS + 1))


class _Walk:
    def __init__(self, levels: int) -> None:
        self._levels = levels
        self._count = 0

    def message(self, message: Descriptor, path: JsonPath, outer: tuple[str, ...]) -> Iterator[Column]:
        is_too_deep = message.full_name in outer or len(outer) > self._levels or self._count > MAX_FIELDS
        if only := wrapped(message):
            yield from self._value(only, path, outer)
        elif message.full_name in _WELL_KNOWN or is_too_deep or not message.fields:
            yield Column("", _WELL_KNOWN.get(message.full_name, _STRING), path)
        else:
            outer = (*outer, message.full_name)
            for field in message.fields:
                self._count += 1
                yield from (self._collection if is_repeated(field) else self._value)(field, (*path, field.name), outer)
            yield from (Column("", _STRING, (*path, group.name)) for group in choices(message))

    def _value(self, field: FieldDescriptor, path: JsonPath, outer: tuple[str, ...]) -> Iterator[Column]:
        if field.message_type:
            yield from self.message(field.message_type, path, outer)
        else:
            yield Column("", _SCALARS.get(field.cpp_type, _STRING), path)

    def _collection(self, field: FieldDescriptor, path: JsonPath, outer: tuple[str, ...]) -> Iterator[Column]:
        value = map_value(field)
        members = list(self._value(value or field, (), outer))
        element = ColumnType("STRUCT", members=name_columns(members, ())) if members[0].path else members[0].type
        kind = ColumnType.collection("MAP" if value else "ARRAY", _STRING if len(members) > MAX_COLUMNS else element)
        yield Column("", kind if len(outer) <= self._levels else _STRING, path)
