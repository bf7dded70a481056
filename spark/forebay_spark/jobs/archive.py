"""Move the messages of Store queues into a Delta table or date-partitioned Parquet files, exactly once.

The job archives the messages that are in the queues when it starts, removes them from the queues, and merges small
files. With --interval, it repeats this until it is stopped. The job takes exclusive ownership of each queue, so
consumers cannot read it until you run `forebay store release`. A run that fails or is killed can be repeated.
"""

import argparse
import logging
import threading
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace

from pyspark.sql import SparkSession

from forebay.api.jobs.table_schema import check_event_time
from forebay.common.plurals import Count
from forebay_spark.archive.destination import Archive, Destination
from forebay_spark.archive.frontiers import FrontierWriter
from forebay_spark.archive.job.archiver import ArchiveRun
from forebay_spark.archive.job.arguments import body_schema
from forebay_spark.archive.job.coverage import shown
from forebay_spark.archive.job.reporting import status_reporter
from forebay_spark.archive.job.rounds import Rounds
from forebay_spark.archive.job.status import QueueStatus, StatusCallback
from forebay_spark.archive.parquet_archive import ParquetArchive
from forebay_spark.archive.progress import WORK, parquet_queues
from forebay_spark.archive.sources import Source, resolve_sources
from forebay_spark.archive.storage_files import StorageFiles
from forebay_spark.archive.table import is_table
from forebay_spark.archive.tasks import run_here
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.missing import LOSS_CAUSES
from forebay_spark.errors import OptionError
from forebay_spark.runtime.result import JobResult, StatValue
from forebay_spark.runtime.signals import stop_on_sigterm
from forebay_spark.storage import UnfencedError, check_parquet_output

log = logging.getLogger(__name__)

CONTINUOUS_RETRY_SECONDS = 10.0
"""Seconds for which a job that runs at an interval retries a call to an unavailable Store.

It is short because the next pass over the queues tries again anyway, and a waiting task occupies a core.
"""


def check(options: argparse.Namespace) -> None:
    """Check the options as far as possible without Spark or the archive. Raises `OptionError`."""
    sources = resolve_sources(options.store, options.tls, options.queue)
    if options.format == "parquet":
        check_parquet_output(options.output)
        _check_parquet_options(options, sources)
    body_schema(options)
    if options.schema and options.event_time is not None:
        try:
            check_event_time(options.schema, options.event_time)
        except ValueError as error:
            raise OptionError(f"invalid --event-time: {error}") from None


def run(options: argparse.Namespace, spark: SparkSession | None) -> JobResult:
    """Archive the queues. Without a session, the tasks run in this process."""
    stop = threading.Event()
    with stop_on_sigterm(stop, spark) if options.interval else nullcontext(), status_reporter(options.status) as report:
        destination = replace(Destination.open(options.output, spark), file_bytes=options.file_size)
        return archive(options, destination, report, stop)


def archive(
    options: argparse.Namespace, destination: Destination, report: StatusCallback, stop: threading.Event
) -> JobResult:
    """Validate the options, and archive each queue that they name.

    If archiving one queue fails, the remaining queues are still archived. However, a one-time run on a single Store
    first checks all its queues, and fails without archiving anything if one cannot be accessed.
    """
    check(options)
    sources = resolve_sources(options.store, options.tls, options.queue)
    interval = options.interval and options.interval.total_seconds()
    if interval:
        sources = [replace(s, endpoint=replace(s.endpoint, retry_seconds=CONTINUOUS_RETRY_SECONDS)) for s in sources]
    several_stores = len({source.store for source in sources}) > 1
    if not interval and not several_stores:
        with StoreConnection(sources[0].endpoint) as connection:
            connection.check()
            for source in sources:
                connection.positions(source.queue)
    destination, opened = _open_archive(options, destination, sources)
    shared = ArchiveRun(
        destination,
        opened,
        options.max_rows_per_batch,
        not options.allow_data_loss,
        several_stores,
        options.include_replays,
        options.clear_gaps_until,
        {} if isinstance(opened, ParquetArchive) else _announce(destination, sources, interval or 0),
        options.drop_bodies,
    )
    status = Rounds(shared, sources, report, stop).run(interval)
    errors = [*zip(sources, (queue.error for queue in status.queues), strict=True), ("maintenance", status.error)]
    if not options.allow_data_loss:
        errors += zip(sources, map(_describe_new_gaps, status.queues), strict=True)
    omissions: dict[str, Counter[str]] = defaultdict(Counter)
    for kind, counts in (item for queue in status.queues for item in queue.omissions.items()):
        omissions[kind].update(counts)
    figures: dict[str, StatValue] = {
        **status.totals,
        **{kind: shown(counts) for kind, counts in omissions.items() if counts},
    }
    # A continuous job has logged its errors, and was asked to end.
    return JobResult(figures, [] if interval else [f"{name}: {error}" for name, error in errors if error])


def _announce(destination: Destination, sources: Sequence[Source], interval: float) -> dict[Source, FrontierWriter]:
    frontiers = {src: FrontierWriter(destination.storage, destination.root, src, interval) for src in sources}
    for frontier in frontiers.values():
        frontier.announce()
    return frontiers


def _describe_new_gaps(queue: QueueStatus) -> str:
    problems = [gap.explanation for gap in queue.new_gaps if gap.explanation]
    if lost := sum(gap.messages for gap in queue.new_gaps if not gap.explanation):
        problems.append(f"the queue lost {Count(lost, 'unread message')}: {LOSS_CAUSES}")
    if not problems:
        return ""
    return (
        f"{'; '.join(problems)}. The others are archived. "
        "List and clear the gap with `forebay spark gaps`; with --allow-data-loss, a gap does not fail the run"
    )


def _open_archive(
    options: argparse.Namespace, destination: Destination, sources: Sequence[Source]
) -> tuple[Destination, Archive]:
    storage, root = destination.storage, destination.root
    # In this order, because a table's directories appear as soon as another run has created it.
    is_used = bool(storage.directories(root / WORK) or parquet_queues(storage, root))
    exists = is_table(storage, root)
    if exists and options.format == "parquet":
        raise OptionError(f"--format is parquet, but {root} is a Delta table: omit --format, or use another location")
    may_choose = options.format is None and not exists and not root.is_azure_or_google
    if options.format != "parquet" and not (may_choose and is_used):
        from forebay_spark.archive.delta.archive import DeltaArchive, check_table_location
        from forebay_spark.archive.schemas.settings import TableOptions

        try:
            storage.check_fencing(root)
            check_table_location(destination)
        except (UnfencedError, OptionError) as error:
            if not may_choose:
                raise
            raise type(error)(f"{error}. To write plain files instead of a Delta table, set --format parquet") from None
        table = TableOptions(
            body_schema(options),
            options.event_time or "",
            options.drop_bodies,
            options.retention,
            options.max_event_age,
            options.max_event_lead,
        )
        return destination, DeltaArchive(destination, table, sources)
    _check_parquet_options(options, sources)
    fenced = True
    try:
        storage.check_fencing(root)
    except UnfencedError as error:  # a Parquet archive still has its lock
        log.warning("%s", error)
        fenced = False
    try:
        destination.arrow_files()
    except OptionError as error:
        log.warning("the driver writes all files itself: %s", error)
        destination = replace(destination, run_tasks=run_here, driver_files=StorageFiles(storage=storage))
    return destination, ParquetArchive(destination, fenced=fenced)


def _check_parquet_options(options: argparse.Namespace, sources: Sequence[Source]) -> None:
    table_only = {
        "--schema": options.schema,
        "--message": options.message,
        "--event-time": options.event_time is not None,
        "--drop-bodies": options.drop_bodies,
        "--source-time-zone": options.source_time_zone,
        "--max-event-age": options.max_event_age,
        "--max-event-lead": options.max_event_lead,
        "--retention": options.retention,
        "a second --store": len({source.store for source in sources}) > 1,
    }
    if given := [name for name, value in table_only.items() if value]:
        raise OptionError(
            f"{given[0]} needs a Delta table: specify --format delta, after convert-archive if the archive exists"
        )
