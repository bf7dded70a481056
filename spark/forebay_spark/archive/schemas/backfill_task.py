"""The Spark task of a backfill, which recomputes one data file's columns from the stored message bodies."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import date
from typing import Any, NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.columns import conform, file_schema, with_columns
from forebay_spark.archive.files import FileWriter, Target, WrittenFile, open_parquet, read_batches
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.schemas.rows import KEPT, REJECTED, TableRows
from forebay_spark.archive.tasks import RowTask
from forebay_spark.runtime.locations import Location


class Rewritten(NamedTuple):
    """The result of backfilling one data file: the new files, row counts, and whether anything changed."""

    files: list[WrittenFile]
    figures: Counter[str]
    has_changed: bool


@dataclass(frozen=True)
class BackfillTask(RowTask[Rewritten]):
    """Rewrites one data file, and recomputes the columns that are derived from the message bodies.

    If the table is partitioned by an event time column, a row may move to another date partition.
    """

    location: Location
    queue: str
    date: date
    rules: TableRows
    target: Target

    def read(self) -> Iterator[pa.RecordBatch]:
        """Yield the data file's rows, with their columns parsed again from the message bodies.

        Raises `ArchiveError` or `OSError`.
        """
        with open_parquet(self.target.files, self.target.files.open(), self.location) as file:
            for rows in read_batches(file):
                partition = {"queue": pa.repeat(self.queue, len(rows)), "date": pa.repeat(self.date, len(rows))}
                yield from self.rules.parse(conform(with_columns(rows, partition), self.rules.schema))

    def write(self, batches: Iterable[pa.RecordBatch]) -> Rewritten:
        """Write a file's backfilled rows to new files, and report whether they differ from the original.

        Raises `ArchiveError` or `OSError`.
        """
        figures: Counter[str] = Counter()
        schema = file_schema(self.rules.schema)
        with FileWriter(self.target) as writer:
            for rows in batches:
                if REJECTED in rows.schema.names and rows[REJECTED].true_count:
                    problem = rows["body_error"].filter(rows[REJECTED])[0]
                    raise ArchiveError(f"cannot change a row ({problem}): correct the schema, or drop the constraint")
                misfits = len(rows) - rows["body_error"].null_count
                figures.update(rows=len(rows), bodyErrors=misfits, rowsWithoutBody=rows["body"].null_count)
                figures.update(rowsWithKeptValues=rows[KEPT].true_count if self.rules.keeps_values else 0)
                writer.write_by_date(conform(rows, schema), rows["date"])
        file_system = self.target.files.open()
        with open_parquet(self.target.files, file_system, self.location) as original:
            if (expected := original.metadata.num_rows) != figures["rows"]:
                raise ArchiveError(f"{figures['rows']} of its {expected} rows were read: run the job again")
        has_moved = [file.date for file in writer.written] != [self.date]
        return Rewritten(writer.written, figures, has_moved or self._differs(file_system, writer.written[0].location))

    def _differs(self, file_system: Any, copy: Location) -> bool:
        names = ["body_error", *(column.name for column in self.rules.columns if not column.hidden)]
        schema = pa.schema(map(self.rules.schema.field, names))

        def batches(location: Location) -> Iterator[pa.RecordBatch]:
            with open_parquet(self.target.files, file_system, location) as file:
                yield from (conform(rows, schema) for rows in read_batches(file, names))

        originals = batches(self.location)
        old = pa.RecordBatch.from_pylist([], schema)
        for new in batches(copy):
            while len(new):
                old = old if len(old) else next(originals)
                count = min(len(old), len(new))
                if not old[:count].equals(new[:count]):
                    return True
                old = old[count:]
                new = new[count:]
        return False
