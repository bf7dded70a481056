"""The Parquet store of outcomes: `<table>/day=…/peer=…/rows.parquet`.

A file is only replaced atomically, with a superset of its rows, so readers always see each row exactly once. Merging is
idempotent: if a run is killed before it deletes its input, the next run adds no duplicates. The driver, executors and
readers must share a file system or a bucket.

The lock cannot stop a write that is already on its way, so a file is replaced only if it still has the version that
was merged. A late deletion can hit only staged files, which fails a later run before it releases its input.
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
"""Spark's readers skip names that start with an underscore."""


@dataclass(frozen=True)
class StagedMerge:
    """Merged files that are ready to be moved into place."""

    files: dict[Location, Location]
    """The staged file for each destination path."""
    versions: dict[Location, str | None]
    """The version of each destination before it was read, or None if it did not exist."""
    rows_before: int
    """Rows in the files that will be replaced."""
    rows_after: int
    size: int
    """Total bytes of the staged files."""


class OutcomeStore:
    """A directory of outcome tables. Its methods raise `OSError`."""

    def __init__(self, session: SparkSession, directory: Location) -> None:
        """Raises `OptionError` or `StorageError` if a bucket cannot be used."""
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
        """Lock the store, since concurrent merges would lose rows, and delete leftover staging files.

        Yields a function that checks that the lock is still held. Both raise `BusyError`.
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
        """Stage new rows together with the stored rows of the same days and peers.

        `rows` must come from `deduplicate_and_sort`.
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
        """Move staged files into place durably, one at a time. If this is interrupted, the next run completes it.

        Raises `ConflictError` if another run has written one of them since `merge`.
        """
        for target, staged in merge.files.items():
            check_lock()
            if self._fenced:
                self._storage.move_if_unchanged(staged, target, merge.versions[target])
            else:
                self._storage.move(staged, target)

    def _write(self, rows: DataFrame, directory: Location) -> dict[PurePosixPath, FileInfo]:
        """Write rows partitioned by day and peer, and return each partition's file by relative directory.

        Raises `UnsharedPathError` unless the driver finds every row: Spark succeeds when executors write elsewhere.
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
        """Add up the rows that the files' footers state, on the driver."""
        context: Any = self._session.sparkContext
        apache, configuration = context._jvm.org.apache, context._jsc.hadoopConfiguration()
        read_footer, path = apache.parquet.hadoop.ParquetFileReader.readFooter, apache.hadoop.fs.Path
        footers = (read_footer(configuration, path(file.uri)) for file in files)
        return sum(group.getRowCount() for footer in footers for group in footer.getBlocks())
