"""Convert spill stream entries to Arrow columns."""

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay_spark.compaction.tokens import HEADER, append_times, clamp_to_int64, message_id, parse_headers


class SegmentOrigin(NamedTuple):
    """Identifies the Redis stream, and the place in it, from which some backlog entries were read."""

    owner: str
    kind: str
    """The kind of entries in the Redis stream: `B` for backlog entries, or `D` for deferred entries."""
    segment: int
    position: int = 0
    """The index, within the Redis stream, of the first entry that was read."""


class EntryColumns:
    """Builds Arrow columns from the entries of one Redis stream. The article fields are null for a corrupt entry."""

    def __init__(self, origin: SegmentOrigin, ids: Sequence[bytes], entries: Sequence[bytes]) -> None:
        self.origin = origin
        self.ids = ids
        self.entries = entries

    def batch(self, names: Sequence[str]) -> pa.RecordBatch:
        """Return a record batch with the named columns, which must be keys of `COLUMNS`."""
        return pa.RecordBatch.from_arrays([COLUMNS[name].build(self) for name in names], names=list(names))

    def constant(self, value: object, kind: pa.DataType) -> pa.Array:
        """Return a column that repeats one value."""
        return pa.repeat(pa.scalar(value, kind), len(self.entries))

    def header_field(self, name: str) -> pa.Array:
        """Return one header field of the entries (references to articles) as a column."""
        return pa.array(clamp_to_int64(self._headers[name].astype(np.uint64)), pa.int64(), mask=self._corrupt)

    def message_ids(self) -> pa.Array:
        """Return the column of message IDs."""
        return pa.array([message_id(entry) or None for entry in self.entries], pa.binary())

    @cached_property
    def _headers(self) -> NDArray[Any]:
        return parse_headers(self.entries)

    @cached_property
    def _corrupt(self) -> NDArray[np.bool_]:
        return np.fromiter(map(len, self.entries), np.int64, len(self.entries)) <= HEADER.itemsize


class ColumnSpec(NamedTuple):
    """Defines one DataFrame column for spilled Redis entries: its type, and the function that computes it."""

    type: str
    """The Spark SQL type name."""
    build: Callable[[EntryColumns], pa.Array]


COLUMNS = {
    "owner": ColumnSpec("string", lambda columns: columns.constant(columns.origin.owner, pa.string())),
    "kind": ColumnSpec("string", lambda columns: columns.constant(columns.origin.kind, pa.string())),
    "segment": ColumnSpec("long", lambda columns: columns.constant(columns.origin.segment, pa.int64())),
    "position": ColumnSpec("long", lambda columns: pa.array(columns.origin.position + np.arange(len(columns.ids)))),
    "appended": ColumnSpec("long", lambda columns: pa.array(append_times(columns.ids), pa.int64())),
    "arrival": ColumnSpec("long", lambda columns: columns.header_field("arrival")),
    "seq": ColumnSpec("long", lambda columns: columns.header_field("seq")),
    "size": ColumnSpec("long", lambda columns: columns.header_field("size")),
    "tries": ColumnSpec("long", lambda columns: columns.header_field("tries")),
    "message_id": ColumnSpec("binary", EntryColumns.message_ids),
    "entry": ColumnSpec("binary", lambda columns: pa.array(columns.entries, pa.binary())),
}
"""The DataFrame columns that are available for the entries spilled to Redis, by name.

Times are milliseconds since the epoch, and sizes are bytes.
"""


def schema_ddl(names: Iterable[str]) -> str:
    """Return the Spark DDL schema of the named columns."""
    return ", ".join(f"{name} {COLUMNS[name].type}" for name in names)
