"""The table `index`: the messages of a store as a clean stop leaves its index, with the references that it counts."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay.msgstore import snapshot
from forebay.msgstore.index import OFFSET_BITS, OFFSET_MASK
from forebay_spark.sources.data_directory import DataDirectory
from forebay_spark.sources.message_columns import MessageColumns, to_binary_array

MAX_PART_CHUNKS = 64
"""Chunks of a partition at most; each has 4096 messages."""
_ENTRY = np.dtype([("id", "V16"), ("place", ">u8"), ("size", ">u4"), ("references", ">u4")])
"""As `snapshot` describes them; numpy unpacks them all at once."""
_COLUMNS = ["id", "file", "place", "size", "counted"]


@dataclass(frozen=True)
class ChunkRange:
    """Chunks of the snapshot that one task reads."""

    first: int
    stop: int


class MessageSnapshot:
    """The snapshot of a folder; without one the table is empty."""

    schema = "id binary, file bigint, place bigint, size bigint, counted bigint"

    def __init__(self, directory: DataDirectory) -> None:
        self._directory = directory
        self._path = directory.snapshot

    def parts(self, count: int) -> list[ChunkRange]:
        """Chunks in so many parts, or in more. Raises `SnapshotError` when any is damaged, for all are useless then."""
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
        """The rows of a part. Raises `SnapshotError`."""
        for ids, columns in self.batches(part):
            yield pa.record_batch([to_binary_array(ids), *map(pa.array, columns.values())], _COLUMNS)

    def batches(self, part: ChunkRange) -> Iterator[MessageColumns]:
        """The same as facts."""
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
