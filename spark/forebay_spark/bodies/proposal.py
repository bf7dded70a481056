"""Proposes a schema that fits a sample of bodies."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC
from itertools import chain
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.api.jobs.message_type import MessageType
from forebay.api.jobs.table_schema import (
    EPOCH_UNITS,
    MAX_SCHEMA_LENGTH,
    MESSAGE_COLUMNS,
    TOPIC,
    Column,
    ColumnType,
    JsonPath,
    column_name,
    format_schema,
)
from forebay_spark.bodies.documents import NULL, expand, to_json
from forebay_spark.bodies.nodes import Nodes
from forebay_spark.bodies.parsing import parse_bodies
from forebay_spark.bodies.protobuf import convert_messages
from forebay_spark.bodies.scalars import convert_scalars
from forebay_spark.bodies.values import PLAUSIBLE_NANOSECONDS

MAX_COLUMNS = 200
MAX_LEVELS = 5
MAX_TUPLE_LENGTH = 8
MAX_SAMPLE_BYTES = 32 << 20
MAJORITY = 0.75
"""Minimum fraction of a JSON field's sampled values that must fit the type that is proposed for it.

The values that do not fit are reported as errors.
"""

_STRING = ColumnType("STRING")
_KINDS = {b"{": "object", b"[": "array", b'"': "string", b"t": "boolean", b"f": "boolean"}
_WRITABLE_NAME = re.compile(r"[^`\x00-\x1f\x7f-\x9f]{1,100}")
_TIME_NAME = re.compile(r"(?i:time|date|created|updated|(^|_)(ts|at)($|_))|[a-z]At$")


def propose_schema(bodies: pa.Array) -> tuple[Column, ...]:
    """Suggest table columns for a sample of message bodies: one per JSON field, with nested objects flattened.

    Fields beyond the limits on a schema's size are left out. The result is empty if no body is JSON or text. If most
    bodies would be misfits, the columns that cause this become text, or else the whole body does.
    """
    documents = sample_documents(bodies)
    if not (columns := within_limits(name_columns(list(_columns(documents, (), 0)), MESSAGE_COLUMNS))):
        return ()
    sample = pa.array([text for text in documents if text != NULL], pa.binary())
    for _ in range(2):
        errors = [error for part in parse_bodies(sample, columns) for error in part.errors.drop_null().to_pylist()]
        if 2 * len(errors) < len(sample):
            return columns
        failed = set(re.findall(r"column ([^:.\[]+)", "".join(errors)))
        columns = tuple(replace(column, type=_STRING) if column.name in failed else column for column in columns)
    return (Column("value", _STRING),)


def sample_documents(bodies: pa.Array, message: MessageType | None = None) -> list[bytes]:
    """Convert message bodies to JSON texts, skipping those that cannot be read.

    Stop once their total size exceeds `MAX_SAMPLE_BYTES`.
    """
    texts = []
    size = 0
    for text in _texts(bodies, message):
        with suppress(ValueError):
            texts.append(to_json(text))
        if (size := size + len(text)) > MAX_SAMPLE_BYTES:
            break
    return texts


def _texts(bodies: pa.Array, message: MessageType | None) -> Iterator[bytes]:
    if message is None:
        return chain.from_iterable(part.texts for part in expand(bodies))
    parts = convert_messages(bodies, message, lambda items, writer: writer.texts(items, None, message.descriptor))
    return chain.from_iterable(texts for texts, _, _ in parts)


def within_limits(columns: tuple[Column, ...]) -> tuple[Column, ...]:
    """Return `columns`, with the last ones dropped as needed for the schema's text to fit `MAX_SCHEMA_LENGTH`."""
    while len(format_schema(columns)) > MAX_SCHEMA_LENGTH:
        columns = columns[:-1]
    return columns


def _columns(values: Sequence[Any], path: JsonPath, level: int) -> Iterator[Column]:
    if not (texts := [text for text in map(bytes, values) if text != NULL]):
        if path:  # text can hold whatever the field gets later
            yield Column("", _STRING, path)
        return
    kinds = Counter(map(_kind, texts))
    kind, count = kinds.most_common(1)[0]
    majority = MAJORITY if level else 0.5  # a queue often has status texts among its documents
    if kind not in ("object", "array") or count < majority * len(texts) or level >= MAX_LEVELS:
        yield Column("", _scalar_type(texts, str(path[-1]) if path else ""), path)
        return
    yield from (_object_columns if kind == "object" else _array_columns)(Nodes(texts), path, level + 1)


def _object_columns(nodes: Nodes, path: JsonPath, level: int) -> Iterator[Column]:
    objects = list(filter(None, nodes.objects[0]))
    names = Counter(chain.from_iterable(objects))
    if len(names) > 10 * max(map(len, objects), default=0) or (path and len(names) > MAX_COLUMNS):  # names are data
        element = _element_type([value for fields in objects for value in fields.values()], level)
        yield Column("", ColumnType.collection("MAP", element), path)
        return
    chosen: list[str] = []
    for name, _ in names.most_common(MAX_COLUMNS):
        twins = [other for other in chosen if other.lower() == name.lower()]
        is_distinct = all(any(name in fields and twin in fields for fields in objects) for twin in twins)
        if is_distinct and _WRITABLE_NAME.fullmatch(name):
            chosen.append(name)
    for name in filter(chosen.__contains__, names):
        yield from _columns(nodes.child(name, chosen).texts, (*path, name), level)


def _array_columns(nodes: Nodes, path: JsonPath, level: int) -> Iterator[Column]:
    arrays = list(filter(None, nodes.arrays[0]))
    elements = [bytes(element) for element in chain.from_iterable(arrays)]
    length = max(map(len, arrays), default=0)
    if length <= MAX_TUPLE_LENGTH and len({_kind(element) for element in elements if element != NULL}) > 1:
        for index in range(length):
            yield from _columns(nodes.child(index, ()).texts, (*path, index), level)
    else:
        yield Column("", ColumnType.collection("ARRAY", _element_type(elements, level)), path)


def _element_type(values: Sequence[Any], level: int) -> ColumnType:
    if not (members := list(_columns(values, (), level))):
        return _STRING
    return ColumnType("STRUCT", members=name_columns(members, ())) if members[0].path else members[0].type


def _scalar_type(texts: list[bytes], name: str) -> ColumnType:
    """Choose the column type for a JSON field from a sample of its values.

    Numbers that are always quoted stay text, because they are often codes.
    """
    numbers = [text for text in texts if _kind(text) == "number"]
    unit = _epoch_unit(numbers) if _TIME_NAME.search(name) else None
    if numbers and unit is None:
        kinds = ColumnType("BIGINT"), ColumnType("DOUBLE"), ColumnType("DECIMAL", 38)
        has_fractions = any(b"." in number for number in numbers)
        candidates = [kind for kind in kinds[has_fractions:] if _fitting(numbers, kind) == len(numbers)]
    elif numbers or any(b":" in text for text in texts):
        candidates = [ColumnType("TIMESTAMP", epoch_unit=unit or "")]
    else:
        candidates = [ColumnType("BOOLEAN"), ColumnType("DATE")]
    return next((kind for kind in candidates if _fitting(texts, kind) >= MAJORITY * len(texts)), _STRING)


def _epoch_unit(numbers: Sequence[bytes]) -> str | None:
    first, last = PLAUSIBLE_NANOSECONDS
    for unit, nanoseconds in EPOCH_UNITS.items():
        plausible = sum(first <= float(number) * nanoseconds <= last for number in numbers)
        if unit != "DAYS" and plausible and plausible >= MAJORITY * len(numbers):
            return unit
    return None


def _fitting(texts: Sequence[bytes], kind: ColumnType) -> int:
    return len(texts) - len(convert_scalars(texts, kind, UTC, finite=True)[1])


def _kind(text: bytes) -> str:
    return _KINDS.get(text[:1], "number")


def name_columns(columns: Sequence[Column], reserved: Sequence[str], prefix: str = "json_") -> tuple[Column, ...]:
    """Return the first `MAX_COLUMNS` columns, each with a name derived from its path, such as `user_id`.

    `prefix` is prepended to a name that is in `reserved`.
    """
    named: dict[str, Column] = {}
    for column in columns[:MAX_COLUMNS]:
        steps = ("topic", column.path[1]) if TOPIC in column.path else column.path
        name = column_name("_".join(map(str, steps)) or "value").lower()
        name = name if name.strip("_") else f"field_{len(named) + 1}"
        while name in reserved:
            name = prefix + name
        while name in named:
            name += f"_{len(named) + 1}"
        named[name] = replace(column, name=name)
    return tuple(named.values())
