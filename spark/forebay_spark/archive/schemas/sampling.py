"""Reads a sample of the messages in a Delta table."""

from collections.abc import Iterator, Sequence

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.columns import TABLE_SCHEMA, conform, optional_fields, with_columns
from forebay_spark.archive.files import open_parquet, read_batches
from forebay_spark.archive.table import TableFile
from forebay_spark.bodies.proposal import MAX_SAMPLE_BYTES
from forebay_spark.storage import ArrowFiles

MAX_FILES = 20


def sample_rows(access: ArrowFiles, files: Sequence[TableFile], schema: pa.Schema, count: int) -> pa.RecordBatch:
    """Return a sample of up to `count` archived messages, taken from files of all ages.

    It consists of the first rows of several files, ordered from the newest file to the oldest, so that both new and old
    body fields appear. Columns that are parsed from the bodies are left out. Raises `ArchiveError` or `OSError`.
    """
    optional = optional_fields(schema)
    columns = pa.schema([*TABLE_SCHEMA, *optional.values()])
    ordered = sorted(files, key=lambda file: (file.times[1].timestamp() if file.times else 0, file.date), reverse=True)
    wanted = min(len(ordered), MAX_FILES, count)
    chosen = [ordered[index * (len(ordered) - 1) // max(wanted - 1, 1)] for index in range(wanted)]
    samples = {}
    # Read the smallest files first, so that the larger ones make up for any shortfall of rows.
    for done, file in enumerate(sorted(chosen, key=lambda file: file.rows or 0)):
        samples[file] = list(_first_rows(access, file, columns, count // (wanted - done), MAX_SAMPLE_BYTES // wanted))
        count -= sum(map(len, samples[file]))
    batches = [pa.RecordBatch.from_pylist([], columns), *(rows for file in chosen for rows in samples[file])]
    return pa.concat_batches(batches).rename_columns([*TABLE_SCHEMA.names, *optional])


def _first_rows(
    access: ArrowFiles, file: TableFile, columns: pa.Schema, count: int, size: int
) -> Iterator[pa.RecordBatch]:
    with open_parquet(access, access.open(), file.location) as parquet:
        for batch in read_batches(parquet, columns.names):
            rows = batch[: min(count, size * len(batch) // (batch.nbytes + 1) + 1)]
            partition = {"queue": pa.repeat(file.queue, len(rows)), "date": pa.repeat(file.date, len(rows))}
            yield conform(with_columns(rows, partition), columns)
            count -= len(rows)
            size -= rows.nbytes
            if count <= 0 or size <= 0:
                return
