"""The folder in which outcomes are kept as Parquet: `<table>/day=…/peer=…/rows.parquet`.

A file is only ever replaced whole, by a rename, with one that holds its rows and more. So a reader sees every row once
at any time, and rows that are merged again, because a run was killed before it removed its input, double nothing.
Driver, executors and readers must see the same file system.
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
"""Spark passes over names that begin so."""
LOCK = "_lock"


@dataclass(frozen=True)
class StagedMerge:
    """Rows that are ready to be put in place."""

    files: dict[Path, Path]
    """Staged file by the place where it belongs."""
    rows_before: int
    """Of the files that are replaced."""
    rows_after: int
    size: int
    """Of the staged files."""


class OutcomeStore:
    """One such folder."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Keep other runs out, for two that merge at once would lose rows; and sweep what a killed one left.

        Raises `BusyError` while another one runs.
        """
        self._directory.mkdir(parents=True, exist_ok=True)
        with (self._directory / LOCK).open("ab") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as error:
                raise BusyError(f"another run writes to {self._directory}: wait until it has ended") from error
            self._clear_staging()
            yield
            self._clear_staging()

    def read(self, session: SparkSession, table: ParquetTable) -> DataFrame:
        """All rows of a table."""
        directory = self._directory / table.name
        if not directory.exists():
            return session.createDataFrame([], table.schema)
        return session.read.schema(table.schema).parquet(spark_pattern(directory))

    def merge(self, session: SparkSession, table: ParquetTable, rows: DataFrame) -> StagedMerge:
        """Stage rows, gathered as by `deduplicate_and_sort`, together with those that are kept for the same days and peers."""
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
        """Put staged rows in place, durably, a file at a time; a run killed in between is made good by the next one."""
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
    """Write rows that are gathered by day and peer; the file of each, by the partition's folder.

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
