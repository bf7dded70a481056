"""Defines the Spark tasks that write an archive's files.

The tasks process rows in Python. Rows pass through the JVM only if Spark SQL must evaluate the table's computed columns
or constraints.
"""

import json
import operator
import pickle
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import date
from typing import Any, NamedTuple, Protocol

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from pyspark.sql import SparkSession

from forebay_spark.archive.columns import (
    LEVEL_BITS,
    PARQUET_FILE_SCHEMA,
    conform,
    file_schema,
    optional_fields,
    utc_dates,
    with_columns,
)
from forebay_spark.archive.files import FileWriter, Target, WrittenFile, open_parquet, read_batches
from forebay_spark.archive.job.coverage import Coverage
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.schemas.rows import REJECTED, TableRows
from forebay_spark.archive.sources import Source
from forebay_spark.connector.partitions import RangePartition, read_partition
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.connector.schema import DEAD_LETTER
from forebay_spark.errors import JobError, SparkCancelledError, SparkFailedError
from forebay_spark.runtime.arrow_functions import map_in_arrow
from forebay_spark.runtime.connect import Py4JError, has_jvm
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.spark_errors import SPARK_FAILURES, is_cancellation, root_cause


class SparkStoppedError(JobError):
    """The Spark session has stopped, so no task can ever run again."""


INTERRUPTIONS = (SparkCancelledError, SparkStoppedError)
"""The errors that abort a whole operation, even one that would continue after a failed task."""


_UNREAD = b"unread"


class TaskRunner(Protocol):
    """Runs a list of tasks, and returns their results in the same order.

    A task may be executed more than once, but only one of its results is returned.
    """

    def __call__[T](self, tasks: Sequence[Callable[[], T]], /) -> list[T]:
        """Call each task function, and return the results. Raises `ForebayError` or `OSError`."""


def run_here[T](tasks: Sequence[Callable[[], T]]) -> list[T]:
    """Run tasks one after another in this process."""
    return [task() for task in tasks]


@dataclass(frozen=True)
class SparkRunner:
    """Runs tasks on the executors."""

    spark: SparkSession

    def __call__[T](self, tasks: Sequence[Callable[[], T]]) -> list[T]:
        """Run the tasks as one Spark job. Raises `SparkFailedError` or one of `INTERRUPTIONS`."""
        with task_errors(self.spark):
            if not has_jvm(self.spark):
                return _run_as_frame(self.spark, tasks)
            return self.spark.sparkContext.parallelize(tasks, len(tasks)).map(operator.call).collect()


def _run_as_frame[T](spark: SparkSession, tasks: Sequence[Callable[[], T]]) -> list[T]:
    """Run tasks through Spark Connect, which has no RDDs."""
    from pyspark import cloudpickle

    def run(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        for row in (row for batch in batches for row in batch.to_pylist()):
            result = pickle.loads(row["data"])()  # noqa: S301 - written by our own driver
            yield pa.RecordBatch.from_pylist([row | {"data": pickle.dumps(result)}])

    rows = pa.table({"number": range(len(tasks)), "data": list(map(cloudpickle.dumps, tasks))})
    # With as many ranges as numbers, each row gets its own task. `repartition` would leave half of them empty.
    frame = spark.createDataFrame(rows).repartitionByRange(len(tasks), "number")
    results = sorted(map_in_arrow(frame, run, "number long, data binary").collect())
    return [pickle.loads(data) for _, data in results]  # noqa: S301 - written by our own tasks


@contextmanager
def task_errors(spark: SparkSession) -> Iterator[None]:
    """Convert the failure of a Spark job to `SparkFailedError` or one of `INTERRUPTIONS`."""
    try:
        yield
    except SPARK_FAILURES as error:
        if has_stopped(spark):
            raise SparkStoppedError(root_cause(error)) from error
        raise (SparkCancelledError if is_cancellation(error) else SparkFailedError)(root_cause(error)) from error


def has_stopped(spark: SparkSession) -> bool:
    """Return whether a Spark session was stopped, or its JVM has died."""
    if not has_jvm(spark):
        return bool(getattr(spark, "is_stopped", False))
    try:
        return bool(spark.sparkContext._jsc.sc().isStopped())
    except OSError, Py4JError:
        return True


class RowTask[T](ABC):
    """A task with separate read and write steps, between which Spark SQL can change the rows."""

    @abstractmethod
    def read(self) -> Iterator[pa.RecordBatch]:
        """Read the task's input, and yield it as Arrow record batches. This is the task's first step."""

    @abstractmethod
    def write(self, batches: Iterable[pa.RecordBatch]) -> T:
        """Write the record batches to the task's output, and return the task's result. This is its last step."""

    def __call__(self) -> T:
        """Run the whole task by passing the output of `read` directly to `write`, without Spark SQL."""
        return self.write(self.read())


class Written(NamedTuple):
    """The result of a task that archives messages (`WriteTask`): the files that it wrote, and its counters."""

    files: list[WrittenFile]
    figures: Counter[str]
    largest_body: int
    rejected: list[WrittenFile]
    coverage: Coverage


@dataclass(frozen=True)
class WriteTask(RowTask[Written]):
    """A task that reads a range of a queue's messages from a Store, and writes them to new Parquet files."""

    source: Source
    incarnation: str
    partition: RangePartition
    rows: TableRows | None
    target: Target
    file_bytes: int
    rejected: Location
    """The directory for the rows that violate a constraint of the Delta table."""
    skipped: ReplayMarks
    """Recognizes the messages that were replayed from this archive, so that they are not archived again."""

    def read(self) -> Iterator[pa.RecordBatch]:
        """Read the task's messages from the Store, and yield them as rows of the archive.

        Missing messages cause no error here, because the driver counts them. Raises `ServiceError`.
        """
        unread: Counter[str] = Counter()
        for page in read_partition(self.source.endpoint, self.partition, fail_on_loss=False):
            for rows in message_rows(page, self.rows, self.source.store, self.incarnation, unread):
                yield rows.replace_schema_metadata({_UNREAD: json.dumps(unread)})  # `write` may be in another process
                unread.clear()

    def write(self, batches: Iterable[pa.RecordBatch]) -> Written:
        """Write batches of messages to new Parquet files, and return those files with counts. Raises `OSError`."""
        figures: Counter[str] = Counter()
        largest = 0
        coverage = Coverage(self.rows.columns if self.rows else ())
        columns = file_schema(self.rows.schema) if self.rows else PARQUET_FILE_SCHEMA
        optional = {field.name: field for field in optional_fields(columns).values()}
        schema = pa.schema([field for field in columns if field.name not in optional])
        complete = pa.schema([*schema, *optional.values()])
        aside = Target(self.target.files, self.rejected, by_date=False)
        with FileWriter(self.target, self.file_bytes) as writer, FileWriter(aside) as rejected:
            for rows in without_replays(batches, self.skipped, columns, figures):
                sizes = pc.binary_length(rows["body"])
                figures.update(rows=len(rows), bytes=pc.sum(sizes).as_py())
                largest = max(largest, pc.max(sizes).as_py())
                if self.rows:
                    figures.update(bodyErrors=len(rows) - rows["body_error"].null_count)
                    coverage.add_rows(rows, json.loads((rows.schema.metadata or {}).get(_UNREAD, "{}")))
                if REJECTED in rows.schema.names and rows[REJECTED].true_count:
                    figures.update(rowsRejected=rows[REJECTED].true_count)
                    rejected.write(date.min, pa.table(conform(rows.filter(rows[REJECTED]), complete)))
                    rows = rows.filter(pc.invert(rows[REJECTED]))
                if self.rows and self.rows.drop_bodies:
                    rows = with_columns(rows, {"body": pc.if_else(rows["body_error"].is_valid(), rows["body"], None)})
                needed = {name for name in optional.keys() & rows.schema.names if rows[name].null_count < len(rows)}
                if not needed.issubset(schema.names):
                    schema = pa.schema([field for field in complete if field.name in {*needed, *schema.names}])
                    writer.close_files()
                writer.write_by_date(conform(rows, schema), rows["date"])
        return Written(writer.written, figures, largest, rejected.written, coverage)


def without_replays(
    batches: Iterable[pa.RecordBatch], marks: ReplayMarks, schema: pa.Schema, figures: Counter[str]
) -> Iterator[pa.RecordBatch]:
    """Yield the rows, except the messages that were replayed from this archive.

    The number of skipped rows is added to `figures` as `replaysSkipped`.
    """
    dead_letter_column = optional_fields(schema)[DEAD_LETTER].name
    for rows in batches:
        replayed = marks.find_copies(rows, dead_letter_column)
        figures.update(replaysSkipped=replayed.true_count)
        if replayed.false_count:
            yield rows.filter(pc.invert(replayed)) if replayed.true_count else rows


def message_rows(
    page: pa.RecordBatch, rules: TableRows | None, store: str, incarnation: str, unread: Counter[str] | None = None
) -> Iterable[pa.RecordBatch]:
    """Convert a record batch of messages from a Store into archive rows, by adding the `date` column.

    For a Delta table, also add the columns `store` and `incarnation`, and the columns that are parsed from the message
    bodies.
    """
    page = page.append_column("date", utc_dates(page["timestamp"]))
    if rules is None:
        return [page]
    optional = optional_fields(rules.schema)
    page = page.rename_columns([optional[name].name if name in optional else name for name in page.schema.names])
    source = {"store": pa.repeat(store, len(page)), "incarnation": pa.repeat(incarnation, len(page))}
    return rules.parse(with_columns(page, source), unread)


@dataclass(frozen=True)
class MergeTask:
    """A task that merges several Parquet files of an archive into one.

    If the inputs are listed in the order in which they were archived, the output is sorted by queue position.
    """

    inputs: Sequence[Location]
    schema: pa.Schema
    date: date
    target: Target

    def __call__(self) -> WrittenFile:
        """Merge the input files into one Parquet file, and return its description.

        Raises `ArchiveError` or `OSError`.
        """
        file_system, expected = self.target.files.open(), 0
        schema = self._output_schema(file_system)
        # The first pass copies the highest priority level, whose positions are the lowest, and finds the others.
        levels = {0: list(self.inputs)}
        with FileWriter(self.target) as writer:
            while levels:
                level = min(levels)
                for location in levels.pop(level):
                    with open_parquet(self.target.files, file_system, location) as file:
                        expected += 0 if level else file.metadata.num_rows
                        for other in self._copy_level(file, level, writer, schema):
                            levels.setdefault(other, []).append(location)
        if [file.rows for file in writer.written] != [expected]:
            raise ArchiveError(f"merging {self.inputs[0]} and its neighbors did not give their {expected} rows")
        return writer.written[0]

    def _output_schema(self, file_system: Any) -> pa.Schema:
        """Return the schema of the merged file: `schema`, plus any optional columns found in the input files.

        For a Delta table, `schema` already includes the optional columns.
        """
        found: set[str] = set()
        for location in self.inputs if self.schema == PARQUET_FILE_SCHEMA else ():
            with open_parquet(self.target.files, file_system, location) as file:
                found.update(file.schema_arrow.names)
        return pa.schema(
            [*self.schema, *(field for field in optional_fields(self.schema).values() if field.name in found)]
        )

    def _copy_level(self, file: pq.ParquetFile, level: int, writer: FileWriter, schema: pa.Schema) -> set[int]:
        """Copy the rows of one priority level from a file to `writer`.

        If `level` is 0, return the other levels that occur in the file. Otherwise return an empty set.
        """
        found = set()
        for batch in read_batches(file):
            rows = pa.table(conform(batch, schema))
            levels = pc.shift_right(rows["position"].fill_null(0), LEVEL_BITS)  # the owner may have inserted rows
            present = set(pc.unique(levels).to_pylist())
            if level in present:
                writer.write(self.date, rows if len(present) == 1 else rows.filter(pc.equal(levels, level)))
            found |= present
        return set() if level else found - {0}
