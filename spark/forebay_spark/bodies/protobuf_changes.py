"""Adapts a table's columns to a new version of the protobuf message type that they are read from.

Protobuf identifies a field by its number, but a column refers to it by name. If a field is renamed, its column keeps
its name, and gets the path to the field with the same number in the new version.

If a field gets a wider type, such as `int64` for `int32`, its column is widened too. If it gets an incompatible type,
its column keeps the old type, and `follow_message` may add a column with the new type. The old column is then filled as
follows:

- After a change between an integer, `bool` and an enum, a numeric column gets the enum's number. A BOOLEAN column is
  true for any number but 0.
- After a change between `string` and `bytes`, or from `bytes` to a message, the column still gets text or base64, as it
  did before.
- After a change from a message to `bytes`, the column is null. The row gets an error in `body_error` if the field is
  repeated, or if no other column stores the bytes.
- After a change to `repeated`, the column gets the first element. After a change from `repeated`, it gets an array of
  one element.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from google.protobuf.descriptor import Descriptor, FieldDescriptor

from forebay.api.jobs.message_type import MessageType, is_repeated
from forebay.api.jobs.table_schema import (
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
"""A placeholder in a column's field path that matches no protobuf field.

It keeps the column of a removed field null, even if another field has taken over the name.
"""


def is_new_version(before: MessageType, after: MessageType) -> bool:
    """Return whether two protobuf message types are versions of the same message.

    They are if they have the same name. Otherwise, their fields with equal numbers must all have equal wire types, and
    at least one such pair must also have the same name.
    """
    new = after.descriptor.fields_by_number
    pairs = [(old, new[old.number]) for old in before.descriptor.fields if old.number in new]
    agree = all(wire_type(a) == wire_type(b) for a, b in pairs) and any(a.name == b.name for a, b in pairs)
    return before.name == after.name or agree


def move_column(column: Column, before: MessageType | None, after: MessageType) -> Column:
    """Update a column's field path after the protobuf message type has changed from `before` to `after`.

    The returned column reads the same field, even if that was renamed. If the field was removed, the column is null
    from then on. The column is unchanged if it is computed, or if `after` is not a version of the same message as
    `before`.
    """
    if column.source != "body" or before is None or not is_new_version(before, after):
        return column
    return _move(column, _Place(before.descriptor), _Place(after.descriptor))


def follow_message(
    columns: Sequence[Column],
    before: MessageType | None,
    after: MessageType,
    shared: Sequence[Column] = (),
    depth: int = MAX_MESSAGE_DEPTH,
) -> list[Column]:
    """Return the table columns to change or add when the bodies get a new protobuf message type.

    If the existing columns cover only some fields, no column is added, because the user may have left fields out for
    privacy. If they were defined for JSON bodies, nothing changes.

    If the queue has no columns yet, its nested messages are flattened to at most `depth` levels. The number of levels
    is chosen to best match `shared`, the columns of the table's other queues.

    Raises `ValueError` if there would be too many columns.
    """
    moved = [move_column(column, before, after) for column in columns]
    if columns and before is None:
        return []
    is_complete = not columns
    for levels in depths() if columns else sorted(depths(depth), key=partial(_differences, after, shared)):
        former = [move_column(col, before, after) for col in field_columns(before, levels)] if before else []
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
    """Measure how well a protobuf message type matches existing table columns, `shared`.

    The message is flattened to columns down to the nesting depth `levels`, and columns of the same name are compared.
    Return the number of incompatible types, and the number of types that differ at all.
    """
    types = {column.name: arrow_type(column.type) for column in shared}
    columns = name_columns(field_columns(message, levels), MESSAGE_COLUMNS, PREFIX) if shared else ()
    pairs = [(types[col.name], arrow_type(col.type)) for col in columns if col.name in types]
    return sum(common_type(*pair) is None for pair in pairs), sum(stored != wanted for stored, wanted in pairs)


def _follow(
    columns: Sequence[Column],
    former: Sequence[Column],
    fields: Sequence[Column],
    reserved: Sequence[str],
    *,
    may_add: bool,
) -> list[Column]:
    """Update a list of columns, or of struct fields, for a new version of their protobuf message type.

    `former` lists the columns that the old version would yield, and `fields` those of the new version. With `may_add`,
    new protobuf fields get new columns.
    """
    old, new = ({col.path: col.type for col in version} for version in (former, fields))
    result = [
        replace(col, type=_follow_type(col.type, old[col.path], new[col.path], may_add=may_add))
        if not col.expression and col.path in old and col.path in new
        else col
        for col in columns
    ]
    changed = (col for col in fields if may_add and not (col.path in old and _is_alike(old[col.path], col.type)))
    added = [col for col in changed if not any(_holds(column, col) for column in result)]
    return [*result, *name_columns(added, (*reserved, *(col.name.lower() for col in result)), PREFIX)]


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
    """Return whether two column types are compatible.

    If they are, an existing column can be kept when its protobuf field changes from one type to the other.
    """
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
    """Return whether the protobuf field `field` is part of a nested message that `column` stores as JSON text."""
    depth = len(column.path)
    return column.type.name == "STRING" and 0 < depth < len(field.path) and field.path[:depth] == column.path


def _reads_all(columns: Sequence[Column], fields: Sequence[Column]) -> bool:
    read = [column for column in columns if column.source == "body"]
    return all(any(col.path == field.path or _is_inside(field, col) for col in read) for field in fields)


class _Place(NamedTuple):
    """Describes what a column's field path points to in a protobuf message type.

    That is a nested message, a whole repeated field, or a scalar value.
    """

    message: Descriptor | None
    field: FieldDescriptor | None = None
    is_container: bool = False

    @classmethod
    def of(cls, field: FieldDescriptor) -> _Place:
        return cls(None, field, True) if is_repeated(field) else cls(field.message_type, field)

    def element(self, *, in_map: bool) -> _Place:
        field = self.field
        if field and in_map and (parts := entry_fields(field)):
            field = parts[1]
        return _Place(field.message_type, field) if field else self


def _move(column: Column, old: _Place, new: _Place) -> Column:
    """Return a column with its field path updated for a new version of the protobuf message type.

    The path is relative to `old` in the old version, and to `new` in the new version.
    """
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
        (other for other in old.fields if other.name.lower() == name.lower()), None
    )
    if field and (successor := _successor(field, new)):
        step = name if successor.name == field.name else successor.name
        return _below((step,), _move(rest, _Place.of(field), _Place.of(successor)))
    if group := old.oneofs_by_name.get(name):
        successors = filter(None, (_successor(member, new) for member in group.fields))
        names = [member.containing_oneof.name for member in successors if member.containing_oneof]
        return _below((names[0] if names and name not in names else name,), rest)
    is_taken = any(other.name.lower() == name.lower() and _successor(other, old) for other in new.fields)
    return _below((_REMOVED, name) if is_taken else (name,), rest)


def _successor(field: FieldDescriptor, message: Descriptor) -> FieldDescriptor | None:
    """Find the field that corresponds to `field` in `message`, another version of the same protobuf type.

    The field with the same number matches if it also has the same wire type or name. Otherwise the field with the same
    name matches. The exception is a namesake whose number and wire type already belong to a field in the version that
    contains `field`. Return None if no field matches.
    """
    same = message.fields_by_number.get(field.number)
    if same and (wire_type(same) == wire_type(field) or same.name == field.name):
        return same
    named = message.fields_by_name.get(field.name)
    owner = named and field.containing_type and field.containing_type.fields_by_number.get(named.number)
    return None if named and owner and wire_type(owner) == wire_type(named) else named


def _below(steps: JsonPath, column: Column) -> Column:
    return replace(column, path=(*steps, *column.path))
