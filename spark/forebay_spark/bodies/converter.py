"""Converts JSON values to Arrow columns.

It also has the functions that build struct, array and map columns, for both JSON and protobuf bodies.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import tzinfo
from itertools import chain
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay.api.jobs.table_schema import Column, ColumnType, JsonPath
from forebay_spark.archive.columns import arrow_type
from forebay_spark.bodies.nodes import Nodes, Problems
from forebay_spark.bodies.scalars import convert_scalars


class Converted(NamedTuple):
    """The result of converting message bodies to one column or nested field: its Arrow values and its errors."""

    values: pa.Array
    has_content: NDArray[np.bool_]
    """A mask of the rows that have a value.

    It is false for null, and for a struct or a nonempty collection that contains only nulls.
    """
    problems: list[tuple[str, Problems]]
    """The conversion problems, as pairs of a column or nested field name and its problems by row."""


class JsonConverter:
    """Extracts the values of table columns from JSON, and converts them to Arrow arrays.

    Each column's JSON path is relative to the message body, or to an element of an array or map.
    """

    def __init__(self, columns: Sequence[Column], zone: tzinfo, *, finite: bool = False) -> None:
        self._zone = zone
        self._finite = finite
        self.steps: dict[JsonPath, set[str | int]] = defaultdict(set)
        """Maps each JSON path to the child keys (field names or array indexes) that the columns need from it."""
        self.ends: set[JsonPath] = set()
        """The complete JSON paths at which the table's columns take their values from a message body."""
        self._note_steps(columns, ())

    def _note_steps(self, columns: Sequence[Column], parent: JsonPath) -> None:
        for column, path in ((col, parent + own) for col in columns for own in (col.path, *col.other_paths)):
            self.ends.add(path)
            for depth, step in enumerate(path):
                self.steps[path[:depth]].add(step)
            if column.type.name == "STRUCT":
                self._note_steps(column.type.members, path)

    def members(self, parent: Nodes, columns: Sequence[Column], base: JsonPath, prefix: str) -> list[Converted]:
        """Extract each of `columns` from the JSON values in `parent`, and convert it to its type.

        `base` is the path from the message body to `parent`, and each column's path continues from there. `prefix` is
        prepended to column names in error reports.
        """
        converted = []
        for column in columns:
            nodes = self._follow(parent, base, column.path)
            for path in column.other_paths:
                nodes = nodes.or_else(self._follow(parent, base, path))
            converted.append(self._convert(nodes, column.type, base + column.path, prefix + column.name))
        return converted

    def _follow(self, nodes: Nodes, base: JsonPath, path: JsonPath) -> Nodes:
        for depth, step in enumerate(path):
            nodes = nodes.child(step, self.steps[base + path[:depth]])
        return nodes

    def _convert(self, nodes: Nodes, kind: ColumnType, path: JsonPath, name: str) -> Converted:
        if kind.name == "STRUCT":
            return self._struct(nodes, kind, path, name)
        if kind.members:
            return self._collection(nodes, kind, name)
        values, problems = convert_scalars(nodes.texts, kind, self._zone, finite=self._finite)
        has_content = values.is_valid().to_numpy(zero_copy_only=False)
        return Converted(values, has_content, [(name, nodes.problems | problems)])

    def _struct(self, nodes: Nodes, kind: ColumnType, path: JsonPath, name: str) -> Converted:
        is_tuple = all(member.path and isinstance(member.path[0], int) for member in kind.members)
        containers, own = nodes.arrays if is_tuple else nodes.objects
        members = self.members(nodes, kind.members, path, f"{name}.")
        return struct_of(kind, members, _nulls(containers), name, own)

    def _collection(self, nodes: Nodes, kind: ColumnType, name: str) -> Converted:
        is_map = kind.name == "MAP"
        containers, own = nodes.objects if is_map else nodes.arrays
        filled = list(filter(None, containers))
        texts = list(chain.from_iterable(map(dict.values, filled) if is_map else filled))
        converter = JsonConverter(kind.members, self._zone, finite=self._finite)
        elements = converter._convert(Nodes(texts), kind.members[0].type, (), f"{name}[]")
        counts = np.array([len(items) if items else 0 for items in containers], np.int32)
        keys = chain.from_iterable(filled) if is_map else None
        return collection_of(kind, elements, counts, keys, _nulls(containers), name, own)


def struct_of(
    kind: ColumnType, members: Sequence[Converted], nulls: pa.Array | None, name: str, own: Problems
) -> Converted:
    """Build an Arrow struct column from the already converted columns of its fields.

    `own` has the errors of the struct as a whole, by row. In those rows, the errors of individual fields are not
    reported.
    """
    arrays = [member.values for member in members]
    values = pa.StructArray.from_arrays(arrays, fields=list(arrow_type(kind)), mask=nulls)
    problems = [(name, own)]
    for inner, found in chain.from_iterable(member.problems for member in members):
        problems.append((inner, {row: problem for row, problem in found.items() if row not in own}))
    return Converted(values, any_content(members), problems)


def collection_of(
    kind: ColumnType,
    elements: Converted,
    counts: NDArray[np.int32],
    keys: Iterable[str] | None,
    nulls: pa.Array | None,
    name: str,
    own: Problems,
) -> Converted:
    """Build an ARRAY column, or a MAP column if `keys` is given.

    `elements` has the elements of all rows in one flat column. `counts` says how many of them belong to each row.
    """
    offsets = pa.array(np.append(0, counts.cumsum()), pa.int32())
    if keys is None:
        values = pa.ListArray.from_arrays(offsets, elements.values, arrow_type(kind), mask=nulls)
    else:
        values = pa.MapArray.from_arrays(
            offsets, pa.array(keys, pa.string()), elements.values, arrow_type(kind), mask=nulls
        )
    rows = np.repeat(np.arange(len(counts)), counts)
    has_content = (counts == 0) & values.is_valid().to_numpy(zero_copy_only=False)
    has_content[rows[elements.has_content]] = True
    problems = [(name, own)]
    for inner, found in elements.problems:  # keep only the first problem of each row
        problems.append((inner, {int(rows[index]): found[index] for index in sorted(found, reverse=True)}))
    return Converted(values, has_content, problems)


def any_content(columns: Sequence[Converted]) -> NDArray[np.bool_]:
    """Return a mask of the rows in which any of the columns has a value."""
    return np.asarray(np.any([column.has_content for column in columns], axis=0))


def _nulls(containers: Sequence[Any]) -> pa.Array:
    return pa.array([container is None for container in containers], pa.bool_())
