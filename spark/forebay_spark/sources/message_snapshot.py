"""Reads the `index` table of `forebay.messages`, which has each message's location and reference count.

The data comes from the snapshot of the message index that a service writes at a clean shutdown.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay.msgstore.bodies import snapshot
from forebay.msgstore.bodies.index import OFFSET_BITS, OFFSET_MASK
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.message_columns import MessageColumns, to_binary_array

MAX_PART_CHUNKS = 64
"""Maximum number of snapshot chunks per task. Each chunk has up to 4,096 messages."""
_ENTRY = np.dtype([("id", "V16"), ("place", ">u8"), ("size", ">u4"), ("references", ">u4")])
"""The binary layout of one message's entry in the snapshot of the message store's index.

The format is defined in `forebay.msgstore.bodies.snapshot`.
"""
_COLUMNS = ["id", "file", "place", "size", "counted"]


@dataclass(frozen=True)
class ChunkRange:
    """The snapshot chunks that one task reads."""

    first: int
    stop: int


class MessageSnapshot:
    """Reads the `index` table from the snapshot of the message index that a service writes at shutdown.

    The table is empty if the data directory has no snapshot.
    """

    schema = "id binary, file bigint, place bigint, size bigint, counted bigint"

    def __init__(self, directory: DataDirectory) -> None:
        self._directory = directory
        self._path = directory.snapshot

    def parts(self, count: int) -> list[ChunkRange]:
        """Divide the index snapshot's chunks into ranges, one per Spark task, aiming for at least `count` ranges.

        Raises `SnapshotError` if any chunk is damaged, because that invalidates the whole snapshot.
        """
        if self._path is None:
            return []
        with self._directory.open(self._path) as file:
            head = snapshot.read_head(file)
            chunks = head.chunks
            for number in range(chunks):
                snapshot.read_chunk(file, head, number)
        group = min(MAX_PART_CHUNKS, max(chunks // count, 1))
        return [ChunkRange(first, min(first + group, chunks)) for first in range(0, chunks, group)]

    def read(self, part: ChunkRange) -> Iterator[pa.RecordBatch]:
        """Yield the rows of the `index` table for one task's range of snapshot chunks. Raises `SnapshotError`."""
        for ids, columns in self.batches(part):
            yield pa.record_batch([to_binary_array(ids), *map(pa.array, columns.values())], _COLUMNS)

    def batches(self, part: ChunkRange) -> Iterator[MessageColumns]:
        """Yield the index entries in one task's range of the snapshot file, as NumPy columns."""
        if self._path is None:
            return
        with self._directory.open(self._path) as file:
            head = snapshot.read_head(file)
            for number in range(part.first, part.stop):
                yield _to_columns(snapshot.read_chunk(file, head, number))


def _to_columns(chunk: bytes) -> MessageColumns:
    entries = np.frombuffer(chunk, _ENTRY)
    locations = entries["place"].astype(np.int64)
    columns = {"file": locations >> OFFSET_BITS, "place": locations & OFFSET_MASK}
    columns |= {name: entries[field].astype(np.int64) for name, field in (("size", "size"), ("counted", "references"))}
    return MessageColumns(entries["id"], columns)
