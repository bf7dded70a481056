"""The Parquet store of outcomes: `<table>/day=…/peer=…/rows.parquet`.

A file is only replaced by an atomic rename, with a superset of its rows, so readers always see each row exactly once.
Merging is idempotent: if a run is killed before it deletes its input, the next run adds no duplicates. The driver,
executors and readers must share a file system.
"""

import fcntl
import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from pyarrow.parquet import read_metadata  # type: ignore[import-untyped]
from pyspark.sql import DataFrame, Observation, SparkSession
from pyspark.sql import functions as sf

from forebay_spark.errors import BusyError, UnsharedPathError
from forebay_spark.outcomes.schema import ParquetTable, deduplicate_and_sort
from forebay_spark.runtime.paths import spark_path, spark_pattern

FILE = "rows.parquet"
STAGING = "_staging"
"""Spark's readers skip names that start with an underscore."""
LOCK = "_lock"


@dataclass(frozen=True)
class StagedMerge:
    """Merged files that are ready to be moved into place."""

    files: dict[Path, Path]
    """The staged file for each destination path."""
    rows_before: int
    """Rows in the files that will be replaced."""
    rows_after: int
    size: int
    """Total bytes of the staged files."""


class OutcomeStore:
    """A directory of outcome tables."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Lock the store, since concurrent merges would lose rows, and delete leftover staging files.

        Raises `BusyError` if another run holds the lock.
        """
        self._directory.mkdir(parents=True, exist_ok=True)
        with (self._directory / LOCK).open("ab") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as error:
                raise BusyError(f"another run is writing to {self._directory}: wait for it to finish") from error
            self._clear_staging()
            yield
            self._clear_staging()

    def read(self, session: SparkSession, table: ParquetTable) -> DataFrame:
        """Return all rows of a table."""
        directory = self._directory / table.name
        if not directory.exists():
            return session.createDataFrame([], table.schema)
        return session.read.schema(table.schema).parquet(spark_pattern(directory))

    def merge(self, session: SparkSession, table: ParquetTable, rows: DataFrame) -> StagedMerge:
        """Stage new rows together with the stored rows of the same days and peers.

        `rows` must come from `deduplicate_and_sort`.
        """
        fresh, merged = (self._directory / STAGING / step / table.name for step in ("fresh", "merged"))
        files = _write(rows, fresh)
        existing = [target for target in files if self._target(table, target).exists()]
        before = [self._target(table, target) for target in existing]
        if existing:
            kept = _read(session, table, self._directory / table.name, before)
            new = _read(session, table, fresh, [files[target] for target in existing])
            files |= _write(deduplicate_and_sort(table, kept.unionByName(new)), merged)
        staged = list(files.values())
        in_place = {self._target(table, target): file for target, file in files.items()}
        return StagedMerge(in_place, _count(before), _count(staged), sum(file.stat().st_size for file in staged))

    def put(self, merge: StagedMerge) -> None:
        """Move staged files into place durably, one at a time. If this is interrupted, the next run completes it."""
        for target, staged in merge.files.items():
            target.parent.mkdir(parents=True, exist_ok=True)
            _sync(staged)
            staged.replace(target)
        directories = {
            directory
            for target in merge.files
            for directory in target.parents
            if directory.is_relative_to(self._directory)
        }
        for directory in directories:
            _sync(directory)

    def _target(self, table: ParquetTable, partition: Path) -> Path:
        return self._directory / table.name / partition / FILE

    def _clear_staging(self) -> None:
        shutil.rmtree(self._directory / STAGING, ignore_errors=True)


def _write(rows: DataFrame, directory: Path) -> dict[Path, Path]:
    """Write rows partitioned by day and peer, and return each partition's file by relative directory.

    Raises `UnsharedPathError` unless the driver finds every row: Spark reports success when executors write elsewhere.
    """
    written = Observation()
    rows = rows.observe(written, sf.count("*").alias("rows"))
    rows.write.option("maxRecordsPerFile", 0).partitionBy("day", "peer").parquet(spark_path(directory))
    files = {file.parent.relative_to(directory): file for file in directory.glob("day=*/peer=*/*.parquet")}
    found, expected = _count(list(files.values())), written.get["rows"]
    if found != expected:
        raise UnsharedPathError(f"the executors wrote {expected} rows to {directory}, but the driver finds {found}")
    return files


def _read(session: SparkSession, table: ParquetTable, directory: Path, files: Sequence[Path]) -> DataFrame:
    paths = [spark_pattern(file) for file in files]
    return session.read.schema(table.schema).option("basePath", spark_path(directory)).parquet(*paths)


def _count(files: Sequence[Path]) -> int:
    return sum(read_metadata(file).num_rows for file in files)


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
