"""Convert an outcome log to sorted, deduplicated Parquet, partitioned by day and peer.

Closed log files are deleted once the driver has verified that every line was read and every row is in place. If a run
is killed, each outcome is in the log, in the Parquet files or in both; the next run removes the duplicates.
"""

import argparse
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote, urlsplit

from pyspark import StorageLevel
from pyspark.sql import DataFrame, SparkSession

from forebay_spark.errors import OptionError, UnsharedPathError
from forebay_spark.outcomes.parquet_store import OutcomeStore
from forebay_spark.outcomes.schema import BACKLOGS, OUTCOMES, is_damaged, read_lines, table_rows
from forebay_spark.runtime.arguments import local_path
from forebay_spark.runtime.result import JobResult

DAMAGED = ".damaged"
"""Suffix for log files that are kept because they contain invalid lines. Their valid lines were converted."""


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the job's options."""
    parser.add_argument("--outcomes", type=local_path, required=True, metavar="DIR", help="outcome log directory")
    parser.add_argument(
        "--to", type=local_path, required=True, metavar="DIR", help="Parquet directory; created if missing"
    )


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Run the job. Raises `OptionError`, `BusyError`, `UnsharedPathError` or `OSError`."""
    if not options.outcomes.is_dir():
        raise OptionError(
            f"--outcomes {options.outcomes} is not a directory: specify `outcomes` in an outfeed's data directory"
        )
    store = OutcomeStore(options.to.absolute())
    with store.locked():
        lines = read_lines(spark, options.outcomes.absolute())
        inputs = [Path(unquote(urlsplit(uri).path)) for uri in lines.inputFiles()]
        size = sum(map(_size, inputs))
        # Read the lines only once, so that every step sees the same input even if the service deletes a file.
        lines.persist(StorageLevel.DISK_ONLY)
        try:
            return _compact(spark, store, lines, inputs, size)
        finally:
            lines.unpersist()


def _compact(
    spark: SparkSession, store: OutcomeStore, lines: DataFrame, inputs: Sequence[Path], size: int
) -> JobResult:
    read, damaged = _line_counts(lines)
    _check_read(inputs, read)
    entries = read.total()
    merges = [store.merge(spark, table, table_rows(table, lines)) for table in (OUTCOMES, BACKLOGS)]
    for merge in merges:
        store.put(merge)
    _remove(inputs, damaged)
    added = sum(merge.rows_after - merge.rows_before for merge in merges)
    lost = sum(damaged.values())
    return JobResult(
        {
            "filesIn": len(inputs),
            "bytesIn": size,
            "entriesIn": entries,
            "entriesOut": added,
            "dropped": {"repeat": entries - lost - added, "damaged": lost},
            "filesOut": sum(len(merge.files) for merge in merges),
            "bytesOut": sum(merge.size for merge in merges),
        },
        [f"{name} has damaged lines and is kept as {name}{DAMAGED}" for name in sorted(damaged)],
    )


def _line_counts(lines: DataFrame) -> tuple[Counter[str], Counter[str]]:
    """Count all lines, and the damaged ones, by file name."""
    read, damaged = Counter[str](), Counter[str]()
    for name, invalid, count in lines.groupBy("file", is_damaged()).count().collect():
        read[unquote(name)] += count
        if invalid:
            damaged[unquote(name)] += count
    return read, damaged


def _check_read(inputs: Sequence[Path], read: Mapping[str, int]) -> None:
    """Raise `UnsharedPathError` unless the executors read every line of the files that still exist."""
    for file in inputs:
        with suppress(FileNotFoundError), file.open("rb") as opened:
            found, expected = read.get(file.name, 0), sum(1 for _ in opened)
            if found != expected:
                raise UnsharedPathError(f"the executors read {found} of the {expected} lines of {file}")


def _remove(inputs: Sequence[Path], damaged: Collection[str]) -> None:
    for file in inputs:
        with suppress(FileNotFoundError):  # the service deletes old files to enforce its size limit
            if file.name in damaged:
                file.rename(file.with_name(file.name + DAMAGED))
            else:
                file.unlink()


def _size(file: Path) -> int:
    with suppress(FileNotFoundError):
        return file.stat().st_size
    return 0
