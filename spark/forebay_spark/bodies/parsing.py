"""Parses bodies into typed columns. Each value is converted by itself, so a misfit leaves all others intact."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import UTC, tzinfo
from itertools import chain
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay.api.message_type import MessageType
from forebay.api.table_schema import Column, ColumnType, JsonPath
from forebay_spark.archive.columns import arrow_type
from forebay_spark.bodies.coverage import paths_read
from forebay_spark.bodies.documents import NULL, Expanded, to_json
from forebay_spark.bodies.nodes import Nodes, Problems, decode_each, decode_object
from forebay_spark.bodies.protobuf import expand_bodies
from forebay_spark.bodies.scalars import convert_scalars

NOTHING_READ = "the schema reads nothing from the body"
ERROR_SEPARATOR = "; "
MAX_ERROR_LENGTH = 1000


class ParsedBodies(NamedTuple):
    """One row for each of some consecutive bodies."""

    columns: dict[str, pa.Array]
    errors: pa.Array
    """Null for a body that fits."""


class _Converted(NamedTuple):
    values: pa.Array
    has_content: NDArray[np.bool_]
    """False for null, and for a struct or collection of nothing but nulls."""
    problems: list[tuple[str, Problems]]
    """By the name of the column or nested field."""


def parse_bodies(
    bodies: pa.Array, columns: Sequence[Column], zone: tzinfo = UTC, message: MessageType | None = None
) -> Iterator[ParsedBodies]:
    """Parse JSON or protobuf bodies, in several parts if they expand. `zone` applies to times without an offset."""
    for part in expand_bodies(bodies, message, set(paths_read(columns))):
        nodes, errors = _documents(part, columns)
        converted = _Converter(columns, zone).members(nodes, columns, (), "")
        found = defaultdict(list, {row: [error] for row, error in errors.items()})
        for name, problems in chain.from_iterable(each.problems for each in converted):
            for row, problem in problems.items():
                found[row].append(f"column {name}: {problem}")
        messages = np.full(len(part.texts), None)
        messages[~_any_content(converted)] = NOTHING_READ
        for row, texts in found.items():
            messages[row] = ERROR_SEPARATOR.join(texts)[:MAX_ERROR_LENGTH]
        arrays = {column.name: each.values for column, each in zip(columns, converted, strict=True)}
        yield ParsedBodies(arrays, pa.array(messages, pa.string()))


def _documents(part: Expanded, columns: Sequence[Column]) -> tuple[Nodes, Problems]:
    """Return the bodies as JSON, and the problems of those that are unreadable as a whole."""
    texts, errors = part
    objects, others = decode_each(decode_object, texts)
    any_text = all(not column.path and column.type.name == "STRING" for column in columns)
    for row in others:
        try:
            texts[row] = to_json(texts[row], any_text=any_text)
        except ValueError as error:
            texts[row] = NULL
            errors[row] = str(error)
    repaired, failed = decode_each(decode_object, [texts[row] for row in others])
    for row, fields in zip(others, repaired, strict=True):
        objects[row] = fields
    if not all(column.path and isinstance(column.path[0], str) for column in columns):
        return Nodes([text.strip() for text in texts]), errors
    nodes = Nodes(texts)
    nodes.objects = objects, {}
    for row in (others[index] for index in failed):
        is_object = texts[row].startswith(b"{")
        errors[row] = "a name in the body is not UTF-8" if is_object else "the body is not a JSON object"
    return nodes, errors


class _Converter:
    """Converts values at any depth. A path counts from the body, or from the element of the enclosing collection."""

    def __init__(self, columns: Sequence[Column], zone: tzinfo) -> None:
        self._zone = zone
        self._steps: dict[JsonPath, set[str | int]] = defaultdict(set)
        self._note_steps(columns, ())

    def _note_steps(self, columns: Sequence[Column], parent: JsonPath) -> None:
        for column in columns:
            path = parent + column.path
            for depth, step in enumerate(path):
                self._steps[path[:depth]].add(step)
            if column.type.name == "STRUCT":
                self._note_steps(column.type.members, path)

    def members(self, parent: Nodes, columns: Sequence[Column], base: JsonPath, prefix: str) -> list[_Converted]:
        converted = []
        for column in columns:
            nodes = parent
            for depth, step in enumerate(column.path):
                nodes = nodes.child(step, self._steps[base + column.path[:depth]])
            converted.append(self.convert(nodes, column.type, base + column.path, prefix + column.name))
        return converted

    def convert(self, nodes: Nodes, kind: ColumnType, path: JsonPath, name: str) -> _Converted:
        if kind.name == "STRUCT":
            return self._struct(nodes, kind, path, name)
        if kind.members:
            return self._collection(nodes, kind, name)
        values, problems = convert_scalars(nodes.texts, kind, self._zone)
        has_content = values.is_valid().to_numpy(zero_copy_only=False)
        return _Converted(values, has_content, [(name, nodes.problems | problems)])

    def _struct(self, nodes: Nodes, kind: ColumnType, path: JsonPath, name: str) -> _Converted:
        is_tuple = all(member.path and isinstance(member.path[0], int) for member in kind.members)
        containers, own = nodes.arrays if is_tuple else nodes.objects
        members = self.members(nodes, kind.members, path, f"{name}.")
        arrays = [member.values for member in members]
        values = pa.StructArray.from_arrays(arrays, fields=list(arrow_type(kind)), mask=_nulls(containers))
        problems = [(name, own)]
        for inner, found in chain.from_iterable(member.problems for member in members):
            problems.append((inner, {row: problem for row, problem in found.items() if row not in own}))
        return _Converted(values, _any_content(members), problems)

    def _collection(self, nodes: Nodes, kind: ColumnType, name: str) -> _Converted:
        is_map = kind.name == "MAP"
        containers, own = nodes.objects if is_map else nodes.arrays
        filled = list(filter(None, containers))
        texts = list(chain.from_iterable(map(dict.values, filled) if is_map else filled))
        elements = _Converter(kind.members, self._zone).convert(Nodes(texts), kind.members[0].type, (), f"{name}[]")
        counts = np.array([len(each) if each else 0 for each in containers], np.int32)
        offsets = pa.array(np.append(0, counts.cumsum()), pa.int32())
        nulls = _nulls(containers)
        if is_map:
            keys = pa.array(chain.from_iterable(filled), pa.string())
            values = pa.MapArray.from_arrays(offsets, keys, elements.values, arrow_type(kind), mask=nulls)
        else:
            values = pa.ListArray.from_arrays(offsets, elements.values, arrow_type(kind), mask=nulls)
        rows = np.repeat(np.arange(len(counts)), counts)
        has_content = (counts == 0) & ~nulls.to_numpy(zero_copy_only=False)
        has_content[rows[elements.has_content]] = True
        problems = [(name, own)]
        for inner, found in elements.problems:  # the first of each row
            problems.append((inner, {int(rows[index]): found[index] for index in sorted(found, reverse=True)}))
        return _Converted(values, has_content, problems)


def _any_content(columns: Sequence[_Converted]) -> NDArray[np.bool_]:
    return np.asarray(np.any([column.has_content for column in columns], axis=0))


def _nulls(containers: Sequence[Any]) -> pa.Array:
    return pa.array([each is None for each in containers], pa.bool_())
