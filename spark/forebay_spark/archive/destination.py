"""What the two formats of an archive have in common: the means to write one, and the interface of its commits."""

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol, Self, TypeVar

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

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

T = TypeVar("T")
Count = Callable[[Mapping[str, int]], None]
"""Adds to the job's totals."""


class RulesChangedError(JobError):
    """A table's constraints, columns or gaps changed while a batch was written, so it must be written again."""


@dataclass(frozen=True)
class Destination:
    """The location of an archive, and the means to write there."""

    root: Location
    storage: Storage
    run_tasks: TaskRunner = run_here
    file_bytes: int = 128 << 20
    """Target size of a file."""
    spark: "SparkSession | None" = None
    """The session whose settings for S3 apply."""
    driver_files: ArrowFiles | None = None
    """Replaces Arrow's own client. Tasks must then run on the driver."""
    evaluators: EvaluatorCache = field(default_factory=EvaluatorCache)

    @classmethod
    def open(cls, root: Location, spark: "SparkSession | None") -> Self:
        """Access a location. Without a session, tasks run in this process. Raises as `open_storage` does."""
        storage = open_storage(spark, root, commits=True)
        return cls(root, storage, SparkRunner(spark) if spark else run_here, spark=spark)

    @property
    def cores(self) -> int:
        """The number of tasks that can run at once now. Raises as `SparkRunner` does."""
        if not self.spark:
            return 1
        with task_errors(self.spark):
            return count_cores(self.spark)

    def check_rules(self, rules: TableRows) -> None:
        """Raise `OptionError` unless Spark can evaluate the expressions and constraints."""
        if rules.needs_sql:
            self.evaluators.get(self.spark, rules)

    def run_rows(self, rules: TableRows | None, tasks: Sequence[RowTask[T]]) -> list[T]:
        """Run tasks, as a DataFrame if the rules have SQL."""
        return self.evaluators.get(self.spark, rules)(tasks) if rules and rules.needs_sql else self.run_tasks(tasks)

    def table_target(self, queue: str) -> Target:
        """Return a queue's directory in a table. Files there do not count until they are committed."""
        return Target(self.arrow_files(), QueueLayout(self.root, queue).table_data, by_date=True)

    def arrow_files(self) -> ArrowFiles:
        """Return the file system for tasks, with current credentials."""
        return self.driver_files or arrow_files(self.root, self.spark)

    def merge(self, task: MergeTask) -> DataFile:
        """Run a merge, and return its verified result."""
        (written,) = self.run_tasks([task])
        (merged,) = verify_files(task.target.files, [written])
        return merged


class Ledger(Protocol):
    """The commits of one source. After any error it must be opened again, because the outcome may be unknown."""

    @property
    def progress(self) -> Progress:
        """What was last loaded or committed."""

    def refresh(self) -> None:
        """Repair what other engines have undone, and adopt the gaps that this has added to `progress`."""

    def rules(self) -> TableRows | None:
        """Return how messages become the rows of the next commit; None in the format `parquet`."""

    def target(self) -> Target:
        """Return where to write the files of the next commit."""

    def check_current(self) -> None:
        """Raise `BusyError` if another run has committed since `progress`."""

    def commit(self, progress: Progress, files: Sequence[DataFile] = ()) -> None:
        """Add the files and replace the progress, atomically and durably. Raises as `check_current` does."""

    def compact(self, count: Count) -> None:
        """Merge the source's small files, unless `Archive.maintain` does."""


class Archive(Protocol):
    """An archive in either format. Its methods raise `ForebayError` and `OSError`, and may be called by any thread."""

    @property
    def found_gaps(self) -> Collection[Gap]:
        """The gaps that this run has recorded apart from its batches."""

    def begin_round(self, sources: Collection[Source], seconds: float) -> None:
        """Let the next commit wait for a batch of each of these sources, at most for some time. It does not block."""

    def end_turn(self, source: Source) -> None:
        """Stop waiting for a source in this round."""

    def open(self, source: Source, positions: pb.GetPositionsResponse) -> AbstractContextManager[Ledger]:
        """Load the progress of a source, or record a new one."""

    def maintain(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Do the housekeeping that concerns the whole archive."""
