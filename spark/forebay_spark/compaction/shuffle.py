"""Shuffle steps of a split compaction: by message ID to find duplicates, then by arrival time for writing.

Rows travel in serialized Arrow tables. One Spark row per entry would cost several times as much as processing the entry
in Python.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple
from zlib import crc32

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay_spark.compaction.tokens import message_id

Chunk = tuple[int, bytes]
"""A target task number and a table in Arrow IPC format. Pickling a slice would copy its whole parent table."""
SAMPLES = 100
"""Rows sampled from each partition to choose the range bounds."""
ORDER = [(name, "ascending", "at_start") for name in ("kind", "reason", "arrival", "seq", "rank")]


class SortKey(NamedTuple):
    """The output order of entries."""

    kind: str
    arrival: int
    seq: int


def serialize(table: pa.Table) -> bytes:
    """Encode a table in Arrow IPC format."""
    sink = pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, table.schema) as stream:
        stream.write_table(table)
    data: bytes = sink.getvalue().to_pybytes()
    return data


def deserialize(data: bytes) -> pa.Table:
    """Decode the output of `serialize`."""
    return pa.ipc.open_stream(data).read_all()


def partition_by_message_id(table: pa.Table, tasks: int) -> Iterator[Chunk]:
    """Split a table among tasks by the hash of the message ID, which is empty for corrupt entries."""
    names = map(message_id, table["entry"].to_pylist())
    numbers = np.fromiter(map(crc32, names), np.uint32, len(table)) % np.uint32(tasks)
    rows = np.argsort(numbers, kind="stable")
    bounds = np.searchsorted(numbers[rows], np.arange(tasks + 1))
    for task, (first, stop) in enumerate(pairwise(bounds.tolist())):
        if first < stop:
            yield task, serialize(table.take(pa.array(rows[first:stop])))


def sample_keys(tables: Iterable[pa.Table]) -> Iterator[SortKey]:
    """Yield the sort keys of an evenly spaced sample of the kept rows."""
    kept = [table.filter(table["reason"].is_null()).select(SortKey._fields) for table in tables]
    if kept:
        combined = pa.concat_tables(kept)
        sample = combined.take(pa.array(range(0, len(combined), len(combined) // SAMPLES + 1), pa.int64()))
        yield from map(SortKey, *(sample[name].to_pylist() for name in SortKey._fields))


def range_bounds(keys: Iterable[SortKey], tasks: int) -> list[SortKey]:
    """Return the bounds that divide the sampled keys into `tasks` ranges of about equal size."""
    ordered = sorted(keys)
    return [ordered[len(ordered) * task // tasks] for task in range(1, tasks)] if ordered else []


def partition_by_range(table: pa.Table, bounds: Sequence[SortKey], own: int) -> Iterator[Chunk]:
    """Split rows among tasks by sort key. Dropped rows need no order and stay with task `own`."""
    is_kept = table["reason"].is_null()
    for kind in pc.unique(table["kind"]).to_pylist():
        kept = table.filter(pc.and_(is_kept, pc.equal(table["kind"], kind)))
        for task, (first, stop) in enumerate(pairwise(_cuts(kept, kind, bounds))):
            if first < stop:
                yield task, serialize(kept.slice(first, stop - first))
    if not pc.all(is_kept).as_py():
        yield own, serialize(table.filter(pc.invert(is_kept)))


def _cuts(kept: pa.Table, kind: str, bounds: Sequence[SortKey]) -> list[int]:
    """Return the row offsets of the range boundaries, for sorted rows of one kind."""
    arrival, seq = kept["arrival"].to_numpy(), kept["seq"].to_numpy()
    cuts = [_cut(arrival, seq, bound) if bound.kind == kind else (bound.kind > kind) * len(kept) for bound in bounds]
    return [0, *cuts, len(kept)]


def _cut(arrival: NDArray[np.int64], seq: NDArray[np.int64], bound: SortKey) -> int:
    first, stop = (int(np.searchsorted(arrival, bound.arrival, side)) for side in ("left", "right"))
    return first + bisect_right(seq[first:stop], bound.seq)


def merge_sorted(tables: Iterable[pa.Table]) -> pa.Table:
    """Concatenate the tables of one range and sort the rows."""
    table = pa.concat_tables(tables)
    return table.take(pc.sort_indices(table, sort_keys=ORDER))
