"""Carries a table's columns over to a new version of their protobuf message.

Protobuf identifies a field by its number, and a schema by its name. So a column keeps its own name, and gets the path
at which the new version has the same field.

Where a field changes its kind, the column keeps its type, and `follow_message` adds another with the new type:

- Between an integer, `bool` and an enum: a numeric column gets an enum's number, and a BOOLEAN is true unless it is 0.
- Between `string` and `bytes`, or from `bytes` to a message: the column still has text or base64, as before.
- From a message to `bytes`: the column is null. The row is a misfit if the field is repeated, or if no column has its
  bytes.
- Between one value and `repeated`: the column gets the first element, or an array of one element.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from google.protobuf.descriptor import Descriptor, FieldDescriptor

from forebay.api.message_type import MessageType, is_repeated
from forebay.api.table_schema import (
    MAX_MESSAGE_DEPTH,
    MAX_SCHEMA_LENGTH,
    MESSAGE_COLUMNS,
    Column,
    ColumnType,
    JsonPath,
    format_schema,
)
from forebay_spark.archive.columns import arrow_type
from forebay_spark.archive.schemas.widening import common_type
from forebay_spark.bodies.proposal import MAX_COLUMNS, name_columns
from forebay_spark.bodies.protobuf import BASE64, UTF8, entry_fields, has_encoded_elements, has_fields, wire_type
from forebay_spark.bodies.protobuf_columns import PREFIX, depths, field_columns

_REMOVED = "#removed"
"""A step that no message has."""


def is_new_version(before: MessageType, after: MessageType) -> bool:
    """Return whether two types are versions of one message. With another name, they must agree on their fields."""
    new = after.descriptor.fields_by_number
    pairs = [(old, new[old.number]) for old in before.descriptor.fields if old.number in new]
    agree = all(wire_type(a) == wire_type(b) for a, b in pairs) and any(a.name == b.name for a, b in pairs)
    return before.name == after.name or agree


def move_column(column: Column, before: MessageType | None, after: MessageType) -> Column:
    """Return a column that reads the same field in a new version. That of a removed field is null from then on."""
    if column.expression or before is None or not is_new_version(before, after):
        return column
    return _move(column, _Place(before.descriptor), _Place(after.descriptor))


def follow_message(
    columns: Sequence[Column],
    before: MessageType | None,
    after: MessageType,
    shared: Sequence[Column] = (),
    depth: int = MAX_MESSAGE_DEPTH,
) -> list[Column]:
    """Return the columns that a message moves, widens or adds. Raises `ValueError` if they are too many.

    It adds none if the user has chosen some of the fields, since the others may be left out for privacy.
    A queue's first columns go as deep as the `shared` ones of the table's other queues, and no deeper than `depth`.
    """
    moved = [move_column(column, before, after) for column in columns]
    if columns and before is None:
        return []
    is_complete = not columns
    for levels in depths() if columns else sorted(depths(depth), key=partial(_differences, after, shared)):
        former = [move_column(each, before, after) for each in field_columns(before, levels)] if before else []
        if columns and not _reads_all(moved, former):
            continue
        is_complete = True
        fields = field_columns(after, levels)
        result = _follow(moved, former, fields, MESSAGE_COLUMNS, may_add=True)
        added = result[len(moved) :]
        if len(fields) <= MAX_COLUMNS and len(format_schema(added)) <= MAX_SCHEMA_LENGTH:
            break
    else:
        if is_complete:
            raise ValueError(f"{after.name} has too many fields for a column each: choose some with --schema")
        result = _follow(moved, former, field_columns(after, levels), MESSAGE_COLUMNS, may_add=False)
    return [column for column in result if column not in columns]


def _differences(message: MessageType, shared: Sequence[Column], levels: int) -> tuple[int, int]:
    """Count the columns that cannot continue the `shared` ones with their names, and those that would change them."""
    types = {column.name: arrow_type(column.type) for column in shared}
    columns = name_columns(field_columns(message, levels), MESSAGE_COLUMNS, PREFIX) if shared else ()
    pairs = [(types[each.name], arrow_type(each.type)) for each in columns if each.name in types]
    return sum(common_type(*pair) is None for pair in pairs), sum(stored != wanted for stored, wanted in pairs)


def _follow(
    columns: Sequence[Column],
    former: Sequence[Column],
    fields: Sequence[Column],
    reserved: Sequence[str],
    *,
    may_add: bool,
) -> list[Column]:
    """Apply the difference between the `former` and the present `fields` to columns, or to the members of a struct."""
    old, new = ({each.path: each.type for each in version} for version in (former, fields))
    result = [
        replace(each, type=_follow_type(each.type, old[each.path], new[each.path], may_add=may_add))
        if not each.expression and each.path in old and each.path in new
        else each
        for each in columns
    ]
    changed = (each for each in fields if may_add and not (each.path in old and _is_alike(old[each.path], each.type)))
    added = [each for each in changed if not any(_holds(column, each) for column in result)]
    return [*result, *name_columns(added, (*reserved, *(each.name.lower() for each in result)), PREFIX)]


def _follow_type(stored: ColumnType, old: ColumnType, new: ColumnType, *, may_add: bool) -> ColumnType:
    if stored.members and stored.name == old.name == new.name == "STRUCT":
        may_add = may_add and _reads_all(stored.members, old.members)
        return replace(stored, members=tuple(_follow(stored.members, old.members, new.members, (), may_add=may_add)))
    if stored.members and stored.name == old.name == new.name:
        element = _follow_type(stored.members[0].type, old.members[0].type, new.members[0].type, may_add=may_add)
        return ColumnType.collection(stored.name, element)
    is_wider = stored == old and common_type(arrow_type(old), arrow_type(new)) == arrow_type(new)
    return new if is_wider else stored


def _is_alike(one: ColumnType, other: ColumnType) -> bool:
    """Return whether a column of one type can follow a field to the other."""
    if one.members or other.members:
        return one.name == other.name and (
            one.name == "STRUCT" or _is_alike(one.members[0].type, other.members[0].type)
        )
    return common_type(arrow_type(one), arrow_type(other)) is not None


def _holds(column: Column, field: Column) -> bool:
    return not column.expression and (
        _is_inside(field, column) or (column.path == field.path and _is_alike(column.type, field.type))
    )


def _is_inside(field: Column, column: Column) -> bool:
    """Return whether a column has the JSON text of a message with this field."""
    depth = len(column.path)
    return column.type.name == "STRING" and 0 < depth < len(field.path) and field.path[:depth] == column.path


def _reads_all(columns: Sequence[Column], fields: Sequence[Column]) -> bool:
    read = [column for column in columns if not column.expression]
    return all(any(each.path == field.path or _is_inside(field, each) for each in read) for field in fields)


class _Place(NamedTuple):
    """What a path has reached: a message, the container of a repeated field, or a scalar."""

    message: Descriptor | None
    field: FieldDescriptor | None = None
    is_container: bool = False

    @classmethod
    def of(cls, field: FieldDescriptor) -> "_Place":
        return cls(None, field, True) if is_repeated(field) else cls(field.message_type, field)

    def element(self, *, in_map: bool) -> "_Place":
        field = self.field
        if field and in_map and (parts := entry_fields(field)):
            field = parts[1]
        return _Place(field.message_type, field) if field else self


def _move(column: Column, old: _Place, new: _Place) -> Column:
    """Move a column whose path begins at the same place in both versions."""
    path, kind = column.path, column.type
    if has_encoded_elements(column, old.message):
        return _move_value(column, old, new)
    if old.field and not old.is_container and new.is_container and (path or not kind.members or kind.name == "STRUCT"):
        return _below((0,), _move(column, old, new.element(in_map=False)))
    if not path:
        return _move_value(column, old, new)
    step, rest = path[0], replace(column, path=path[1:])
    if old.is_container:
        in_map = isinstance(step, str)
        moved = _move(rest, old.element(in_map=in_map), new.element(in_map=in_map))
        return _below(() if step == 0 and not new.is_container else (step,), moved)
    if old.message and new.message and has_fields(old.message) and has_fields(new.message):
        return _move_field(str(step), rest, old.message, new.message)
    is_reverted = new.field and (step, new.field.type) in (
        (UTF8, new.field.TYPE_STRING),
        (BASE64, new.field.TYPE_BYTES),
    )
    if is_reverted and not (old.message and step in old.message.fields_by_name):
        return rest
    return column


def _move_value(column: Column, old: _Place, new: _Place) -> Column:
    kind = column.type
    if kind.name == "STRUCT":
        members = tuple(_move(member, old, new) for member in kind.members)
        return replace(column, type=replace(kind, members=members))
    if kind.members:
        in_map = kind.name == "MAP"
        element = replace(kind.members[0], path=column.path)
        element = _move(element, old.element(in_map=in_map), new.element(in_map=in_map))
        return replace(column, type=ColumnType.collection(kind.name, element.type), path=element.path)
    if old.field and new.field and not old.is_container:
        if (old.field.type, new.field.type) == (old.field.TYPE_STRING, old.field.TYPE_BYTES):
            return replace(column, path=(UTF8,))
        if old.field.type == old.field.TYPE_BYTES and (new.message or new.field.type == new.field.TYPE_STRING):
            return replace(column, path=(BASE64,))
    return column


def _move_field(name: str, rest: Column, old: Descriptor, new: Descriptor) -> Column:
    field = old.fields_by_name.get(name) or next(
        (each for each in old.fields if each.name.lower() == name.lower()), None
    )
    if field and (successor := _successor(field, new)):
        step = name if successor.name == field.name else successor.name
        return _below((step,), _move(rest, _Place.of(field), _Place.of(successor)))
    if group := old.oneofs_by_name.get(name):
        successors = filter(None, (_successor(member, new) for member in group.fields))
        names = [each.containing_oneof.name for each in successors if each.containing_oneof]
        return _below((names[0] if names and name not in names else name,), rest)
    is_taken = any(each.name.lower() == name.lower() and _successor(each, old) for each in new.fields)
    return _below((_REMOVED, name) if is_taken else (name,), rest)


def _successor(field: FieldDescriptor, message: Descriptor) -> FieldDescriptor | None:
    """Find a field in another version: by its number, or else by its name if that has a new number."""
    same = message.fields_by_number.get(field.number)
    if same and (wire_type(same) == wire_type(field) or same.name == field.name):
        return same
    named = message.fields_by_name.get(field.name)
    owner = named and field.containing_type and field.containing_type.fields_by_number.get(named.number)
    return None if named and owner and wire_type(owner) == wire_type(named) else named


def _below(steps: JsonPath, column: Column) -> Column:
    return replace(column, path=(*steps, *column.path))
