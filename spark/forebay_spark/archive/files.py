"""Writes the Parquet files of an archive in a task, and verifies them on the driver."""

import os
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple, Self
from uuid import uuid4

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]

from forebay_spark.archive.columns import FIRST_TYPES, conform, with_columns
from forebay_spark.archive.progress import DATE_PREFIX, ArchiveError
from forebay_spark.connector.pages import OPTIONAL_COLUMNS
from forebay_spark.errors import UnsharedPathError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles

ROW_GROUP_BYTES = 32 << 20
"""Bytes of uncompressed rows, for all dates together, at which a task writes out its buffers."""
MAX_OPEN_FILES = 16
MAX_BATCH_ROWS = 8192
FOOTER_READERS = 8
UNIQUE_NAME = re.compile(r"part-[0-9a-f]{32}\.parquet")
"""Matches the random names that Spark tasks give to new Parquet files."""
_HEADER_COLUMNS = ("headers.key_value.key", "headers.key_value.value")


@dataclass(frozen=True)
class Target:
    """The directory in which tasks write new Parquet files.

    Each file gets a unique name, so a retried task overwrites nothing.
    """

    files: ArrowFiles
    directory: Location
    by_date: bool
    """Whether the files go into `date=` directories."""
    tag: str = ""
    """A hexadecimal prefix for the random part of each file name.

    If a Spark job fails, the files that it left behind can be found by this prefix.
    """


class WrittenFile(NamedTuple):
    """The location, partition date and row count of a Parquet file that a task has written."""

    location: Location
    date: date
    rows: int


class DataFile(NamedTuple):
    """A data file whose size and Parquet footer the driver has read."""

    location: Location
    date: date
    size: int
    footer: pq.FileMetaData

    @property
    def optional_columns(self) -> set[str]:
        """The names of the optional archive columns, such as the message properties, that this file contains."""
        types = self.footer.schema.to_arrow_schema().types
        return {name for name, kind in OPTIONAL_COLUMNS.items() if kind in types or FIRST_TYPES[name] in types}


class FileWriter:
    """A context manager that writes rows to Parquet files, with separate files for each date.

    Rows keep the order in which they were given. After the `with` block, the attribute `written` lists the files.
    """

    def __init__(self, target: Target, max_file_bytes: float = float("inf")) -> None:
        self._target = target
        self._file_system = target.files.open()
        self._max_file_bytes = max_file_bytes
        self._buffers: dict[date, list[pa.Table]] = defaultdict(list)
        self._buffered_bytes = 0
        self._open: dict[date, _OpenFile] = {}
        self.written: list[WrittenFile] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: type[BaseException] | None, *details: object) -> None:
        try:
            if error is None:
                self.close_files()
        finally:
            for file in self._open.values():
                file.discard()

    def write(self, day: date, rows: pa.Table) -> None:
        """Append rows to the file of a date. Raises `OSError`."""
        self._buffers[day].append(rows)
        self._buffered_bytes += rows.nbytes
        if self._buffered_bytes >= ROW_GROUP_BYTES:
            self._flush()

    def write_by_date(self, rows: pa.RecordBatch, dates: pa.Array) -> None:
        """Append each row to the file of its date. Raises `OSError`."""
        counts = sorted((entry["values"], entry["counts"]) for entry in pc.value_counts(dates).to_pylist())
        if len(counts) > 1:
            rows = rows.take(pc.sort_indices(dates))  # the sort is stable
        start = 0
        for day, count in counts:
            self.write(day, pa.Table.from_batches([rows.slice(start, count)]))
            start += count

    def close_files(self) -> None:
        """Flush and close the open Parquet files. Raises `OSError`.

        Later rows go to new files, and may have other columns.
        """
        self._flush()
        for day in list(self._open):
            self._close(day)

    def _flush(self) -> None:
        while self._buffers:
            day, tables = self._buffers.popitem()
            if day not in self._open:
                directory = self._target.directory / (f"{DATE_PREFIX}{day}" if self._target.by_date else "")
                self._open[day] = _OpenFile(self._target, self._file_system, directory, tables[0].schema)
            size = self._open[day].write(pa.concat_tables(tables))
            if size >= self._max_file_bytes or len(self._open) > MAX_OPEN_FILES:
                self._close(day)
        self._buffered_bytes = 0

    def _close(self, day: date) -> None:
        file = self._open[day]
        file.close()
        del self._open[day]
        self.written.append(WrittenFile(file.location, day, file.rows))


class _OpenFile:
    def __init__(self, target: Target, file_system: Any, directory: Location, schema: pa.Schema) -> None:
        self.location = directory / f"part-{target.tag}{uuid4().hex[len(target.tag) :]}.parquet"
        self.rows = 0
        if directory.is_local:
            Path(directory.path).mkdir(parents=True, exist_ok=True)
        self._stream = file_system.open_output_stream(target.files.path(self.location))
        # A dictionary of bodies or positions costs time, and is then abandoned for its size.
        dictionary = [name for name in schema.names if name not in ("body", "position")] + list(_HEADER_COLUMNS)
        # The bounds of floats omit NaN, and some readers skip rows by them nevertheless.
        bounded = [field.name for field in schema if not pa.types.is_floating(field.type)]
        self._writer = pq.ParquetWriter(
            self._stream, schema, use_dictionary=dictionary, write_statistics=bounded, store_schema=False
        )

    def write(self, rows: pa.Table) -> int:
        self._writer.write_table(rows)
        self.rows += len(rows)
        return int(self._stream.tell())

    def close(self) -> None:
        self._writer.close()
        self._stream.close()
        if self.location.is_local:
            path = Path(self.location.path)
            sync(path, *path.parents[:3])  # the directories of the date and the queue may be new

    def discard(self) -> None:
        for resource in (self._writer, self._stream):
            with suppress(OSError, pa.ArrowException):
                resource.close()
        self._writer.is_open = False
        if self.location.is_local:  # the disk may be full
            Path(self.location.path).unlink(missing_ok=True)


def sync(*paths: Path) -> None:
    """Make local files and directories durable. Raises `OSError`."""
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


@contextmanager
def open_parquet(files: ArrowFiles, file_system: Any, location: Location) -> Iterator[pq.ParquetFile]:
    """Open a Parquet file, which another program may have written. Raises `OSError` or `ArchiveError`."""
    try:
        with file_system.open_input_file(files.path(location)) as stream:
            # In nanoseconds, Spark's timestamps would overflow outside the years 1677 to 2262.
            yield pq.ParquetFile(stream, coerce_int96_timestamp_unit="us")
    except pa.ArrowException as error:
        raise ArchiveError(f"cannot read {location} ({error}): if it is damaged, restore it from a backup") from None


def read_batches(
    file: pq.ParquetFile, columns: Sequence[str] | None = None, groups: Sequence[int] | None = None
) -> Iterator[pa.RecordBatch]:
    """Yield the rows of a file, or of some of its row groups, in batches of a bounded size."""
    for group in range(file.num_row_groups) if groups is None else groups:
        size = file.metadata.row_group(group)
        count = min(ROW_GROUP_BYTES * size.num_rows // (size.total_byte_size + 1) + 1, MAX_BATCH_ROWS)
        yield from file.iter_batches(count, [group], columns, use_threads=False)


def read_columns(
    file: pq.ParquetFile, schema: pa.Schema, partition: Mapping[str, object] | None = None
) -> Iterator[pa.RecordBatch]:
    """Yield the rows of a Parquet file, converted to `schema`.

    Partition columns get their values from `partition`. Other columns that the file lacks are null.
    """
    names = {name.lower() for name in schema.names}
    for rows in read_batches(file, [name for name in file.schema_arrow.names if name.lower() in names]):
        constants = {name: pa.repeat(value, len(rows)) for name, value in (partition or {}).items()}
        yield conform(with_columns(rows, constants), schema)


def has_all_bodies(files: ArrowFiles, file_system: Any, location: Location) -> bool:
    """Return whether a Parquet file's statistics show that its `body` column has no nulls.

    Raises the same errors as `open_parquet`.
    """
    with open_parquet(files, file_system, location) as file:
        groups = map(file.metadata.row_group, range(file.num_row_groups))
        chunks = (group.column(index) for group in groups for index in range(group.num_columns))
        counts = [
            chunk.statistics and chunk.statistics.null_count for chunk in chunks if chunk.path_in_schema == "body"
        ]
    return set(counts) == {0}


def read_footer(files: ArrowFiles, file_system: Any, location: Location, day: date) -> DataFile:
    """Read the size and the Parquet footer of a file. Raises `OSError` or `ArchiveError`."""
    try:
        with file_system.open_input_file(files.path(location)) as file:
            return DataFile(location, day, file.size(), pq.read_metadata(file))
    except pa.ArrowInvalid as error:
        raise ArchiveError(f"cannot read {location} ({error}): restore it from a backup") from None


def verify_files(files: ArrowFiles, written: list[WrittenFile]) -> list[DataFile]:
    """Check that the driver can read each file that the tasks wrote, and that its row count is right.

    Raises `UnsharedPathError` if a file is missing, or any error of `read_footer`.
    """
    file_system, found = files.open(), []
    for location, day, rows in written:
        try:
            found.append(read_footer(files, file_system, location, day))
        except FileNotFoundError:
            raise UnsharedPathError(f"an executor wrote {location}, and the driver cannot find it") from None
        if (count := found[-1].footer.num_rows) != rows:
            raise ArchiveError(f"an executor wrote {rows} rows to {location}, and it has {count}: run the job again")
    return found
