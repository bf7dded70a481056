"""Defines the Spark tasks that read one micro-batch of the streaming source `forebay.table`.

Each task reads a range of queue positions. While it runs, its messages may move from the queue to the table, or from
one file to another. The task then finds them in their new place.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from pyspark.sql.datasource import InputPartition

from forebay_spark.archive.columns import conform, with_columns
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.sources import Source
from forebay_spark.archive.tasks import message_rows, without_replays
from forebay_spark.connector.partitions import RangePartition, read_partition
from forebay_spark.connector.ranges import overlap
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.errors import StorageError
from forebay_spark.history.offsets import Series
from forebay_spark.history.pieces import Piece, PieceReader, received_since
from forebay_spark.history.snapshot import Snapshot, TableAccess
from forebay_spark.runtime.locations import missing_file_problem


@dataclass
class TableStep:
    """Reads a range of a queue's messages from the data files of the archive's Delta table."""

    access: TableAccess
    series: Series
    positions: range
    since: int | None
    pieces: Sequence[Piece]

    def read(self, schema: pa.Schema) -> Iterator[pa.RecordBatch]:
        """Yield this step's messages from the table's data files. Raises `ForebayError` or `OSError`."""
        return self._read_files(self.pieces, schema, [])

    def _read_files(self, pieces: Sequence[Piece], schema: pa.Schema, done: list[pa.Array]) -> Iterator[pa.RecordBatch]:
        """Yield the rows in these table files, skipping the queue positions that `done` lists as read.

        If a file has been replaced and deleted meanwhile, continue in the table's latest files.
        """
        reader = PieceReader(self.access.files)
        skipped = pa.concat_arrays(done) if done else None
        for piece in pieces:
            try:
                for stored in reader.read(piece, self.positions, self.since, schema):
                    rows = stored.filter(pc.invert(pc.is_in(stored["position"], skipped))) if skipped else stored
                    done.append(rows["position"])
                    yield conform(_with_partition(rows, piece, schema), schema)
            except FileNotFoundError:
                # After a privacy deletion, a vacuum does not wait for the retention.
                latest = self._latest_pieces()
                if any(other.file.location == piece.file.location for other in latest):
                    raise StorageError(missing_file_problem(str(piece.file.location), on_driver=True)) from None
                yield from self._read_files(latest, schema, done)
                return

    def _latest_pieces(self) -> list[Piece]:
        return Snapshot(self.access).search(self.series, self.positions, self.since)


@dataclass
class QueueStep(TableStep):
    """Reads messages that were still in their queue, not yet archived, when the batch was planned."""

    source: Source
    rules: TableRows
    skipped: ReplayMarks
    """Recognizes messages that were replayed from the archive. They are skipped here, as in the archive job."""

    def read(self, schema: pa.Schema) -> Iterator[pa.RecordBatch]:
        """Read messages from the live queue, and yield them as the rows that the archive job would store.

        Messages that were archived in the meantime are read from the table. Raises `ForebayError` or `OSError`.
        """
        done: list[pa.Array] = []
        batches = self._read_queue(done)
        for rows in without_replays(batches, self.skipped, self.rules.schema, Counter()):
            yield conform(rows, schema)
        if sum(map(len, done)) < len(self.positions):
            # The archive commits a message before it removes it. Reporting the ones that it missed is its job.
            yield from self._read_files(self._latest_pieces(), schema, done)

    def _read_queue(self, done: list[pa.Array]) -> Iterator[pa.RecordBatch]:
        incarnation = self.series.origin
        # Any position may be empty by now, which is not a loss.
        partition = RangePartition(self.series.queue, "", self.positions, [self.positions], incarnation)
        for page in read_partition(self.source.endpoint, partition, fail_on_loss=False):
            done.append(page["position"])
            wanted = page if self.since is None else page.filter(received_since(page, self.since))
            if len(wanted):
                yield from message_rows(wanted, self.rules, self.source.store, incarnation)


@dataclass
class Task(InputPartition):
    """A Spark partition that reads a range of positions in one priority level of a queue.

    It reads the archived messages first, and then those that are still in the queue.
    """

    steps: Sequence[TableStep]

    def read(self, schema: pa.Schema) -> Iterator[pa.RecordBatch]:
        """Yield this Spark task's messages as rows of `schema`. Raises `ForebayError` or `OSError`."""
        for step in self.steps:
            yield from step.read(schema)


def _with_partition(rows: pa.RecordBatch, piece: Piece, schema: pa.Schema) -> pa.RecordBatch:
    values = {"queue": piece.file.queue, "date": piece.file.date}
    return with_columns(
        rows, {name: pa.repeat(value, len(rows)) for name, value in values.items() if name in schema.names}
    )


def estimate_rows(piece: Piece, positions: range) -> int:
    """Estimate how many rows of `piece` (one priority level in one file) lie in a range of queue positions."""
    return -(-piece.rows * len(overlap(piece.positions, positions)) // len(piece.positions))


def task_starts(pieces: Sequence[Piece], positions: range, task_rows: int) -> list[int]:
    """Divide queue positions into tasks of about `task_rows` rows, and return where each starts.

    Tasks start at file boundaries if possible, so that each file is read only once.
    """
    slices = []
    for piece in pieces:
        span, rows = overlap(piece.positions, positions), estimate_rows(piece, positions)
        count = -(-rows // task_rows)
        slices += [(span[part * len(span) // count], rows / count) for part in range(count)]
    starts: list[int] = []
    size = 0.0
    for start, share in sorted(slices):
        if not starts or (size + share / 2 > task_rows and start > starts[-1]):
            starts.append(start)
            size = 0
        size += share
    return starts
