"""Reads one queue's archived messages in the order in which they were received.

Memory use is bounded, however the rows are distributed over the files.
"""

import heapq
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from itertools import count
from typing import Any

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]

from forebay_spark.archive.columns import TIMESTAMP, conform_array, optional_fields
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.reading import ArchiveFile, TimeRange, microseconds
from forebay_spark.connector.pages import OPTIONAL_COLUMNS
from forebay_spark.errors import JobError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles

ROW_SCHEMA = pa.schema(
    [
        ("timestamp", pa.int64()),
        ("position", pa.int64()),
        ("store", pa.string()),
        ("incarnation", pa.string()),
        ("address", pa.string()),
        ("priority", pa.int64()),
        ("headers", pa.map_(pa.string(), pa.string())),
        ("body", pa.large_binary()),
    ]
)
"""The Arrow schema of the archived messages that a replay reads. `timestamp` is in microseconds.

Optional columns, such as the message properties, are appended if any of the rows has a value for them.
"""
ORDER = ("timestamp", "position", "store", "incarnation")
MAX_BUFFERED_BYTES = 256 << 20
READ_BYTES, READ_ROWS = 16 << 20, 65_536
ASSUMED_BODY_BYTES = 64 << 10


class MissingFileError(JobError):
    """A task cannot find a file that the driver has listed."""

    def __init__(self, file: Location) -> None:
        super().__init__(file)
        self.file = file


@dataclass(frozen=True)
class _RowGroup:
    file: Location
    footer: pq.FileMetaData
    index: int


class OrderedReader:
    """Reads archived messages in order of receive time, by merging the row groups of Parquet files.

    A row group is loaded only when the output reaches its earliest timestamp, as given by its statistics. Only row
    groups that overlap in time are therefore in memory together. If they take too much memory, the later rows are
    discarded and read again in another pass.

    Raises `ArchiveError`, `MissingFileError` or `OSError`.
    """

    def __init__(self, files: ArrowFiles, largest_body: int = 0) -> None:
        self._files = files
        self._file_system = files.open()
        self._largest_body = largest_body or ASSUMED_BODY_BYTES

    def read(self, files: Sequence[ArchiveFile], times: TimeRange) -> Iterator[pa.Table]:
        """Yield the rows of a time range as tables of `ROW_SCHEMA`, sorted by `ORDER`."""
        start = times.start
        while start < times.end:
            window = _Window(TimeRange(start, times.end))
            yield from self._sweep(files, window)
            start = window.times.end

    def _sweep(self, files: Sequence[ArchiveFile], window: _Window) -> Iterator[pa.Table]:
        numbers = count()
        unread: list[tuple[int, int, Location | _RowGroup]] = sorted(
            (file.times.start, next(numbers), file.location) for file in files if file.times.overlaps(window.times)
        )
        while unread and unread[0][0] < window.times.end:
            start, _, source = heapq.heappop(unread)
            yield from window.take_before(start)
            if isinstance(source, Location):
                for times, group in self._row_groups(source):
                    if times.overlaps(window.times):
                        heapq.heappush(unread, (max(times.start, start), next(numbers), group))
            else:
                for rows in self._rows(source):
                    window.add(rows)
        yield from window.take_before(window.times.end)

    def _row_groups(self, file: Location) -> list[tuple[TimeRange, _RowGroup]]:
        with self._opened(file) as source:
            footer = pq.read_metadata(source)
        groups = []
        for index in range(footer.num_row_groups):
            times, statistics = TimeRange(), _column(footer.row_group(index), "timestamp", file).statistics
            if statistics and statistics.has_min_max and isinstance(statistics.min, datetime):
                first, last = (microseconds(time) for time in (statistics.min, statistics.max))
                times = TimeRange(first, last + 1)
            groups.append((times, _RowGroup(file, footer, index)))
        return groups

    def _rows(self, group: _RowGroup) -> Iterator[pa.Table]:
        described = group.footer.row_group(group.index)
        row_bytes = described.total_byte_size // max(described.num_rows, 1)
        if _column(described, "body", group.file).has_dictionary_page:  # equal bodies are stored once
            row_bytes = max(row_bytes, self._largest_body)
        size = min(max(READ_BYTES // max(row_bytes, 1), 1), READ_ROWS)
        with self._opened(group.file) as source:
            file = pq.ParquetFile(source, metadata=group.footer, buffer_size=READ_BYTES, pre_buffer=False)
            stored = file.schema_arrow
            optional = (field.name for field in optional_fields(stored).values())
            columns = [name for name in (*ROW_SCHEMA.names, *optional) if name in stored.names]
            for batch in file.iter_batches(size, [group.index], columns, use_threads=False):
                yield conform(batch)

    @contextmanager
    def _opened(self, file: Location) -> Iterator[Any]:
        try:
            with self._file_system.open_input_file(self._files.path(file)) as source:
                yield source
        except FileNotFoundError:
            raise MissingFileError(file) from None
        except (OSError, pa.ArrowException) as error:
            if not self._file_system.get_file_info(self._files.path(file)).is_file:  # removed while it was open
                raise MissingFileError(file) from None
            raise ArchiveError(f"cannot read {file} ({error}): if it is damaged, restore it from a backup") from None


class _Window:
    """A buffer of rows that were read but cannot be output yet, held as sorted tables."""

    def __init__(self, times: TimeRange) -> None:
        self.times = times
        self._pieces: list[pa.Table] = []

    def add(self, rows: pa.Table) -> None:
        """Add to the buffer those rows whose receive times are within `self.times`.

        If the buffer grows too large, discard its later rows, and shorten `self.times` to exclude them.
        """
        times = _times(rows)
        if not (wanted := (times >= self.times.start) & (times < self.times.end)).all():
            rows = rows.filter(wanted)
        if len(rows):
            self._pieces.append(_sorted(rows))
        if sum(piece.get_total_buffer_size() for piece in self._pieces) > MAX_BUFFERED_BYTES:
            rows = _sorted(pa.concat_tables(self._pieces, promote_options="default"))
            times = _times(rows)
            if rows.nbytes > MAX_BUFFERED_BYTES // 2:
                # Rows of the same instant stay together, so that each pass makes progress.
                self.times = TimeRange(self.times.start, int(times[len(times) // 2]) + 1)
            # A copy, because a slice keeps all the memory of its piece.
            self._pieces = [rows.take(np.flatnonzero(times < self.times.end))]

    def take_before(self, end: int) -> Iterator[pa.Table]:
        """Remove the buffered rows received before `end`, if any, and yield them as one sorted table."""
        cuts = [(piece, int(_times(piece).searchsorted(end))) for piece in self._pieces]
        self._pieces = [piece.slice(cut) for piece, cut in cuts if cut < len(piece)]
        if due := [piece.slice(0, cut) for piece, cut in cuts if cut]:
            yield _sorted(pa.concat_tables(due, promote_options="default"))


def conform(batch: pa.RecordBatch) -> pa.Table:
    """Convert archived rows to `ROW_SCHEMA`. Missing values of `store` and `incarnation` become empty strings."""
    columns = dict(zip(batch.schema.names, batch.columns, strict=True))
    columns["timestamp"] = columns["timestamp"].cast(TIMESTAMP, safe=False)
    for name in ("store", "incarnation"):
        columns[name] = columns[name].cast(pa.string()).fill_null("") if name in columns else pa.repeat("", len(batch))
    rows = pa.table([columns[field.name].cast(field.type) for field in ROW_SCHEMA], schema=ROW_SCHEMA)
    for name, column in columns.items():
        if (usual := name.rstrip("_")) in OPTIONAL_COLUMNS and column.null_count < len(column):
            rows = rows.append_column(usual, conform_array(column, OPTIONAL_COLUMNS[usual]))
    return rows


def _sorted(rows: pa.Table) -> pa.Table:
    later, higher = np.diff(_times(rows)), np.diff(rows["position"].to_numpy())
    if ((later > 0) | ((later == 0) & (higher > 0))).all():
        return rows
    return rows.take(pc.sort_indices(rows, [(name, "ascending") for name in ORDER]))


def _times(rows: pa.Table) -> Any:
    return rows["timestamp"].to_numpy()


def _column(group: pq.RowGroupMetaData, name: str, file: Location) -> pq.ColumnChunkMetaData:
    for column in map(group.column, range(group.num_columns)):
        if column.path_in_schema == name:
            return column
    raise ArchiveError(f"{file} has no column {name}: remove it from the archive, or restore it from a backup")
