"""Finds the rows that match a SQL condition in a table's files, and copies the files without them.

Finding the rows needs the deltalake package. Copying the files does not.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from typing import NamedTuple, Self

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.columns import conform, file_schema
from forebay_spark.archive.files import (
    ROW_GROUP_BYTES,
    FileWriter,
    Target,
    WrittenFile,
    open_parquet,
    read_batches,
    read_columns,
)
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.table import TableFile
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles


class StoredFile(NamedTuple):
    """A data file of the table, with the queue and date of its partition."""

    location: Location
    queue: str | None
    day: date | None

    @classmethod
    def of(cls, file: TableFile) -> Self:
        """Create an instance from a committed file of the table."""
        return cls(file.location, *file.partition)

    @property
    def directory_date(self) -> date:
        """The date in the name of the `date=` directory that receives the rewritten copy of this file."""
        return self.day or date.min


def kept_rows(
    access: ArrowFiles, schema: pa.Schema, files: Sequence[StoredFile], conditions: Sequence[str]
) -> Iterator[tuple[StoredFile, pa.BooleanArray]]:
    """Yield each file with a mask that is true for the rows that match none of the conditions.

    Raises `ForebayError` or `OSError`.
    """
    from forebay_spark.archive.conditions.evaluation import remaining_rows

    parts: dict[StoredFile, list[pa.Array]] = {file: [] for file in files}
    for chunk in read_chunks(access, schema, files, conditions):
        rows = pa.Table.from_batches([batch for _, batch in chunk])
        stays = np.ones(len(rows), np.bool_)
        for condition in conditions:
            stays &= remaining_rows(rows, condition)
        for file, batch in chunk:
            parts[file].append(pa.array(stays[: len(batch)]))
            stays = stays[len(batch) :]
    for file in files:
        yield file, pa.chunked_array(parts.pop(file), pa.bool_()).combine_chunks()


def matching_files(
    schema: pa.Schema, condition: str, access: ArrowFiles, files: Sequence[TableFile]
) -> Iterator[tuple[StoredFile, pa.BooleanArray]]:
    """Yield each file in which a row matches the condition, with a mask of the rows that do not match."""
    stored = list(map(StoredFile.of, files))
    return ((file, kept) for file, kept in kept_rows(access, schema, stored, [condition]) if kept.false_count)


def read_chunks(
    access: ArrowFiles, schema: pa.Schema, files: Sequence[StoredFile], conditions: Sequence[str]
) -> Iterator[list[tuple[StoredFile, pa.RecordBatch]]]:
    """Yield the rows of the files in chunks, so that SQL conditions can be evaluated on each chunk.

    Only `position` and the columns that the conditions mention are read.
    """
    text = " ".join(conditions).lower()
    needed = pa.schema([field for field in schema if field.name == "position" or field.name.lower() in text])
    return in_chunks(read_files(access, needed, files))


def read_files(
    access: ArrowFiles, schema: pa.Schema, files: Iterable[StoredFile]
) -> Iterator[tuple[StoredFile, pa.RecordBatch]]:
    """Read Parquet data files, and yield (file, record batch) pairs with the columns of `schema`."""
    file_system = access.open()
    for file in files:
        with open_parquet(access, file_system, file.location) as parquet:
            for rows in read_columns(parquet, schema, {"queue": file.queue, "date": file.day}):
                yield file, rows


def in_chunks[K](batches: Iterable[tuple[K, pa.RecordBatch]]) -> Iterator[list[tuple[K, pa.RecordBatch]]]:
    """Group record batches into chunks of about `ROW_GROUP_BYTES`, since each evaluation has a fixed cost."""
    chunk = []
    size = 0
    for file, rows in batches:
        chunk.append((file, rows))
        size += rows.nbytes
        if size >= ROW_GROUP_BYTES:
            yield chunk
            chunk = []
            size = 0
    if chunk:
        yield chunk


@dataclass(frozen=True)
class FilterTask:
    """A task that copies a file without the rows to delete."""

    file: StoredFile
    kept: pa.BooleanArray
    """A mask over the rows of the input file: true for a row to keep, false for a row to delete."""
    schema: pa.Schema
    """The schema of the table."""
    target: Target
    changes: Target | None = None
    """The directory to which the deleted rows are written, if the table has a Delta change data feed."""

    def __call__(self) -> tuple[list[WrittenFile], list[WrittenFile]]:
        """Copy the data file without the deleted rows.

        If the table has a change data feed, also write the deleted rows to a second file. Return two lists of at most
        one file each: the copy, and the change data. Raises `ArchiveError` or `OSError`.
        """
        if not self.kept.true_count and not self.changes:
            return [], []
        files, schema = self.target.files, file_schema(self.schema)
        start = 0
        with (
            FileWriter(self.target) as writer,
            FileWriter(self.changes or self.target) as feed,
            open_parquet(files, files.open(), self.file.location) as parquet,
        ):
            for batch in read_batches(parquet):
                rows = pa.table(conform(batch, schema))
                stays = self.kept.slice(start, len(rows)).to_numpy(zero_copy_only=False)
                start += len(rows)
                if stays.any():
                    writer.write(self.file.directory_date, rows.filter(stays))
                if self.changes and not stays.all():
                    deleted = rows.filter(~stays)
                    deleted = deleted.append_column("_change_type", pa.repeat("delete", len(deleted)))
                    feed.write(self.file.directory_date, deleted)
            if start != len(self.kept):
                raise ArchiveError(f"{start} of the {len(self.kept)} rows of {self.file.location} were read: try again")
        return writer.written, feed.written
