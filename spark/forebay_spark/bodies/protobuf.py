"""Decodes protobuf message bodies with Google's library, and converts values to JSON where needed.

The JSON conversion handles one field of many messages at a time. The existing alternatives are unsuitable:

- Google's own JSON printer is written in Python, and handles one value at a time.
- Spark's `from_protobuf` needs a JAR that PySpark lacks. It also needs a DataFrame, which the tasks of a streaming
  source do not have. It rejects recursive messages, or drops their deeper levels.
- The library ptars 0.0.25 is much faster, but one invalid body fails its whole batch. It would also add a native
  dependency without a stable API to every executor.
"""

import math
from collections.abc import Callable, Iterator, Sequence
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
from numpy.typing import NDArray

from forebay.api.jobs.message_type import MessageType, is_repeated
from forebay.api.jobs.table_schema import Column
from forebay_spark.bodies.documents import expand
from forebay_spark.bodies.nodes import Problems

UTF8, BASE64 = "utf8", "base64"
"""Keywords that can end a column's path, to change how a protobuf field is read.

`utf8` reads a `bytes` field as text. `base64` reads a string or a nested message as bytes, encoded in base64.
"""
TIMESTAMP = "google.protobuf.Timestamp"
DURATION = "google.protobuf.Duration"
FREE_FORM = ("google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue")
MAX_VALUES = 2_000_000
"""Maximum number of decoded protobuf values to hold in memory at once.

The size of the bodies is no useful limit. An empty nested message takes two bytes, but can expand to hundreds of
default values.
"""
_CHUNK_ROWS = 4096
_CHUNK_BYTES = 1 << 20
_WIRE_TYPES = {
    **dict.fromkeys((FieldDescriptor.TYPE_DOUBLE, FieldDescriptor.TYPE_FIXED64, FieldDescriptor.TYPE_SFIXED64), 1),
    **dict.fromkeys((FieldDescriptor.TYPE_STRING, FieldDescriptor.TYPE_BYTES, FieldDescriptor.TYPE_MESSAGE), 2),
    **dict.fromkeys((FieldDescriptor.TYPE_FLOAT, FieldDescriptor.TYPE_FIXED32, FieldDescriptor.TYPE_SFIXED32), 5),
}
_FIRST_SECOND, _LAST_SECOND = -62_135_596_800, 253_402_300_799
_INVALID_TEXT = msgspec.Raw(b'"\xff"')
_encode = msgspec.json.Encoder().encode


class TooManyValuesError(Exception):
    """The messages being converted have more than `MAX_VALUES` values in total."""


def wire_type(field: FieldDescriptor) -> int:
    """Return the protobuf wire type of one value of a field."""
    return _WIRE_TYPES.get(field.type, 0)


def has_fields(message: Descriptor) -> bool:
    """Return whether a protobuf message type is converted field by field.

    Types such as `Timestamp`, `Duration` and the wrappers are instead converted as a single value.
    """
    return message.full_name not in (TIMESTAMP, DURATION, *FREE_FORM) and not wrapped(message)


def entry_fields(field: FieldDescriptor) -> tuple[FieldDescriptor, FieldDescriptor] | None:
    """Return the key and value fields of a map, or of a repeated message that is encoded like one, or else None."""
    parts = field.message_type.fields_by_number if field.message_type and is_repeated(field) else {}
    if 1 not in parts or 2 not in parts or parts[1].message_type or is_repeated(parts[1]) or is_repeated(parts[2]):
        return None
    return parts[1], parts[2]


def map_entries(container: Any) -> list[tuple[Any, Any]]:
    """Return a map's entries, sorted by the text of their keys. Keys that are not valid UTF-8 are left out.

    Sorting is needed because the protobuf runtime's order differs between processes.
    """
    # The runtime gives bytes for a proto2 key that is not UTF-8.
    return [
        (key, container[key]) for key in sorted((key for key in container if not isinstance(key, bytes)), key=map_key)
    ]


def map_key(key: object) -> str:
    """Return a protobuf map key as the string that a MAP column stores."""
    return str(key).lower() if isinstance(key, bool) else str(key)


def has_encoded_elements(column: Column, message: Descriptor | None) -> bool:
    """Return whether an ARRAY or MAP column converts each of its elements to text.

    That is the case if the column's whole path is `utf8` or `base64`, which name the two conversions. If `message` has
    a field with that name, the path selects that field instead, and the result is False.
    """
    is_encoding = column.path in ((UTF8,), (BASE64,)) and not (message and column.path[0] in message.fields_by_name)
    return is_encoding and column.type.name in ("ARRAY", "MAP")


def enum_names(field: FieldDescriptor) -> dict[int, str]:
    """Map the numbers of a protobuf enum field to their names. A number with aliases gets its first name."""
    return {value.number: value.name for value in reversed(field.enum_type.values)} if field.enum_type else {}


def map_value(field: FieldDescriptor) -> FieldDescriptor | None:
    """Return the descriptor of the values of a protobuf map field, or None if `field` is not a map."""
    entry = field.message_type
    return entry.fields_by_name["value"] if entry and entry.GetOptions().map_entry else None


def wrapped(message: Descriptor) -> FieldDescriptor | None:
    """Return the only field of a wrapper such as `Int32Value`, or None for another message."""
    return message.fields[0] if message.file.name == "google/protobuf/wrappers.proto" else None


def choices(message: Descriptor) -> list[OneofDescriptor]:
    """Return a protobuf message type's `oneof` groups, except the synthetic ones for `optional` fields."""
    return [group for group in message.oneofs if len(group.fields) > 1 or not group.name.startswith(("_", "X_"))]


@lru_cache(maxsize=16)
def default_texts(message: MessageType) -> frozenset[str]:
    """Return the default values of a protobuf message's fields, as they would appear in a STRING column.

    A field that is not set yields such a value, unless it has explicit presence. Examples are "0", "false" and the name
    of an enum's first value.
    """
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


def convert_messages[T](
    bodies: pa.Array, message: MessageType, convert: Callable[[list[Any], JsonWriter], T]
) -> Iterator[tuple[T, int, Problems]]:
    """Decode protobuf message bodies in chunks of bounded size, and call `convert` on each chunk.

    Yields:
        For each chunk: the result of `convert` for its valid bodies, its number of bodies, and error texts by row.
    """
    for texts, errors in expand(bodies):
        start = 0
        offsets = np.cumsum([0, *map(len, texts)])
        while start < len(texts):
            stop = min(int(offsets.searchsorted(offsets[start] + _CHUNK_BYTES)), start + _CHUNK_ROWS, len(texts))
            for result, size, problems in _convert(texts[start:stop], message.descriptor, convert):
                yield result, size, {row: errors.get(start + row, problem) for row, problem in problems.items()}
                start += size


def _convert[T](
    bodies: Sequence[bytes], message: Descriptor, convert: Callable[[list[Any], JsonWriter], T]
) -> Iterator[tuple[T, int, Problems]]:
    messages, errors = _decode(bodies, message)
    if errors:
        messages = [decoded for row, decoded in enumerate(messages) if row not in errors]
    try:
        result = convert(messages, JsonWriter())
    except TooManyValuesError:
        pass
    else:
        yield result, len(bodies), errors
        return
    del messages
    if half := len(bodies) // 2:
        yield from _convert(bodies[:half], message, convert)
        yield from _convert(bodies[half:], message, convert)
    else:
        yield convert([], JsonWriter()), 1, {0: f"the body has more than {MAX_VALUES} values"}


def _decode(bodies: Sequence[bytes], message: Descriptor) -> tuple[list[Any], dict[int, str]]:
    """Return the decoded messages, and the errors of the invalid bodies by row."""
    kind = GetMessageClass(message)
    messages: list[Any] = []
    errors = {}
    pending = map(kind.FromString, bodies)
    while len(messages) < len(bodies):
        try:
            messages.extend(pending)  # keeps what precedes a failure
        except DecodeError, UnicodeError:
            errors[len(messages)] = f"the body is not a valid {message.full_name}"
            messages.append(kind())
    # Another type's message often parses, as nothing but unknown fields. It must not become a row of zeros.
    tags = _short_tags(message)
    for row in [row for row, body in enumerate(bodies) if body and body[0] not in tags]:
        if row not in errors and not messages[row].ListFields():
            errors[row] = f"the body has no field of {message.full_name}"
    return messages, errors


def _short_tags(message: Descriptor) -> set[int]:
    """Return the protobuf tags of a message type's fields that are encoded in one byte.

    Comparing a body's first byte with these tags is a quick test of whether it has a known field. Listing the body's
    fields would take longer than parsing it.
    """
    return {field.number << 3 | wire_type(field) for field in message.fields if field.number < 1 << 4}


class JsonWriter:
    """Converts protobuf values to JSON text.

    It also counts the values converted so far, and raises `TooManyValuesError` if they exceed `MAX_VALUES`.
    """

    def __init__(self) -> None:
        self._count = 0

    def texts(
        self,
        items: list[Any],
        field: FieldDescriptor | None,
        message: Descriptor | None,
        *,
        are_containers: bool = False,
    ) -> list[bytes]:
        """Convert a list of protobuf values to one JSON text each.

        If `message` is given, the values are messages of that type. Otherwise, if `field` is given, they are values of
        that field, or whole lists or maps with `are_containers`. If neither is given, they are strings.
        """
        if message:
            values = self._messages(items, message)
        elif field:
            values = self._collections(items, field) if are_containers else self._values(items, field)
        else:
            values = list(map(_text, items))
        return list(map(_encode, values))

    def spend(self, count: int) -> None:
        """Add `count` to the number of protobuf values converted so far.

        Raises `TooManyValuesError` if the total exceeds `MAX_VALUES`.
        """
        self._count += count
        if self._count > MAX_VALUES:
            raise TooManyValuesError

    def _messages(self, messages: list[Any], kind: Descriptor) -> list[Any]:
        if kind.full_name == TIMESTAMP:
            return _times(messages)
        if kind.full_name == DURATION:
            return [f"{Decimal(span.seconds * 10**9 + span.nanos).scaleb(-9):f}" for span in messages]
        if kind.full_name in FREE_FORM:
            return list(map(_free_form, messages))
        if only := wrapped(kind):
            return self._values(list(map(attrgetter(only.name), messages)), only)
        columns = {field.name: self._field(messages, field) for field in kind.fields}
        for group in choices(kind):
            columns[group.name] = list(map(methodcaller("WhichOneof", group.name), messages))
        rows = zip(*columns.values(), strict=True) if columns else repeat((), len(messages))
        return list(map(dict, map(zip, repeat(tuple(columns)), rows)))

    def _field(self, messages: list[Any], field: FieldDescriptor) -> list[Any]:
        self.spend(len(messages))
        if is_repeated(field):
            return self._collections(list(map(attrgetter(field.name), messages)), field)
        if not field.has_presence or all(is_set := list(map(methodcaller("HasField", field.name), messages))):
            return self._values(list(map(attrgetter(field.name), messages)), field)
        values = iter(self._values(list(map(attrgetter(field.name), compress(messages, is_set))), field))
        return [next(values) if present else None for present in is_set]

    def _collections(self, containers: list[Any], field: FieldDescriptor) -> list[Any]:
        self.spend(sum(map(len, containers)))
        if (value_field := map_value(field)) is None:
            elements = iter(self._values(list(chain.from_iterable(containers)), field))
            return [list(islice(elements, len(items))) for items in containers]
        maps = list(map(map_entries, containers))
        values = iter(self._values([value for entries in maps for _, value in entries], value_field))
        return [{map_key(key): next(values) for key, _ in entries} for entries in maps]

    def _values(self, values: list[Any], field: FieldDescriptor) -> list[Any]:
        if not values:  # this ends a recursive type
            return values
        if field.message_type:
            return self._messages(values, field.message_type)
        if field.enum_type:
            return list(map(enum_names(field).get, values, values, strict=False))
        if field.type == field.TYPE_FLOAT:  # 0.1 must not become 0.10000000149
            values = pa.array(values, pa.float32()).cast(pa.string()).cast(pa.float64()).to_numpy().tolist()
        if field.type in (field.TYPE_FLOAT, field.TYPE_DOUBLE) and not math.isfinite(sum(values)):
            return [value if math.isfinite(value) else str(value) for value in values]
        if field.type == field.TYPE_STRING and bytes in set(map(type, values)):
            return list(map(_text, values))
        return values


def _text(value: str | bytes) -> object:
    try:
        return value.decode() if isinstance(value, bytes) else value
    except UnicodeError:
        return _INVALID_TEXT


def time_values(messages: list[Any]) -> tuple[NDArray[np.int64], NDArray[np.bool_]]:
    """Return the microseconds since 1970 of `Timestamp` messages, and which of them are valid."""
    seconds = np.fromiter(map(attrgetter("seconds"), messages), np.int64, len(messages))
    nanos = np.fromiter(map(attrgetter("nanos"), messages), np.int64, len(messages))
    is_valid = (seconds >= _FIRST_SECOND) & (seconds <= _LAST_SECOND) & (nanos >= 0) & (nanos < 10**9)
    return np.where(is_valid, seconds, 0) * 10**6 + nanos // 1000, is_valid


def _times(messages: list[Any]) -> list[str]:
    microseconds, is_valid = time_values(messages)
    texts: list[str] = np.datetime_as_string(microseconds.astype("datetime64[us]"), timezone="UTC").tolist()
    for row in np.flatnonzero(~is_valid):
        texts[row] = f"{messages[row].seconds} s, {messages[row].nanos} ns"
    return texts


def _free_form(message: Any) -> Any:
    with suppress(ValueError, json_format.Error):  # JSON has no NaN
        return json_format.MessageToDict(message)
    return _INVALID_TEXT
