"""List or clear an archive's gaps, which are records of messages or changes that are missing from it.

Clearing a gap acknowledges it: the record is kept, but is no longer reported. The archive job can keep running.
"""

import argparse
from collections.abc import Iterator

from pyspark.sql import SparkSession

from forebay_spark.archive.cleared_gaps import ClearedGaps
from forebay_spark.archive.delta.records import read_record, record_number
from forebay_spark.archive.progress import WORK, Progress, QueueLayout, parquet_queues, read_progress
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.sources import DEFAULT_STORE
from forebay_spark.archive.table import is_table, open_table
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import Storage, open_storage


def needs_spark(options: argparse.Namespace) -> bool:
    """Return whether the job needs a Spark session to access the archive.

    It does if Spark options are given, or if the archive is neither local nor on S3.
    """
    return bool(options.conf or options.master) or not options.output.uri.startswith(("file:", "s3"))


def run(options: argparse.Namespace, spark: SparkSession | None) -> JobResult:
    """List the archive's records of missing messages (gaps). With `--clear`, first mark them as acknowledged."""
    storage = open_storage(spark, options.output)
    listed = []
    for layout, store, progress in _sources(storage, options.output, spark):
        cleared = ClearedGaps(storage, layout)
        if options.clear:
            cleared.clear(progress)
        last = cleared.last(progress)
        source = {"store": store, "queue": layout.queue}
        for gap in progress.gaps:
            explanation = {"explanation": gap.explanation} if gap.explanation else {}
            listed.append({**source, **gap.to_json(), **explanation, "cleared": gap.number <= last})
    return JobResult({"gaps": sum(not gap["cleared"] for gap in listed)}, details={"recorded": listed})


def _sources(
    storage: Storage, root: Location, spark: SparkSession | None
) -> Iterator[tuple[QueueLayout, str, Progress]]:
    """Yield (file layout, Store name, progress record) for each queue of each Store in an archive."""
    if is_table(storage, root):
        table = open_table(root, spark)
        for queue in table_queues(storage, root):
            layout = QueueLayout(root, queue)
            record = read_record(storage, layout, record_number(table, queue))
            yield from ((layout, store, progress) for store, progress in record.items())
        return
    if not (queues := parquet_queues(storage, root)):
        raise OptionError(f"{root} is not an archive: specify the directory that contains {WORK} and queue=NAME")
    for queue in queues:
        layout = QueueLayout(root, queue)
        if progress := read_progress(storage, layout, has_parts=True):
            yield layout, DEFAULT_STORE, progress
