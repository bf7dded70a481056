"""Worker-side steps of a split compaction: deduplicate one partition and enforce the size limit."""

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from pyspark import TaskContext

from forebay.spill.compaction import Reason
from forebay_spark.compaction.compaction import CompactionLimits, CompactionResult, compact, oldest_excess
from forebay_spark.compaction.tokens import HEADER, clamp_to_int64, parse_headers

INPUT_COLUMNS = ("kind", "appended", "entry")
"""The columns that are read from Redis."""
OUTPUT_SCHEMA = pa.schema(
    {
        "kind": pa.string(),
        "appended": pa.int64(),
        "entry": pa.binary(),
        "reason": pa.string(),
        "arrival": pa.int64(),
        "seq": pa.int64(),
        "rank": pa.int64(),
    }
)
"""Deduplicated rows. `reason` is null for kept rows, and `entry` is null for dropped rows that need no release.

The last three columns are the sort key.
"""
BATCH_ROWS = 10_000
"""Rows per batch sent from a worker to Spark."""

Batches = Iterator[pa.RecordBatch]
Budgets = Mapping[tuple[int, str], int]
"""Bytes to drop, by partition number and kind."""


def deduplicate(batches: Batches, limits: CompactionLimits) -> Batches:
    """Compact one partition, which must hold all entries of its message IDs.

    `limits.max_bytes` must be None, because that limit applies across partitions.
    """
    parts = list(batches)
    if not parts:
        return
    table = pa.Table.from_batches(parts).sort_by("place")
    for kind in pc.unique(table["kind"]).to_pylist():
        rows = table.filter(pc.equal(table["kind"], kind))
        result = compact(rows["entry"].to_pylist(), rows["appended"].to_numpy(), limits)
        yield from _kept_rows(kind, result).to_batches(BATCH_ROWS)
        for reason in result.dropped:
            yield from _dropped_rows(kind, reason, result).to_batches(BATCH_ROWS)


def _kept_rows(kind: str, result: CompactionResult) -> pa.Table:
    return _table(kind, None, result.entries, result.appended, result.arrival, result.seq)


def _dropped_rows(kind: str, reason: Reason, result: CompactionResult) -> pa.Table:
    released: list[bytes | None] = [*result.released[reason]]
    held = result.dropped[reason] - len(released)
    headers = parse_headers([*result.released[reason]])
    zeros = np.zeros(held, np.int64)
    order = [np.concatenate((clamp_to_int64(headers[name].astype(np.uint64)), zeros)) for name in ("arrival", "seq")]
    return _table(kind, reason, released + [None] * held, np.zeros(len(released) + held, np.int64), *order)


def _table(kind: str, reason: str | None, entries: Any, appended: Any, arrival: Any, seq: Any) -> pa.Table:
    number = len(entries)
    kinds, reasons = (pa.repeat(pa.scalar(value, pa.string()), number) for value in (kind, reason))
    columns = [kinds, appended, pa.array(entries, pa.binary()), reasons, arrival, seq, np.arange(number)]
    return pa.Table.from_arrays([pa.array(column) for column in columns], schema=OUTPUT_SCHEMA)


def apply_byte_budgets(batches: Batches, budgets: Budgets) -> Batches:
    """Mark the oldest kept rows as dropped until this partition's byte budget is met."""
    remaining = {kind: size for (part, kind), size in budgets.items() if part == _partition()}
    for batch in batches:
        kinds, sizes = batch.column("kind"), pc.binary_length(batch.column("entry")).fill_null(0).to_numpy()
        reasons, kept = batch.column("reason"), batch.column("reason").is_null()
        for kind in remaining:
            selected = pc.and_(kept, pc.equal(kinds, kind)).to_numpy(zero_copy_only=False)
            droppable = selected & (sizes > HEADER.itemsize)
            drop = oldest_excess(np.where(selected, sizes, 0), droppable, remaining[kind])
            remaining[kind] -= int(sizes[drop].sum())
            reasons = pc.if_else(pa.array(drop), "limit-bytes", reasons)
        yield batch.set_column(batch.schema.get_field_index("reason"), "reason", reasons)


def _partition() -> int:
    context = TaskContext.get()
    return context.partitionId() if context else 0
