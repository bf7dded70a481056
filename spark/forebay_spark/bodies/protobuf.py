"""Rewrites protobuf bodies as JSON, so that paths, types and misfits mean the same for both.

Google's runtime decodes the bodies. Its own JSON printer is written in Python and takes one value at a time, so this
module converts one field of many messages at once.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache
from itertools import chain, compress, islice, repeat
from operator import attrgetter, methodcaller
from typing import Any

import msgspec
import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from google.protobuf import json_format
from google.protobuf.descriptor import Descriptor, FieldDescriptor, OneofDescriptor
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass

from forebay.api.message_type import MessageType, is_repeated
from forebay.api.table_schema import JsonPath
from forebay_spark.bodies.documents import MAX_EXPANDED_BYTES, NULL, Expanded, expand

TIMESTAMP = "google.protobuf.Timestamp"
DURATION = "google.protobuf.Duration"
FREE_FORM = ("google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue")
MAX_VALUES = 2_000_000
"""Limit of the values in memory at once. Two bytes of a body can stand for a message with hundreds of defaults."""
_CHUNK_ROWS = 512
_WIRE_TYPES = {
    **dict.fromkeys((FieldDescriptor.TYPE_DOUBLE, FieldDescriptor.TYPE_FIXED64, FieldDescriptor.TYPE_SFIXED64), 1),
    **dict.fromkeys((FieldDescriptor.TYPE_STRING, FieldDescriptor.TYPE_BYTES, FieldDescriptor.TYPE_MESSAGE), 2),
    **dict.fromkeys((FieldDescriptor.TYPE_FLOAT, FieldDescriptor.TYPE_FIXED32, FieldDescriptor.TYPE_SFIXED32), 5),
}
_FIRST_SECOND, _LAST_SECOND = -62_135_596_800, 253_402_300_799
_INVALID_TEXT = msgspec.Raw(b'"\xff"')
_WHOLE: Collection[JsonPath] = ((),)
_encode = msgspec.json.Encoder().encode


class _TooManyValuesError(Exception):
    pass


def map_value(field: FieldDescriptor) -> FieldDescriptor | None:
    """Return the field of a map's values, or None if this is not a map."""
    entry = field.message_type
    return entry.fields_by_name["value"] if entry and entry.GetOptions().map_entry else None


def wrapped(message: Descriptor) -> FieldDescriptor | None:
    """Return the only field of a wrapper such as `Int32Value`, or None for another message."""
    return message.fields[0] if message.file.name == "google/protobuf/wrappers.proto" else None


def choices(message: Descriptor) -> list[OneofDescriptor]:
    """Return the `oneof` groups, without those that the compiler makes for `optional` fields."""
    return [each for each in message.oneofs if len(each.fields) > 1 or not each.name.startswith(("_", "X_"))]


@lru_cache(maxsize=16)
def default_texts(message: MessageType) -> frozenset[str]:
    """Return what a `STRING` column can get from a field that is not set, including the defaults of enums."""
    texts = {"", "0", "0.0", "false", "[]", "{}"}
    pending = [message.descriptor]
    seen = {message.name}
    while pending:
        for field in pending.pop().fields:
            if field.enum_type:
                texts.add(field.enum_type.values[0].name)
            elif field.message_type and field.message_type.full_name not in seen:
                seen.add(field.message_type.full_name)
                pending.append(field.message_type)
    return frozenset(texts)


def expand_bodies(
    bodies: pa.Array, message: MessageType | None, paths: Collection[JsonPath] = _WHOLE
) -> Iterator[Expanded]:
    """Decompress bodies, a bounded amount at a time. If they are protobuf, convert the fields on some paths to JSON."""
    for part in expand(bodies):
        yield from _as_json(part, message, paths) if message else [part]


def _as_json(bodies: Expanded, message: MessageType, paths: Collection[JsonPath]) -> Iterator[Expanded]:
    part = Expanded([], {})
    size = 0
    first = 0
    chunks = (bodies.texts[start : start + _CHUNK_ROWS] for start in range(0, len(bodies.texts), _CHUNK_ROWS))
    for texts, errors in chain.from_iterable(_convert(chunk, message.descriptor, paths) for chunk in chunks):
        if size >= MAX_EXPANDED_BYTES:
            yield part
            part = Expanded([], {})
            size = 0
        part.errors.update({len(part.texts) + row: bodies.errors.get(first + row, errors[row]) for row in errors})
        part.texts.extend(texts)
        size += sum(map(len, texts))
        first += len(texts)
    yield part


def _convert(bodies: Sequence[bytes], message: Descriptor, paths: Collection[JsonPath]) -> Iterator[Expanded]:
    messages, errors = _decode(bodies, message)
    try:
        texts = list(map(_encode, _Converter().messages(messages, message, paths)))
    except _TooManyValuesError:
        del messages
        if half := len(bodies) // 2:
            yield from _convert(bodies[:half], message, paths)
            yield from _convert(bodies[half:], message, paths)
        else:
            yield Expanded([NULL], {0: f"the body has more than {MAX_VALUES} values"})
        return
    for row in errors:
        texts[row] = NULL
    yield Expanded(texts, errors)


def _decode(bodies: Sequence[bytes], message: Descriptor) -> tuple[list[Any], dict[int, str]]:
    """Return the messages, and what is wrong with some of them."""
    kind = GetMessageClass(message)
    messages: list[Any] = []
    errors = {}
    pending = map(kind.FromString, bodies)
    while len(messages) < len(bodies):
        try:
            messages.extend(pending)  # keeps what precedes a failure
        except (DecodeError, UnicodeError):
            errors[len(messages)] = f"the body is not a valid {message.full_name}"
            messages.append(kind())
    # Another type's message often parses, as nothing but unknown fields. It must not become a row of zeros.
    tags = _short_tags(message)
    for row in [row for row, body in enumerate(bodies) if body and body[0] not in tags]:
        if row not in errors and not messages[row].ListFields():
            errors[row] = f"the body has no field of {message.full_name}"
    return messages, errors


def _short_tags(message: Descriptor) -> set[int]:
    """Return the bytes that begin the usual fields of a message. Listing a body's fields costs more than parsing it."""
    return {field.number << 3 | _WIRE_TYPES.get(field.type, 0) for field in message.fields if field.number < 1 << 4}


class _Converter:
    """Turns lists of protobuf values into lists of what msgspec can encode."""

    def __init__(self) -> None:
        self._count = 0

    def messages(self, messages: list[Any], kind: Descriptor, paths: Collection[JsonPath]) -> list[Any]:
        if kind.full_name == TIMESTAMP:
            return _times(messages)
        if kind.full_name == DURATION:
            return [f"{Decimal(each.seconds * 10**9 + each.nanos).scaleb(-9):f}" for each in messages]
        if kind.full_name in FREE_FORM:
            return list(map(_free_form, messages))
        if only := wrapped(kind):
            return self._values(list(map(attrgetter(only.name), messages)), only, _WHOLE)
        columns = {}
        for field in kind.fields:
            if inner := _below(paths, field.name):
                columns[field.name] = self._field(messages, field, inner)
        for group in choices(kind):
            if _below(paths, group.name):
                columns[group.name] = list(map(methodcaller("WhichOneof", group.name), messages))
        rows = zip(*columns.values(), strict=True) if columns else repeat((), len(messages))
        return list(map(dict, map(zip, repeat(tuple(columns)), rows)))

    def _field(self, messages: list[Any], field: FieldDescriptor, paths: Collection[JsonPath]) -> list[Any]:
        self._spend(len(messages))
        if is_repeated(field):
            return self._collections(list(map(attrgetter(field.name), messages)), field)
        if not field.has_presence or all(is_set := list(map(methodcaller("HasField", field.name), messages))):
            return self._values(list(map(attrgetter(field.name), messages)), field, paths)
        present = list(map(attrgetter(field.name), compress(messages, is_set)))
        values = iter(self._values(present, field, paths))
        return [next(values) if each else None for each in is_set]

    def _collections(self, containers: list[Any], field: FieldDescriptor) -> list[Any]:
        self._spend(sum(map(len, containers)))
        if (value_field := map_value(field)) is None:
            elements = iter(self._values(list(chain.from_iterable(containers)), field, _WHOLE))
            return [list(islice(elements, len(each))) for each in containers]
        # The runtime's order differs between processes. It gives bytes for a key of proto2 that is not UTF-8.
        entries = [sorted((_key(key), key) for key in each if not isinstance(key, bytes)) for each in containers]
        stored = [container[key] for container, keys in zip(containers, entries, strict=True) for _, key in keys]
        values = iter(self._values(stored, value_field, _WHOLE))
        return [{name: next(values) for name, _ in keys} for keys in entries]

    def _values(self, values: list[Any], field: FieldDescriptor, paths: Collection[JsonPath]) -> list[Any]:
        if not values:  # this ends a recursive type
            return values
        if field.message_type:
            return self.messages(values, field.message_type, paths)
        if field.enum_type:
            names = {each.number: each.name for each in reversed(field.enum_type.values)}
            return list(map(names.get, values, values))
        if field.type == field.TYPE_FLOAT:  # 0.1 must not become 0.10000000149
            values = pa.array(values, pa.float32()).cast(pa.string()).cast(pa.float64()).to_numpy().tolist()
        if field.type in (field.TYPE_FLOAT, field.TYPE_DOUBLE) and not math.isfinite(sum(values)):
            return [each if math.isfinite(each) else str(each) for each in values]
        if field.type == field.TYPE_STRING and bytes in set(map(type, values)):
            return [_INVALID_TEXT if isinstance(each, bytes) else each for each in values]
        return values

    def _spend(self, count: int) -> None:
        self._count += count
        if self._count > MAX_VALUES:
            raise _TooManyValuesError


def _below(paths: Collection[JsonPath], name: str) -> Collection[JsonPath]:
    """Return what remains of the paths that lead through a field."""
    return _WHOLE if () in paths else {path[1:] for path in paths if str(path[0]).lower() == name.lower()}


def _key(key: object) -> str:
    return str(key).lower() if isinstance(key, bool) else str(key)


def _times(messages: list[Any]) -> list[str]:
    seconds = np.fromiter(map(attrgetter("seconds"), messages), np.int64, len(messages))
    nanos = np.fromiter(map(attrgetter("nanos"), messages), np.int64, len(messages))
    is_valid = (seconds >= _FIRST_SECOND) & (seconds <= _LAST_SECOND) & (nanos >= 0) & (nanos < 10**9)
    microseconds = np.where(is_valid, seconds, 0) * 10**6 + nanos // 1000
    texts: list[str] = np.datetime_as_string(microseconds.astype("datetime64[us]"), timezone="UTC").tolist()
    for row in np.flatnonzero(~is_valid):
        texts[row] = f"{seconds[row]} s, {nanos[row]} ns"
    return texts


def _free_form(message: Any) -> Any:
    with suppress(ValueError, json_format.Error):  # JSON has no NaN
        return json_format.MessageToDict(message)
    return _INVALID_TEXT
