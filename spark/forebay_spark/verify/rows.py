"""Defines one NumPy row format for the facts that verifying a message store collects about messages.

A row describes a stored record, references or an index entry. Rows are packed for Spark's shuffle.
"""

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
from forebay_spark.sources.message_files import DELETED, INTACT, TORN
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
"""The NumPy record type of one fact about a message, such as its location or a reference to it.

`high` and `low` are the two halves of the message ID, and `value` is a reference count.
"""
_HALVES = np.dtype([("high", "<u8"), ("low", "<u8")])
_NUMBERS = ("stamp", "file", "place", "octets", "value", "kind")
_ID = np.dtype([("high", ">u8"), ("low", ">u8")])
_FIELDS = {
    **{name: name for name in ("stamp", "file", "place", "octets")},
    **dict.fromkeys(("owners", "counted"), "value"),
}
"""Maps table column names to `ROW` fields."""


class RowKind(IntEnum):
    """Says which part of a message store a verification row was read from.

    A row is one fact about a message: references to it from a queue or the feed log, its entry in the index, or its
    record in a message file.
    """

    OWNERS = 0
    """The row says how often the message is referenced by a queue, or by an Outfeed's log of articles."""
    LATER = 1
    """The row says how often the message was referenced in a second read of the queues and logs.

    The second read is made if the service may be running, or if its index snapshot is damaged.
    """
    COUNTED = 2
    """The row comes from the message store's index, and has the message's location and reference count."""
    RECORD = 3
    """The row has the location of a valid record of the message in a message file."""


class PackedColumn(NamedTuple):
    """An integer column, stored in the smallest type that holds its range."""

    minimum: int
    deltas: NDArray[Any] | None
    """The column's values minus the smallest of them, or None if all values are equal."""


class PackedRows(NamedTuple):
    """Facts about messages (IDs and integer columns), packed to make Spark's shuffle smaller."""

    ids: NDArray[np.void]
    numbers: tuple[PackedColumn, ...]


def to_rows(batch: MessageColumns | pa.RecordBatch, kind: RowKind) -> Rows:
    """Convert a batch from a `forebay.messages` table to an array of `ROW`, skipping damaged records."""
    message_columns = batch if isinstance(batch, MessageColumns) else _to_columns(batch, kind)
    rows = np.zeros(len(message_columns.ids), ROW)
    rows["kind"] = kind
    # Lower than any record's stamp, so the highest stamp selects the newest record, or else the index entry.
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
    """Extract the reports of damaged files from a batch of rows that was read from a message store."""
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
    """Split rows into buckets by message ID."""
    # NumPy sorts 16-bit integers in linear time, and `take` copies rows much faster than indexing does.
    row_buckets = (rows["low"] % np.uint64(buckets)).astype(np.uint16 if buckets <= 1 << 16 else np.uint64)
    order = np.argsort(row_buckets, kind="stable")
    bounds = np.searchsorted(row_buckets[order], np.arange(buckets + 1))
    for bucket, (first, stop) in enumerate(pairwise(bounds)):
        if first < stop:
            yield bucket, pack_rows(rows.take(order[first:stop]))


def pack_rows(rows: Rows) -> PackedRows:
    """Pack rows about messages into smaller integer types, to reduce the size of Spark's shuffle."""
    return PackedRows(
        rows[["high", "low"]].astype(_HALVES), tuple(_pack_column(rows[name].astype(np.int64)) for name in _NUMBERS)
    )


def unpack_rows(batch: PackedRows) -> Rows:
    """Reverse `pack_rows`."""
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
