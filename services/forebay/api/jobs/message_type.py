"""Loads the protobuf type of archived message bodies from a descriptor set.

The operator also uses this module to validate descriptor sets.
"""

import base64
from contextlib import suppress
from dataclasses import dataclass, field
from functools import lru_cache
from importlib import import_module
from typing import Any

from google.protobuf.descriptor import Descriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import DecodeError

MAX_DESCRIPTOR_SET_BYTES = 16 << 20
MAX_TYPE_BYTES = 512 << 10
"""Maximum size of the descriptors of a protobuf message type and its imports, without comments.

The size is limited because the descriptors are stored in the Delta table's log.
"""
MAX_INLINE_LENGTH = 120_000
"""Maximum length of a base64-encoded protobuf descriptor set that is written in a manifest.

It must fit into one command-line argument.
"""

_WELL_KNOWN = {
    f"google/protobuf/{name}.proto": f"google.protobuf.{name}_pb2"
    for name in ("any", "descriptor", "duration", "empty", "field_mask", "struct", "timestamp", "wrappers")
}
_REMEDY = "create it with protoc --include_imports --descriptor_set_out=FILE, or with buf build -o FILE.binpb"


@dataclass(frozen=True)
class MessageType:
    """A protobuf message, with the files that define it."""

    name: str
    files: bytes = field(repr=False)
    """A serialized `FileDescriptorSet`, in which each file follows its imports."""

    @property
    def descriptor(self) -> Descriptor:
        """The message's descriptor. Raises `ValueError` if the files are invalid."""
        return _descriptor(self.files, self.name)


def load_message_type(descriptor_set: bytes, name: str) -> MessageType:
    """Find a message in a descriptor set, which may be in base64. Raises `ValueError`, with a remedy."""
    files = {file.name: file for file in _parse(descriptor_set).file}
    owners = {
        f"{file.package}.{message.name}".removeprefix("."): file.name
        for file in files.values()
        for message in file.message_type
    }
    name = name.strip().removeprefix(".")
    owner = next((file for outer, file in owners.items() if f"{name}.".startswith(f"{outer}.")), None)
    if owner is None:
        similar = [candidate for candidate in owners if candidate.lower().endswith(name.rpartition(".")[2].lower())]
        choices = ", ".join((similar or list(reversed(owners)))[:5])
        raise ValueError(f"the descriptor set has no message {name!r}; use a full name, such as {choices}")
    data = FileDescriptorSet(file=_with_imports(files, owner)).SerializeToString(deterministic=True)
    if len(data) > MAX_TYPE_BYTES:
        raise ValueError(f"{name} and its imports have more than {MAX_TYPE_BYTES >> 10} KiB; import fewer files")
    return MessageType(_descriptor(data, name).full_name, data)


def _parse(data: bytes) -> FileDescriptorSet:
    if len(data) > MAX_DESCRIPTOR_SET_BYTES:
        raise ValueError(f"the descriptor set has more than {MAX_DESCRIPTOR_SET_BYTES >> 20} MiB; include fewer files")
    with suppress(ValueError):
        data = base64.b64decode("".join(data.decode("utf-8-sig").split()), validate=True)
    with suppress(DecodeError, UnicodeError):
        parsed = FileDescriptorSet.FromString(data)
        if any(file.message_type for file in parsed.file):
            return parsed
    raise ValueError(f"this is not a descriptor set with a message; {_REMEDY}")


def _with_imports(files: dict[str, FileDescriptorProto], first: str) -> list[FileDescriptorProto]:
    """Return the descriptor of the .proto file `first` and those of its imports, with the imports first.

    Comments are removed, so that editing a comment does not create a new version of the schema.
    """
    ordered: dict[str, FileDescriptorProto] = {}
    pending = [first]
    while pending:
        name = pending[-1]
        if name not in files:
            if name not in _WELL_KNOWN:
                raise ValueError(f"the descriptor set lacks the import {name!r}; {_REMEDY}")
            files[name] = FileDescriptorProto.FromString(import_module(_WELL_KNOWN[name]).DESCRIPTOR.serialized_pb)
        missing = next((imported for imported in files[name].dependency if imported not in ordered), None)
        if missing in pending:
            raise ValueError(f"{missing!r} imports itself; {_REMEDY}")
        if missing is None:
            files[name].ClearField("source_code_info")
            ordered[pending.pop()] = files[name]
        else:
            pending.append(missing)
    return list(ordered.values())


@lru_cache(maxsize=16)
def _descriptor(files: bytes, name: str) -> Descriptor:
    pool = DescriptorPool()
    try:
        for file in FileDescriptorSet.FromString(files).file:
            pool.AddSerializedFile(file.SerializeToString())
        found: Descriptor = pool.FindMessageTypeByName(name)
        _check_shapes(found)
    except KeyError:
        raise ValueError(f"the descriptor set has no message {name!r}; check its spelling") from None
    except (TypeError, DecodeError, UnicodeError) as error:
        raise ValueError(f"the descriptor set is invalid ({error}); {_REMEDY}") from None
    return found


def _check_shapes(first: Descriptor) -> None:
    """Check a protobuf type for corrupt descriptors that the protobuf library loads without complaint.

    Examples are a malformed map, or an altered standard type. Raises `TypeError` or `UnicodeError`.
    """
    pending = [first]
    seen = {first.full_name}
    while pending:
        message = pending.pop()
        if message.file.name in _WELL_KNOWN and message.file.name != "google/protobuf/descriptor.proto":
            original = import_module(_WELL_KNOWN[message.file.name]).DESCRIPTOR.message_types_by_name.get(message.name)
            if original and _shape(original) != _shape(message):
                raise TypeError(f"{message.full_name} differs from the standard")
        for member in message.fields:
            if (inner := member.message_type) is None:
                continue
            if inner.GetOptions().map_entry and (
                [part.name for part in inner.fields] != ["key", "value"] or not is_repeated(member)
            ):
                raise TypeError(f"{member.full_name} is not a valid map")
            if inner.full_name not in seen:
                seen.add(inner.full_name)
                pending.append(inner)


def _shape(message: Descriptor) -> list[tuple[str, int, bool]]:
    return [(member.name, member.type, is_repeated(member)) for member in message.fields]


def is_repeated(field: Any) -> bool:
    """Return whether a protobuf field is a list or a map. It works with old and new protobuf libraries."""
    return bool(field.is_repeated if hasattr(field, "is_repeated") else field.label == field.LABEL_REPEATED)
