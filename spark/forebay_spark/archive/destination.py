"""What Delta and plain Parquet archives share: the write destination, and the interfaces for commits."""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Protocol, Self

from pyspark.sql import SparkSession

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.files import DataFile, Target, verify_files
from forebay_spark.archive.gaps import Gap
from forebay_spark.archive.progress import Progress, QueueLayout
from forebay_spark.archive.schemas.expressions import EvaluatorCache
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.sources import Source
from forebay_spark.archive.tasks import MergeTask, RowTask, SparkRunner, TaskRunner, run_here, task_errors
from forebay_spark.errors import JobError
from forebay_spark.runtime.connect import count_cores
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage, arrow_files, open_storage

Count = Callable[[Mapping[str, int]], None]
"""A callback that adds amounts to the archive job's counters, given a mapping of counter name to amount."""


class RulesChangedError(JobError):
    """The table changed while a batch of messages was being written, so the batch must be written again.

    The change was to the table's constraints, its columns, or its record of missing messages.
    """


@dataclass(frozen=True)
class Destination:
    """The location of an archive, with the storage client and the task runner that write to it."""

    root: Location
    storage: Storage
    run_tasks: TaskRunner = run_here
    file_bytes: int = 128 << 20
    """Target size of a data file, in bytes."""
    spark: SparkSession | None = None
    """The Spark session from which S3 endpoints and credentials are taken, or None without Spark."""
    driver_files: ArrowFiles | None = None
    """A file system to use instead of Arrow's own, or None.

    It works only on the Spark driver, so tasks must run there if it is set.
    """
    evaluators: EvaluatorCache = field(default_factory=EvaluatorCache)

    @classmethod
    def open(cls, root: Location, spark: SparkSession | None) -> Self:
        """Open the storage at `root`, and return the destination for writing an archive there.

        Without a Spark session, tasks run in this process. Raises `OptionError` or `StorageError`.
        """
        storage = open_storage(spark, root, commits=True)
        return cls(root, storage, SparkRunner(spark) if spark else run_here, spark=spark)

    @property
    def cores(self) -> int:
        """The number of tasks that can currently run in parallel; 1 without Spark.

        Raises `SparkFailedError`, `SparkCancelledError` or `SparkStoppedError`.
        """
        if not self.spark:
            return 1
        with task_errors(self.spark):
            return count_cores(self.spark)

    def check_rules(self, rules: TableRows) -> None:
        """Raise `OptionError` unless Spark can evaluate a table's computed columns and constraints."""
        if rules.needs_sql:
            self.evaluators.get(self.spark, rules)

    def run_rows[T](self, rules: TableRows | None, tasks: Sequence[RowTask[T]]) -> list[T]:
        """Run tasks that write table rows, and return their results.

        If the table has computed columns or constraints, the rows pass through a Spark DataFrame that evaluates them.
        """
        return self.evaluators.get(self.spark, rules)(tasks) if rules and rules.needs_sql else self.run_tasks(tasks)

    def table_target(self, queue: str) -> Target:
        """Return the directory in which tasks write a queue's new data files for a Delta table.

        The files become part of the table only when they are committed.
        """
        return Target(self.arrow_files(), QueueLayout(self.root, queue).table_data, by_date=True)

    def arrow_files(self) -> ArrowFiles:
        """Return the file system through which tasks access the archive's files, with current credentials."""
        return self.driver_files or arrow_files(self.root, self.spark)

    def merge(self, task: MergeTask) -> DataFile:
        """Run a task that merges data files into one, and return the new file after verifying its row count."""
        (written,) = self.run_tasks([task])
        (merged,) = verify_files(task.target.files, [written])
        return merged


class Ledger(Protocol):
    """Commits the data files of one queue to an archive, and tracks how far that queue is archived.

    After any error, open a new ledger, because it may be unknown whether the last commit succeeded.
    """

    @property
    def progress(self) -> Progress:
        """The record of how far this queue is archived, as last loaded or committed."""

    def refresh(self) -> None:
        """Check for commits that other engines have undone, if such a check is due.

        Overwritten commits are repeated, and lost messages are recorded in `progress`.
        """

    def rules(self) -> TableRows | None:
        """Return the settings for converting messages to table rows in the next commit.

        Return None for an archive of plain Parquet files, which has no such settings.
        """

    def target(self) -> Target:
        """Return the directory in which tasks write the data files for the next commit."""

    def check_current(self) -> None:
        """Raise `BusyError` if another run of the job has archived more of this queue than `progress` says."""

    def commit(self, progress: Progress, files: Sequence[DataFile] = ()) -> None:
        """Add data files to the archive, and record how far the queue is now archived.

        Both changes are made atomically and durably. Raises `BusyError` if another run of the job has committed for
        this queue meanwhile.
        """

    def compact(self, count: Count) -> None:
        """Merge this queue's small files, unless `Archive.maintain` merges those of all queues."""


class Archive(Protocol):
    """An archive in either format. Its methods raise `ForebayError` and `OSError`, and may be called by any thread."""

    @property
    def found_gaps(self) -> Collection[Gap]:
        """The losses of archived data that this run of the job has discovered.

        They occur when another Delta writer undoes a commit.
        """

    def begin_round(self, sources: Collection[Source], seconds: float) -> None:
        """Start a pass over the queues. This call does not block.

        In a Delta table, the next commit waits up to `seconds` for a batch from each of `sources`.
        """

    def end_turn(self, source: Source) -> None:
        """Tell the next commit not to wait for a batch of messages from this queue.

        Several queues can share one commit, which normally waits for a batch from each of them.
        """

    def open(self, source: Source, positions: pb.GetPositionsResponse) -> AbstractContextManager[Ledger]:
        """Load the record of how far a queue has been archived, or create a new one."""

    def maintain(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Do housekeeping for the whole archive, such as merging small files and deleting expired ones."""
