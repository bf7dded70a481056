"""Limits the entries of protobuf maps, by counting them before a message is parsed.

Protobuf's time to build a map can grow with the square of its size, and the event loop waits meanwhile. A map that fits
into one request can take minutes.
"""

from collections.abc import Callable, Iterator
from functools import cache
from typing import Any

from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from forebay.common.errors import invalid_field

MAX_MAP_ENTRIES = 65_535
"""Maximum number of entries in one map, such as a message's headers. No AMQP or MQTT message can have as many."""
UNCOUNTED_BYTES = 4 * MAX_MAP_ENTRIES
"""The size up to which a message needs no check, because an entry with a key of its own takes at least four bytes."""


def check_maps(kind: Any, data: bytes, prefix: str = "") -> None:
    """Raise `InvalidArgumentError` if a map in the serialized message `data` has more than `MAX_MAP_ENTRIES` entries.

    `kind` is the message's generated class. The error puts `prefix` before the map's name.
    Malformed data can raise `DecodeError`.
    """
    if len(data) <= UNCOUNTED_BYTES:
        return
    # The totals take no Python code for each submessage, and nearly always settle the question.
    if not any(_excesses(_outline(kind.DESCRIPTOR, merged=True).FromString(data), prefix)):
        return
    for name, count in _excesses(_outline(kind.DESCRIPTOR, merged=False).FromString(data), prefix):
        raise invalid_field(name, f"has {count} entries: send at most {MAX_MAP_ENTRIES}")


def with_map_limit(parse: Callable[[bytes], Any]) -> Callable[[bytes], Any]:
    """Add `check_maps` to the `FromString` of a generated class that has maps. Return other functions unchanged."""
    kind = getattr(parse, "__self__", None)
    if not (isinstance(kind, type) and issubclass(kind, Message) and _has_maps(kind.DESCRIPTOR)):
        return parse

    def check_and_parse(data: bytes) -> Any:
        if len(data) > UNCOUNTED_BYTES:
            check_maps(kind, data)
        return parse(data)

    return check_and_parse


def _excesses(outline: Message, prefix: str) -> Iterator[tuple[str, int]]:
    """Yield the name and the size of each map that is too large."""
    for field, value in outline.ListFields():
        name = prefix + field.name
        if not field.message_type:
            if len(value) > MAX_MAP_ENTRIES:
                yield name, len(value)
        elif isinstance(value, Message):
            yield from _excesses(value, f"{name}.")
        else:
            for index, item in enumerate(value):
                yield from _excesses(item, f"{name}[{index}].")


@cache
def _outline(root: Descriptor, *, merged: bool) -> type[Message]:
    """Return a class that parses the type `root` only as far as its maps, and leaves their entries serialized.

    If `merged` is true, repeated submessages are parsed as one, whose maps then have the entries of them all.
    """
    file = FileDescriptorProto(name="outline.proto", syntax="proto3")
    names = {descriptor: f"Part{number}" for number, descriptor in enumerate(_reachable(root))}
    for descriptor, name in names.items():
        part = file.message_type.add(name=name)
        sample = GetMessageClass(descriptor)()
        for field in descriptor.fields:
            if field.message_type and _has_maps(field.message_type):
                is_single = merged or isinstance(getattr(sample, field.name), Message)
                _add_field(part.field.add(), field, names[field.message_type], is_single=is_single)
    pool = DescriptorPool()
    pool.Add(file)
    return GetMessageClass(pool.FindMessageTypeByName(names[root]))


def _add_field(added: FieldDescriptorProto, field: FieldDescriptor, type_name: str, *, is_single: bool) -> None:
    added.name = field.name
    added.number = field.number
    if field.message_type and field.message_type.GetOptions().map_entry:
        added.type = added.TYPE_BYTES
        added.label = added.LABEL_REPEATED
    else:
        added.type = added.TYPE_MESSAGE
        added.type_name = type_name
        added.label = added.LABEL_OPTIONAL if is_single else added.LABEL_REPEATED


@cache
def _has_maps(descriptor: Descriptor) -> bool:
    return any(each.GetOptions().map_entry for each in _reachable(descriptor))


def _reachable(descriptor: Descriptor) -> list[Descriptor]:
    """Return a message type and the types of its submessages at any depth."""
    found = [descriptor]
    for each in found:
        found += {field.message_type for field in each.fields if field.message_type} - set(found)
    return found
