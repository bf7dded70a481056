"""Finds and reads the rows that belong to one priority level of a queue in a data file.

This also works for files that another Delta writer has written.
"""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]

from forebay_spark.archive.columns import LEVEL_BITS, TABLE_SCHEMA, TIMESTAMP, conform
from forebay_spark.archive.files import open_parquet, read_batches
from forebay_spark.archive.reading import microseconds
from forebay_spark.archive.table import TableFile
from forebay_spark.connector.ranges import overlap
from forebay_spark.history.offsets import Series
from forebay_spark.storage import ArrowFiles

ORDER_SCHEMA = pa.schema(map(TABLE_SCHEMA.field, ("position", "timestamp")))
_IDENTITY_SCHEMA = pa.schema([*ORDER_SCHEMA, *map(TABLE_SCHEMA.field, ("store", "incarnation"))])
_NAMED_ORIGIN = "@"
_STATISTICS_PRECISION = 1000
"""Precision of the time bounds in Delta's statistics, in microseconds. Delta truncates them to milliseconds."""


class Piece(NamedTuple):
    """Describes the rows of one data file that belong to one priority level of a queue.

    Their positions need not be contiguous: positions between them may be in other files.
    """

    file: TableFile
    series: Series
    positions: range
    rows: int
    last_time: int
    """An upper bound on the receive times of these rows, in microseconds since the epoch."""
    is_whole_file: bool


class PieceReader:
    """Reads the rows of one priority level of a queue from the data files of a Delta table.

    Methods raise `ArchiveError` and `OSError`. If a vacuum has deleted a file, the error is `FileNotFoundError`.
    """

    def __init__(self, files: ArrowFiles) -> None:
        self._files = files
        self._file_system = files.open()

    def pieces(self, file: TableFile) -> list[Piece]:
        """Return a `Piece` for each priority level that has rows in a data file.

        Rows from before and after the queue was restored or recreated get separate pieces. The file is opened only if
        its statistics do not provide this information.
        """
        if file.rows and file.positions and file.times:
            level = file.positions[0] >> LEVEL_BITS
            has_one_level = level >= 0 and level == file.positions[-1] >> LEVEL_BITS
            if has_one_level and (origin := file.incarnation or self._converted_origin(file)):
                last_time = microseconds(file.times[1]) + _STATISTICS_PRECISION
                series = Series(file.queue, origin, level)
                return [Piece(file, series, file.positions, file.rows, last_time, is_whole_file=True)]
        return self._scan(file)

    def row_groups(self, piece: Piece, positions: range) -> list[tuple[int, int]]:
        """Return (lowest position, index) for each row group of the file that may contain `positions`."""
        with self._open(piece.file) as parquet:
            return list(_row_groups(parquet, overlap(piece.positions, positions)))

    def read(
        self, piece: Piece, positions: range, since: int | None, schema: pa.Schema, groups: Sequence[int] | None = None
    ) -> Iterator[pa.RecordBatch]:
        """Yield the rows of `piece` (one priority level in one file) whose positions are in `positions`.

        If `since` is given, rows that were received before that time are skipped. The result has at least the columns
        of `schema` and the column `position`.
        """
        needed = ["position"] if since is None else ["position", "timestamp"]
        if not piece.is_whole_file:
            needed += ["store", "incarnation"]
        schema = pa.schema([*schema, *(TABLE_SCHEMA.field(name) for name in needed if name not in schema.names)])
        with self._open(piece.file) as parquet:
            if groups is None:
                groups = [group for _, group in _row_groups(parquet, positions)]
            for rows in _batches(parquet, schema, groups):
                wanted = pc.and_(
                    pc.greater_equal(rows["position"], positions.start), pc.less(rows["position"], positions.stop)
                )
                if not piece.is_whole_file:
                    wanted = pc.and_(wanted, pc.equal(_origins(rows), piece.series.origin))
                if since is not None:
                    wanted = pc.and_(wanted, received_since(rows, since))
                if wanted.true_count:
                    yield rows if wanted.true_count == len(rows) else rows.filter(wanted)

    def _open(self, file: TableFile) -> AbstractContextManager[pq.ParquetFile]:
        return open_parquet(self._files, self._file_system, file.location)

    def _converted_origin(self, file: TableFile) -> str:
        """Return a placeholder for the queue's incarnation ID if the file has no columns that identify it.

        That is the case for files from a converted Parquet archive. For any other file, return "".
        """
        with self._open(file) as parquet:
            return "" if {"store", "incarnation"} & set(parquet.schema_arrow.names) else _NAMED_ORIGIN

    def _scan(self, file: TableFile) -> list[Piece]:
        found: dict[Series, Piece] = {}
        figures = [("position", "min"), ("position", "max"), ("position", "count"), ("time", "max")]
        with self._open(file) as parquet:
            for rows in _batches(parquet, _IDENTITY_SCHEMA, range(parquet.num_row_groups)):
                columns = {
                    "origin": _origins(rows),
                    "level": pc.shift_right(rows["position"], LEVEL_BITS),
                    "position": rows["position"],
                    "time": rows["timestamp"].cast(pa.int64()).fill_null(0),
                }
                # A row that the table's owner has inserted without a position is no message.
                messages = pa.table(columns).filter(pc.greater_equal(rows["position"], 0))
                for group in messages.group_by(["origin", "level"], use_threads=False).aggregate(figures).to_pylist():
                    series = Series(file.queue, group["origin"], group["level"])
                    positions = range(group["position_min"], group["position_max"] + 1)
                    piece = Piece(file, series, positions, group["position_count"], group["time_max"], False)
                    found[series] = _combined(found[series], piece) if series in found else piece
        return list(found.values())


def received_since(rows: pa.RecordBatch, since: int) -> pa.Array:
    """Return a mask of the rows that were received at the time `since` or later."""
    return pc.greater_equal(rows["timestamp"], pa.scalar(since, TIMESTAMP))


def _combined(one: Piece, other: Piece) -> Piece:
    start = min(one.positions.start, other.positions.start)
    stop = max(one.positions.stop, other.positions.stop)
    last_time = max(one.last_time, other.last_time)
    return one._replace(positions=range(start, stop), rows=one.rows + other.rows, last_time=last_time)


def _origins(rows: pa.RecordBatch) -> pa.Array:
    incarnations = rows["incarnation"].fill_null("")
    stores = pc.binary_join_element_wise(_NAMED_ORIGIN, rows["store"].fill_null(""), "")
    return pc.if_else(pc.equal(incarnations, ""), stores, incarnations)


def _row_groups(parquet: pq.ParquetFile, positions: range) -> Iterator[tuple[int, int]]:
    footer = parquet.metadata
    paths = [footer.schema.column(index).path for index in range(footer.num_columns)]
    for group in range(footer.num_row_groups):
        bounds = footer.row_group(group).column(paths.index("position")).statistics if "position" in paths else None
        possible = overlap(range(bounds.min, bounds.max + 1), positions) if bounds and bounds.has_min_max else positions
        if possible:
            yield possible.start, group


def _batches(parquet: pq.ParquetFile, schema: pa.Schema, groups: Sequence[int]) -> Iterator[pa.RecordBatch]:
    wanted = {name.lower() for name in schema.names}
    stored = [name for name in parquet.schema_arrow.names if name.lower() in wanted]
    return (conform(rows, schema) for rows in read_batches(parquet, stored, groups))
