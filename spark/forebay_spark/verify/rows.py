"""What is known of messages, as rows of numpy: where records are, who needs them, what the index counts."""

from collections import Counter
from collections.abc import Iterator
from enum import IntEnum
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from numpy.typing import NDArray
from pyarrow.compute import equal, invert, is_valid, not_equal  # type: ignore[import-untyped]

from forebay_spark.sources.message_columns import MessageColumns
from forebay_spark.sources.messagefiles import DELETED, INTACT, TORN
from forebay_spark.verify.findings import MAX_REPORTED, DamagedRange, Findings

Rows = NDArray[np.void]
ROW = np.dtype(
    [
        ("high", "<u8"),
        ("low", "<u8"),
        ("stamp", "<i8"),
        ("file", "<i8"),
        ("place", "<i8"),
        ("octets", "<i8"),
        ("value", "<i8"),
        ("kind", "u1"),
    ]
)
"""One thing known of a message. `high` and `low` are the halves of its id, `value` is a number of references."""
_HALVES = np.dtype([("high", "<u8"), ("low", "<u8")])
_NUMBERS = ("stamp", "file", "place", "octets", "value", "kind")
_ID = np.dtype([("high", ">u8"), ("low", ">u8")])
_FIELDS = {
    **{name: name for name in ("stamp", "file", "place", "octets")},
    **dict.fromkeys(("owners", "counted"), "value"),
}
"""Fields by the columns that they are filled from."""


class RowKind(IntEnum):
    """What is known."""

    OWNERS = 0
    """So many need it."""
    LATER = 1
    """So many needed it when they were asked once more."""
    COUNTED = 2
    """The index has it at this place, with so many references."""
    RECORD = 3
    """A whole record of it is at this place."""


class PackedColumn(NamedTuple):
    """Numbers in as few octets as they need."""

    minimum: int
    deltas: NDArray[Any] | None
    """What each is more than the least; None when all are the same."""


class PackedRows(NamedTuple):
    """Rows as they go from task to task."""

    ids: NDArray[np.void]
    numbers: tuple[PackedColumn, ...]


def to_rows(batch: MessageColumns | pa.RecordBatch, kind: RowKind) -> Rows:
    """The rows that a piece of a table of `forebay.messages` makes; of records the whole ones."""
    message_columns = batch if isinstance(batch, MessageColumns) else _to_columns(batch, kind)
    rows = np.zeros(len(message_columns.ids), ROW)
    rows["kind"] = kind
    # Below that of any record: sorted by stamp, the newest record of a message comes last, and else the index.
    rows["stamp"] = -1 if kind is RowKind.COUNTED else -2
    halves = message_columns.ids.view(_ID)
    rows["high"], rows["low"] = halves["high"], halves["low"]
    for name, values in message_columns.columns.items():
        if field := _FIELDS.get(name):
            rows[field] = values
    return rows


def _to_columns(batch: pa.RecordBatch, kind: RowKind) -> MessageColumns:
    batch = batch.filter(
        equal(batch.column("state"), INTACT) if kind is RowKind.RECORD else is_valid(batch.column("id"))
    )
    ids = np.frombuffer(b"".join(batch.column("id").to_pylist()), "V16")
    columns = {
        name: batch.column(name).to_numpy(zero_copy_only=False) for name in batch.schema.names if name in _FIELDS
    }
    if "embedded" in batch.schema.names:
        columns["owners"] = invert(batch.column("embedded")).to_numpy(zero_copy_only=False)
    return MessageColumns(ids, columns)


def damage_findings(batch: MessageColumns | pa.RecordBatch) -> Findings:
    """What a piece tells of damage."""
    if isinstance(batch, MessageColumns):
        return Findings()
    names = batch.schema.names
    if "damage" in names:
        return Findings(damage=frozenset(batch.column("damage").drop_null().to_pylist()))
    return _findings(batch) if "state" in names else Findings()


def _findings(batch: pa.RecordBatch) -> Findings:
    broken = batch.filter(not_equal(batch.column("state"), INTACT)).to_pylist()
    deleted = frozenset(row["file"] for row in broken if row["state"] == DELETED)
    ranges = [
        DamagedRange(row["file"], row["place"], row["octets"], row["id"] or b"", row["state"] == TORN)
        for row in broken
        if row["state"] != DELETED
    ]
    damaged = Counter(damaged_range.file for damaged_range in ranges if not damaged_range.is_torn)
    torn = sum(damaged_range.is_torn for damaged_range in ranges)
    return Findings(damaged=damaged, torn=torn, ranges=tuple(ranges[:MAX_REPORTED]), deleted_files=deleted)


def partition_rows(rows: Rows, buckets: int) -> Iterator[tuple[int, PackedRows]]:
    """Share rows out; all of one message go to one bucket."""
    # Numbers of 16 bits are sorted in a time that does not grow faster than their number does.
    row_buckets = (rows["low"] % np.uint64(buckets)).astype(np.uint16 if buckets <= 1 << 16 else np.uint64)
    order = np.argsort(row_buckets, kind="stable")
    bounds = np.searchsorted(row_buckets[order], np.arange(buckets + 1))
    for bucket, (first, stop) in enumerate(pairwise(bounds)):
        if first < stop:
            yield bucket, pack_rows(rows[order[first:stop]])


def pack_rows(rows: Rows) -> PackedRows:
    """Rows for the way to another task."""
    return PackedRows(
        rows[["high", "low"]].astype(_HALVES), tuple(_pack_column(rows[name].astype(np.int64)) for name in _NUMBERS)
    )


def unpack_rows(batch: PackedRows) -> Rows:
    """The rows again."""
    rows = np.empty(len(batch.ids), ROW)
    rows["high"], rows["low"] = batch.ids["high"], batch.ids["low"]
    for name, (minimum, deltas) in zip(_NUMBERS, batch.numbers, strict=True):
        rows[name] = minimum if deltas is None else deltas.astype(np.int64) + minimum
    return rows


def _pack_column(values: NDArray[np.int64]) -> PackedColumn:
    minimum, maximum = int(values.min()), int(values.max())
    return PackedColumn(
        minimum, None if minimum == maximum else (values - minimum).astype(np.min_scalar_type(maximum - minimum))
    )
