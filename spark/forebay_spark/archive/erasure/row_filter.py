"""Selects rows in the files of a table, and removes them. Only the selection needs deltalake."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from typing import NamedTuple, Self, TypeVar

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

K = TypeVar("K")


class StoredFile(NamedTuple):
    """A file with its partition."""

    location: Location
    queue: str | None
    day: date | None

    @classmethod
    def of(cls, file: TableFile) -> Self:
        """Return a committed file."""
        return cls(file.location, *file.partition)

    @property
    def directory_date(self) -> date:
        """The date in the name of the directory for its copies."""
        return self.day or date.min


def kept_rows(
    access: ArrowFiles, schema: pa.Schema, files: Sequence[StoredFile], conditions: Sequence[str]
) -> Iterator[tuple[StoredFile, pa.BooleanArray]]:
    """Yield each file, with whether each of its rows matches none of the conditions.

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
    """Yield what `kept_rows` does, but only for the files in which a row matches."""
    stored = list(map(StoredFile.of, files))
    return ((file, kept) for file, kept in kept_rows(access, schema, stored, [condition]) if kept.false_count)


def read_chunks(
    access: ArrowFiles, schema: pa.Schema, files: Sequence[StoredFile], conditions: Sequence[str]
) -> Iterator[list[tuple[StoredFile, pa.RecordBatch]]]:
    """Yield the rows of files in portions to evaluate, with only the columns that the conditions name."""
    text = " ".join(conditions).lower()
    needed = pa.schema([field for field in schema if field.name == "position" or field.name.lower() in text])
    return in_chunks(read_files(access, needed, files))


def read_files(
    access: ArrowFiles, schema: pa.Schema, files: Iterable[StoredFile]
) -> Iterator[tuple[StoredFile, pa.RecordBatch]]:
    """Yield the rows of files in a schema."""
    file_system = access.open()
    for file in files:
        with open_parquet(access, file_system, file.location) as parquet:
            for rows in read_columns(parquet, schema, {"queue": file.queue, "date": file.day}):
                yield file, rows


def in_chunks(batches: Iterable[tuple[K, pa.RecordBatch]]) -> Iterator[list[tuple[K, pa.RecordBatch]]]:
    """Combine the rows of small files, since each evaluation has a fixed cost."""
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
    """Copies some rows of a file."""

    file: StoredFile
    kept: pa.BooleanArray
    """Whether to copy each row."""
    schema: pa.Schema
    """That of the table."""
    target: Target
    changes: Target | None = None
    """Where the other rows go, if the table has a change data feed."""

    def __call__(self) -> tuple[list[WrittenFile], list[WrittenFile]]:
        """Return the copy and the change data, each of at most one file. Raises `ArchiveError` or `OSError`."""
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
