"""Convert an outcome log to sorted, deduplicated Parquet, partitioned by day and peer.

Closed log files are deleted once the driver has verified that every line was read and every row is in place. If a run
is killed, each outcome is in the log, in the Parquet files or in both; the next run removes the duplicates.
"""

import argparse
from collections import Counter
from collections.abc import Callable, Mapping

from pyspark import StorageLevel
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as sf

from forebay_spark.errors import OptionError
from forebay_spark.outcomes.logs import DAMAGED, MountedLog, OutcomeLog, ServedLog
from forebay_spark.outcomes.parquet_store import OutcomeStore
from forebay_spark.outcomes.schema import BACKLOGS, OUTCOMES, is_damaged, parse_lines, table_rows
from forebay_spark.runtime.endpoint import ServiceEndpoint
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import check_parquet_output


def check(options: argparse.Namespace) -> None:
    """Raise `OptionError` if the output is on Azure or Google Cloud, where plain Parquet is not supported."""
    check_parquet_output(options.to)


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Run the job. Raises `ForebayError` or `OSError`."""
    log = _open_log(options)
    store = OutcomeStore(spark, options.to)
    with store.locked() as check_lock:
        files = log.files()
        # Leave files that are closed from now on to the next run.
        lines = parse_lines(log.lines(spark).filter(sf.col("file").isin(list(files))))
        # Read the lines only once, so that every step sees the same input even if the service deletes a file.
        lines.persist(StorageLevel.DISK_ONLY)
        try:
            return _compact(log, files, lines, store, check_lock)
        finally:
            lines.unpersist()


def _open_log(options: argparse.Namespace) -> OutcomeLog:
    if options.outcomes is None:
        return ServedLog(ServiceEndpoint(options.outfeed, options.tls))
    if options.tls:
        raise OptionError("--tls applies only to --outfeed: remove it")
    if not options.outcomes.is_dir():
        raise OptionError(
            f"--outcomes {options.outcomes} is not a directory: specify `outcomes` in an outfeed's data directory"
        )
    return MountedLog(options.outcomes)


def _compact(
    log: OutcomeLog, files: Mapping[str, int], lines: DataFrame, store: OutcomeStore, check_lock: Callable[[], None]
) -> JobResult:
    read, damaged = _line_counts(lines)
    log.check_read(files, read)
    entries = read.total()
    merges = [store.merge(table, table_rows(table, lines)) for table in (OUTCOMES, BACKLOGS)]
    for merge in merges:
        store.put(merge, check_lock)
    check_lock()
    log.release(files.keys() - damaged.keys(), damaged.keys())
    added = sum(merge.rows_after - merge.rows_before for merge in merges)
    lost = sum(damaged.values())
    return JobResult(
        {
            "filesIn": len(files),
            "bytesIn": sum(files.values()),
            "entriesIn": entries,
            "entriesOut": added,
            "dropped": {"repeat": entries - lost - added, "damaged": lost},
            "filesOut": sum(len(merge.files) for merge in merges),
            "bytesOut": sum(merge.size for merge in merges),
        },
        [f"{name} has damaged lines and is kept as {name}{DAMAGED}" for name in sorted(damaged)],
    )


def _line_counts(lines: DataFrame) -> tuple[Counter[str], Counter[str]]:
    """Return two counters, keyed by log file name: the number of all lines, and the number of invalid lines."""
    read, damaged = Counter[str](), Counter[str]()
    for name, invalid, count in lines.groupBy("file", is_damaged()).count().collect():
        read[name] += count
        if invalid:
            damaged[name] += count
    return read, damaged
