"""Removes rows from the files of a table. The driver evaluates the condition, since executors need no deltalake."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from typing import TYPE_CHECKING, NamedTuple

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
from forebay_spark.runtime.locations import Location

if TYPE_CHECKING:
    from forebay_spark.archive.destination import Destination


class StoredFile(NamedTuple):
    """A file with its partition."""

    location: Location
    queue: str | None
    day: date | None

    @property
    def directory_date(self) -> date:
        """The date in the name of the directory for its copies."""
        return self.day or date.min


def kept_rows(
    destination: "Destination", schema: pa.Schema, files: Sequence[StoredFile], conditions: Sequence[str]
) -> Iterator[tuple[StoredFile, pa.BooleanArray]]:
    """Yield each file, with whether each of its rows matches none of the conditions.

    Raises `ForebayError` or `OSError`.
    """
    from forebay_spark.archive.conditions.evaluation import remaining_rows

    parts: dict[StoredFile, list[pa.Array]] = {file: [] for file in files}
    for chunk in read_chunks(destination, schema, files, conditions):
        rows = pa.Table.from_batches([batch for _, batch in chunk])
        stays = np.ones(len(rows), np.bool_)
        for condition in conditions:
            stays &= remaining_rows(rows, condition)
        for file, batch in chunk:
            parts[file].append(pa.array(stays[: len(batch)]))
            stays = stays[len(batch) :]
    for file in files:
        yield file, pa.chunked_array(parts.pop(file), pa.bool_()).combine_chunks()


def read_chunks(
    destination: "Destination", schema: pa.Schema, files: Sequence[StoredFile], conditions: Sequence[str]
) -> Iterator[list[tuple[StoredFile, pa.RecordBatch]]]:
    """Yield the rows of files in portions to evaluate, with only the columns that the conditions name."""
    text = " ".join(conditions).lower()
    needed = pa.schema([field for field in schema if field.name == "position" or field.name.lower() in text])
    return in_chunks(read_files(destination, needed, files))


def read_files(
    destination: "Destination", schema: pa.Schema, files: Iterable[StoredFile]
) -> Iterator[tuple[StoredFile, pa.RecordBatch]]:
    """Yield the rows of files in a schema."""
    access = destination.arrow_files()
    file_system = access.open()
    for file in files:
        with open_parquet(access, file_system, file.location) as parquet:
            for rows in read_columns(parquet, schema, {"queue": file.queue, "date": file.day}):
                yield file, rows


def in_chunks(
    batches: Iterable[tuple[StoredFile, pa.RecordBatch]],
) -> Iterator[list[tuple[StoredFile, pa.RecordBatch]]]:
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
