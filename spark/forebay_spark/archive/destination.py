"""What the two formats of an archive have in common: the means to write one, and the interface of its commits."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.files import DataFile, Target, verify_files
from forebay_spark.archive.progress import Progress
from forebay_spark.archive.sources import Source
from forebay_spark.archive.tasks import MergeTask, TableRows, TaskRunner, run_here
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles, Storage, arrow_files

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

Count = Callable[[Mapping[str, int]], None]
"""Adds to the job's totals."""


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

    rows: TableRows | None
    """How messages become the rows of a table; None in the format `parquet`."""

    def open(self, source: Source, positions: pb.GetPositionsResponse) -> AbstractContextManager[Ledger]:
        """Load the progress of a source, or record a new one."""

    def maintain(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Do the housekeeping that concerns the whole archive."""
