"""Converts decoded protobuf messages to Arrow columns, one field of many messages at a time.

If a column has the natural type for its field, the values are converted directly. Otherwise they are converted to JSON
first, so that paths, type conversions and errors work as they do for JSON bodies.
"""

from binascii import b2a_base64
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import tzinfo
from functools import cached_property, partial
from itertools import chain, compress
from operator import attrgetter, itemgetter, methodcaller
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from google.protobuf.descriptor import Descriptor, FieldDescriptor, OneofDescriptor
from numpy.typing import NDArray

from forebay.api.jobs.message_type import is_repeated
from forebay.api.jobs.table_schema import Column, ColumnType, JsonPath
from forebay_spark.archive.columns import arrow_type
from forebay_spark.bodies.converter import Converted, JsonConverter, collection_of, struct_of
from forebay_spark.bodies.nodes import Nodes
from forebay_spark.bodies.protobuf import (
    BASE64,
    TIMESTAMP,
    UTF8,
    JsonWriter,
    choices,
    entry_fields,
    enum_names,
    has_encoded_elements,
    has_fields,
    map_entries,
    map_key,
    map_value,
    time_values,
    wrapped,
)
from forebay_spark.bodies.values import INTEGER_BITS

_ARROW_TYPES = {
    FieldDescriptor.CPPTYPE_BOOL: pa.bool_(),
    FieldDescriptor.CPPTYPE_ENUM: pa.int32(),
    FieldDescriptor.CPPTYPE_INT32: pa.int32(),
    FieldDescriptor.CPPTYPE_UINT32: pa.uint32(),
    FieldDescriptor.CPPTYPE_INT64: pa.int64(),
    FieldDescriptor.CPPTYPE_UINT64: pa.uint64(),
}
_FLOATS = {(FieldDescriptor.CPPTYPE_FLOAT, "FLOAT"), (FieldDescriptor.CPPTYPE_DOUBLE, "DOUBLE")}
_as_list = itemgetter(slice(None))
"""Copies a repeated field to a list by slicing, which is quicker than iterating over it."""
_base64 = partial(b2a_base64, newline=False)


class _Values:
    """A list of protobuf values of the same type: messages, scalars, or the contents of repeated fields.

    `field` or `message` describes the type. If neither is given, the values are strings.
    """

    def __init__(
        self,
        items: list[Any],
        field: FieldDescriptor | None = None,
        message: Descriptor | None = None,
        *,
        are_containers: bool = False,
    ) -> None:
        self.items = items
        self.field = field
        self.message = message or (field.message_type if field and not are_containers else None)
        self.are_containers = are_containers
        self.children: dict[str | int, _Child | None] = {}
        self.json: Nodes | None = None
        self._choices: dict[str, list[str | None]] = {}

    @cached_property
    def unwrapped(self) -> _Values:
        """The inner values if these are wrappers such as `Int32Value`, or else this object."""
        only = self.message and wrapped(self.message)
        return _Values(list(map(attrgetter(only.name), self.items)), only) if only else self

    def chosen(self, group: OneofDescriptor) -> list[str | None]:
        """Return, for each message, the name of the `oneof` member that is set, or None."""
        if group.name not in self._choices:
            self._choices[group.name] = list(map(methodcaller("WhichOneof", group.name), self.items))
        return self._choices[group.name]


class _Child(NamedTuple):
    """The result of reading one field or element from each of a list of protobuf values."""

    values: _Values
    rows: NDArray[np.intp] | None = None
    """The indexes of the protobuf values that contain the selected field or element, or None if all of them do."""


class ProtobufReader:
    """Converts one list of decoded protobuf messages to Arrow columns. Methods raise `TooManyValuesError`."""

    def __init__(self, columns: Sequence[Column], zone: tzinfo, writer: JsonWriter) -> None:
        self._columns = columns
        self._zone = zone
        self._writer = writer
        self._json = JsonConverter(columns, zone)

    def read(self, messages: list[Any], kind: Descriptor) -> list[Converted]:
        """Convert decoded protobuf message bodies of the type `kind` to this reader's columns."""
        return self._members(_Values(messages, message=kind), self._columns, (), "")

    def _members(self, parent: _Values, columns: Sequence[Column], base: JsonPath, prefix: str) -> list[Converted]:
        return [self._column(parent, column, base, prefix) for column in columns]

    def _column(self, values: _Values, column: Column, base: JsonPath, prefix: str) -> Converted:
        """Extract one column from a list of protobuf values.

        `base` is the path from the message body to `values`, and the column's path continues from there.
        """
        if not values.items:
            return _nulls(column.type, 0)
        if not column.path:
            converted = self._convert(values.unwrapped, column.type, base, prefix + column.name)
            return converted or self._by_json(values, column, base, prefix)
        if has_encoded_elements(column, values.message):
            converted = self._collection(values, column.type, prefix + column.name, column.path)
            return converted or self._by_json(values, column, base, prefix)
        step = column.path[0]
        field = values.field
        if field and field.type == field.TYPE_BYTES and not values.are_containers and step != UTF8:
            return self._former_message(values, column, base, prefix)
        if step not in values.children:
            values.children[step] = self._child(values, step, self._json.steps[base])
        if (child := values.children[step]) is None:
            return self._by_json(values, column, base, prefix)
        inner = self._column(child.values, replace(column, path=column.path[1:]), (*base, step), prefix)
        return inner if child.rows is None else spread(inner, child.rows, len(values.items))

    def _former_message(self, values: _Values, column: Column, base: JsonPath, prefix: str) -> Converted:
        """Return nulls for a column that reads from a nested message whose type has since changed to `bytes`.

        Unless another column stores those bytes, each row that has any gets an error. The error ensures that the
        archive keeps the row's body.
        """
        rows = [] if base in self._json.ends else [row for row, item in enumerate(values.items) if item]
        problem = "its message has become bytes: add a STRING column for them"
        nulls = _nulls(column.type, len(values.items))
        return nulls._replace(problems=[(prefix + column.name, dict.fromkeys(rows, problem))])

    def _by_json(self, values: _Values, column: Column, base: JsonPath, prefix: str) -> Converted:
        if values.json is None:
            texts = self._writer.texts(values.items, values.field, values.message, are_containers=values.are_containers)
            values.json = Nodes(texts)
        return self._json.members(values.json, [column], base, prefix)[0]

    def _child(self, values: _Values, step: str | int, siblings: Collection[str | int]) -> _Child | None:
        """Select the field name or array index `step` from each protobuf value.

        Return None if this is possible only after converting the values to JSON.
        """
        items = values.items
        field = values.field
        message = values.message
        self._writer.spend(len(items))
        if values.are_containers and field:
            if isinstance(step, str) or map_value(field):
                return None
            is_set = [step < len(item) for item in items]
            return _some([item[step] for item in compress(items, is_set)], field, is_set)
        if isinstance(step, int):
            return None
        if message and has_fields(message):
            names = [*message.fields_by_name, *(group.name for group in choices(message))]
            spellings = [step] if step in names else [name for name in names if name.lower() == step.lower()]
            if len(spellings) == 1 and (spellings[0] == step or spellings[0] not in siblings):
                return _field(values, message, spellings[0])
            if not spellings and step != BASE64:  # a later descriptor set has removed it
                return _Child(_Values([]), np.empty(0, np.intp))
        return _as_text(values, step)

    def _convert(self, values: _Values, kind: ColumnType, path: JsonPath, name: str) -> Converted | None:
        if kind.name == "STRUCT":
            is_tuple = all(member.path and isinstance(member.path[0], int) for member in kind.members)
            if is_tuple or not (values.message and has_fields(values.message)):
                return None
            return struct_of(kind, self._members(values, kind.members, path, f"{name}."), None, name, {})
        if kind.members:
            return self._collection(values, kind, name)
        with suppress(pa.ArrowInvalid):  # JSON describes the misfits
            if not values.are_containers and (array := _scalars(values, kind)) is not None:
                return Converted(array, np.ones(len(array), np.bool_), [])
        return None

    def _collection(self, values: _Values, kind: ColumnType, name: str, encoding: JsonPath = ()) -> Converted | None:
        field, containers = values.field, values.items
        if field is None or (
            values.message and not has_fields(values.message) and values.message.full_name != TIMESTAMP
        ):
            return None
        if not values.are_containers:  # the field was repeated in an earlier descriptor set
            if kind.name == "MAP" or not (values.message or field.type in (field.TYPE_STRING, field.TYPE_BYTES)):
                return None
            containers = [[item] if field.has_presence or item else [] for item in containers]
        sizes = list(map(len, containers))
        self._writer.spend(sum(sizes))
        keys = None
        if kind.name == "MAP":
            if (parts := entry_fields(field)) is None:
                return None
            if not map_value(field):
                containers = [dict(map(attrgetter(parts[0].name, parts[1].name), items)) for items in containers]
            containers = list(map(map_entries, containers))
            sizes = list(map(len, containers))
            keys = [map_key(key) for pairs in containers for key, _ in pairs]
            elements = _Values([value for pairs in containers for _, value in pairs], parts[1])
        else:
            if map_value(field):
                containers = [
                    [items.GetEntryClass()(key=k, value=v) for k, v in map_entries(items)] for items in containers
                ]
                sizes = list(map(len, containers))
            elements = _Values(list(chain.from_iterable(map(_as_list, compress(containers, sizes)))), field)
        element = Column(f"{name}[]", kind.members[0].type, encoding)
        converted = ProtobufReader([element], self._zone, self._writer)._column(elements, element, (), "")
        counts = np.array(sizes, np.int32)
        return collection_of(kind, converted, counts, keys, None, name, {})


def spread(converted: Converted, rows: NDArray[np.intp], size: int) -> Converted:
    """Expand a column to `size` rows, with its values at the indexes `rows` and null elsewhere."""
    has_content = np.zeros(size, np.bool_)
    if not len(rows):
        return Converted(pa.nulls(size, converted.values.type), has_content, [])
    has_content[rows] = converted.has_content
    indexes = np.full(size, -1)
    indexes[rows] = np.arange(len(rows))
    problems = [(name, {int(rows[at]): text for at, text in found.items()}) for name, found in converted.problems]
    return Converted(converted.values.take(pa.array(indexes, mask=indexes < 0)), has_content, problems)


def _nulls(kind: ColumnType, size: int) -> Converted:
    return Converted(pa.nulls(size, arrow_type(kind)), np.zeros(size, np.bool_), [])


def _some(items: list[Any], field: FieldDescriptor | None, is_set: Sequence[bool]) -> _Child:
    if len(items) == len(is_set):
        return _Child(_Values(items, field))
    return _Child(_Values(items, field), np.flatnonzero(np.frombuffer(bytes(is_set), np.bool_) if items else ()))


def _field(parent: _Values, message: Descriptor, name: str) -> _Child:
    if (field := message.fields_by_name.get(name)) is None:
        chosen = parent.chosen(message.oneofs_by_name[name])
        return _some(list(filter(None, chosen)), None, list(map(bool, chosen)))
    if is_repeated(field) or not field.has_presence:
        return _Child(_Values(list(map(attrgetter(name), parent.items)), field, are_containers=is_repeated(field)))
    if field.containing_oneof and len(field.containing_oneof.fields) > 1:
        chosen = parent.chosen(field.containing_oneof)
        is_set = [member == name for member in chosen] if name in chosen else [False] * len(chosen)
    else:
        is_set = list(map(methodcaller("HasField", name), parent.items))
    return _some(list(map(attrgetter(name), compress(parent.items, is_set))), field, is_set)


def _as_text(values: _Values, step: str) -> _Child | None:
    """Convert protobuf values to text, if the path element `step` is `utf8` or `base64`.

    `utf8` applies to a bytes field, and `base64` to a string or a message. Return None in any other case.
    """
    field = values.field
    if field is None:
        return None
    if step == UTF8 and field.type == field.TYPE_BYTES:
        return _Child(_Values(values.items))
    if step == BASE64 and field.type == field.TYPE_STRING:
        return _Child(_Values([_base64(item.encode() if isinstance(item, str) else item) for item in values.items]))
    if step == BASE64 and values.message and has_fields(values.message):
        return _Child(_Values([_base64(msg.SerializePartialToString(deterministic=True)) for msg in values.items]))
    return None


def _scalars(values: _Values, kind: ColumnType) -> pa.Array | None:
    """Convert protobuf scalar values to an Arrow array of the column type `kind`, on a fast path.

    Return None if there is no direct conversion from the field's type to `kind`, or if a `Timestamp` is invalid. Raises
    `ArrowInvalid` if another value does not fit.
    """
    items = values.items
    field = values.field
    target = arrow_type(kind)
    if values.message:
        if values.message.full_name != TIMESTAMP or kind.name != "TIMESTAMP":
            return None
        microseconds, is_valid = time_values(items)
        return pa.array(microseconds).cast(target) if is_valid.all() else None
    if field is None or field.type == field.TYPE_STRING:
        return pa.array(items, target) if kind.name == "STRING" else None
    if kind.name == "STRING":
        if field.enum_type:
            names = enum_names(field)
            return pa.array([names.get(item) or str(item) for item in items], target)
        return pa.array(map(_base64, items), target, size=len(items)) if field.type == field.TYPE_BYTES else None
    if (field.cpp_type, kind.name) in _FLOATS:
        numbers = np.array(items, np.float32 if kind.name == "FLOAT" else np.float64)
        numbers[np.isnan(numbers)] = np.nan  # engines disagree on the order of a negative NaN
        return pa.array(numbers)
    if field.cpp_type in _ARROW_TYPES and kind.name in (*INTEGER_BITS, "DECIMAL", "BOOLEAN"):
        whole = pa.array(items, _ARROW_TYPES[field.cpp_type])
        return (whole.cast(pa.int8()) if whole.type == pa.bool_() else whole).cast(target)
    return None
