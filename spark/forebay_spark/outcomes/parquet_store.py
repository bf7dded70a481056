"""Stores an Outfeed's article outcomes as Parquet files: `<table>/day=…/peer=…/rows.parquet`.

Rows are added by atomically replacing a file with one that has both the old and the new rows, so readers see each row
exactly once. Adding the same rows again creates no duplicates, so a run that was killed before deleting its input can
be repeated. The driver, the executors and all readers must share a file system or a bucket.

A lock keeps out concurrent runs, but a request from a run that has lost the lock can still arrive late. If the storage
supports conditional writes, a late write does no harm, because a file is replaced only if it is unchanged since it was
read. A late deletion can affect only temporary files. The run that owns those files then fails before it deletes its
input.
"""

import sys
import uuid
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from pyspark.sql import DataFrame, Observation, SparkSession
from pyspark.sql import functions as sf

from forebay_spark.errors import UnsharedPathError
from forebay_spark.outcomes.schema import ParquetTable, deduplicate_and_sort
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import FileInfo, UnfencedError, open_storage

FILE = "rows.parquet"
STAGING = "_staging"
"""Name of the directory for unfinished files. Spark's readers skip names that start with an underscore."""


@dataclass(frozen=True)
class StagedMerge:
    """Parquet files that combine stored and new outcome rows, and wait in a staging directory.

    They are ready to replace the table's current files.
    """

    files: dict[Location, Location]
    """Maps the final path of each new Parquet file to its current path in the staging directory."""
    versions: dict[Location, str | None]
    """The storage version of each Parquet file to replace, taken before that file was read.

    It is None for a file that did not exist.
    """
    rows_before: int
    """Number of rows in the existing Parquet files that this merge will replace."""
    rows_after: int
    size: int
    """Total bytes of the staged files."""


class OutcomeStore:
    """Reads and updates the Parquet tables that are built from an Outfeed's log of article outcomes.

    Methods raise `OSError`.
    """

    def __init__(self, session: SparkSession, directory: Location) -> None:
        """Open the directory of outcome tables. Raises `OptionError` or `StorageError` if its bucket is unusable."""
        self._session = session
        self._directory = directory
        self._storage = open_storage(session, directory)
        self._staging = directory / STAGING / uuid.uuid4().hex
        self._fenced = True

    def exists(self) -> bool:
        """Return whether the directory exists."""
        return self._storage.is_directory(self._directory)

    @contextmanager
    def locked(self) -> Iterator[Callable[[], None]]:
        """Lock the directory of outcome tables during a `with` block, and delete leftover temporary files.

        The lock is needed because concurrent merges would lose rows. Raises `BusyError` if another run holds it. The
        yielded function raises `BusyError` if the lock has been lost.
        """
        with self._storage.lock(self._directory) as check_lock:
            self._storage.delete(self._directory / STAGING)
            try:
                self._storage.check_fencing(self._staging)
            except UnfencedError as error:
                self._fenced = False
                sys.stderr.write(f"Warning: {error}\n")
            yield check_lock
            self._storage.delete(self._staging)

    def read(self, table: ParquetTable) -> DataFrame:
        """Return all rows of a table."""
        directory = self._directory / table.name
        if not self._storage.exists(directory):
            return self._session.createDataFrame([], table.schema)
        return self._read(table, directory, [directory])

    def merge(self, table: ParquetTable, rows: DataFrame) -> StagedMerge:
        """Merge new rows with the stored rows of the same days and peers, into temporary files.

        `rows` must be the output of `deduplicate_and_sort`. Call `put` to move the files into place.
        """
        # A new name, because tasks of a killed run may still be writing, and some S3 servers keep empty directories.
        fresh, merged = (self._staging / uuid.uuid4().hex for _ in range(2))
        files = self._write(rows, fresh)
        targets = {partition: self._directory / table.name / partition / FILE for partition in files}
        versions = {target: self._storage.version(target) for target in targets.values()}
        before = {partition: target for partition, target in targets.items() if versions[target] is not None}
        if before:
            kept = self._read(table, self._directory / table.name, before.values())
            new = self._read(table, fresh, [files[partition].location for partition in before])
            files |= self._write(deduplicate_and_sort(table, kept.unionByName(new)), merged)
        staged = {targets[partition]: file.location for partition, file in files.items()}
        size = sum(file.size for file in files.values())
        return StagedMerge(staged, versions, self._count(before.values()), self._count(staged.values()), size)

    def put(self, merge: StagedMerge, check_lock: Callable[[], None]) -> None:
        """Replace the table's files with the merged temporary files, durably and one at a time.

        If this is interrupted, the next run adds the remaining rows. Raises `ConflictError` if another run has changed
        a file since it was read for the merge. That check is skipped if the storage does not support conditional
        writes.
        """
        for target, staged in merge.files.items():
            check_lock()
            if self._fenced:
                self._storage.move_if_unchanged(staged, target, merge.versions[target])
            else:
                self._storage.move(staged, target)

    def _write(self, rows: DataFrame, directory: Location) -> dict[PurePosixPath, FileInfo]:
        """Write rows as Parquet, partitioned by day and peer, and return each partition's file.

        The driver then counts the rows in the files, and raises `UnsharedPathError` if any are missing. Spark itself
        would report success even if the executors wrote to a different file system.
        """
        written = Observation()
        rows = rows.observe(written, sf.count("*").alias("rows"))
        rows.write.option("maxRecordsPerFile", 0).partitionBy("day", "peer").parquet(directory.uri)
        listed = ((file.location.path.relative_to(directory.path), file) for file in self._storage.files(directory))
        files = {path.parent: file for path, file in listed if len(path.parts) == 3 and path.suffix == ".parquet"}
        found, expected = self._count(file.location for file in files.values()), written.get["rows"]
        if found != expected:
            raise UnsharedPathError(f"the executors wrote {expected} rows to {directory}, but the driver finds {found}")
        return files

    def _read(self, table: ParquetTable, directory: Location, files: Iterable[Location]) -> DataFrame:
        reader = self._session.read.schema(table.schema).option("basePath", directory.uri)
        return reader.parquet(*(file.pattern for file in files))

    def _count(self, files: Iterable[Location]) -> int:
        """Return the total number of rows in these Parquet files, by reading their footers on the driver."""
        context: Any = self._session.sparkContext
        apache, configuration = context._jvm.org.apache, context._jsc.hadoopConfiguration()
        read_footer, path = apache.parquet.hadoop.ParquetFileReader.readFooter, apache.hadoop.fs.Path
        footers = (read_footer(configuration, path(file.uri)) for file in files)
        return sum(group.getRowCount() for footer in footers for group in footer.getBlocks())
