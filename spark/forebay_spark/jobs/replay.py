"""Publish messages from an archive to a Store again, selected by queue, time range or SQL predicate.

The messages of each queue are published in the order in which they were received. The archive is not changed.
"""

import argparse
import math
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from uuid import uuid4

from pyspark.errors import AnalysisException
from pyspark.sql import DataFrame, SparkSession

from forebay_spark.archive.arguments import add_store_arguments
from forebay_spark.archive.files import FOOTER_READERS, has_all_bodies
from forebay_spark.archive.reading import Selection, TimeRange, select_files
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.schema import MQTT_ORIGIN, PROPERTIES
from forebay_spark.errors import OptionError
from forebay_spark.replay.ordering import ORDER
from forebay_spark.replay.tasks import MESSAGE_COLUMNS, OUTCOME_SCHEMA, DroppedBodyError, Outcome, Replay
from forebay_spark.runtime import arguments as types
from forebay_spark.runtime.locations import missing_file_problem
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import ArrowFiles, arrow_files, open_storage

MAX_TASKS = 64
"""Queues that can be published at once."""
MIN_RATE = 0.001


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the job's options."""
    add_store_arguments(parser)
    parser.add_argument("--input", type=types.location, required=True, metavar="URI", help="the archive")
    parser.add_argument(
        "--queue", action="append", default=[], metavar="NAME", help="an archived queue; may be repeated (default: all)"
    )
    parser.add_argument("--from", dest="since", type=moment, metavar="TIME", help="first time of receipt to include")
    parser.add_argument("--until", type=moment, metavar="TIME", help="first time of receipt to exclude")
    parser.add_argument("--where", metavar="SQL", help='predicate on the archive\'s columns, e.g. "priority > 0"')
    parser.add_argument("--address", help="address to publish to (default: each message's own)")
    parser.add_argument("--run-id", metavar="ID", help="deduplicate against an earlier run with this ID and selection")
    parser.add_argument(
        "--rate", type=rate, metavar="MESSAGES_PER_SECOND", help="limit for all queues together (default: none)"
    )


def rate(text: str) -> float:
    """Parse a number of messages per second. Raises `ArgumentTypeError`."""
    try:
        if MIN_RATE <= (parsed := float(text)) < math.inf:
            return parsed
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"invalid rate {text!r}: use a number of at least {MIN_RATE}, e.g. 500")


def moment(text: str) -> datetime:
    """Parse an ISO 8601 date or time, which is in UTC unless it has an offset. Raises `ArgumentTypeError`."""
    try:
        parsed = datetime.fromisoformat(text.strip().upper())
        return parsed.astimezone(UTC) if parsed.tzinfo else parsed.replace(tzinfo=UTC)
    except (ValueError, OverflowError):
        raise argparse.ArgumentTypeError(f"invalid time {text!r}: use e.g. 2026-03-01 or 2026-03-01T12:00Z") from None


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Publish the selection, and return its size."""
    if options.since and options.until and options.since >= options.until:
        raise OptionError(f"--from {options.since} is not before --until {options.until}: swap or widen them")
    for name, value in (("--address", options.address), ("--run-id", options.run_id)):
        if value is not None and not value.strip():
            raise OptionError(f"{name} is empty: specify a value, or omit the option")
    endpoint = StoreEndpoint(options.store, options.tls)
    with StoreConnection(endpoint) as connection:
        connection.check()
    selection = select_files(spark, options.input, options.queue, TimeRange.between(options.since, options.until))
    replay = Replay(endpoint, (options.run_id or uuid4().hex).strip(), (options.address or "").strip(), options.rate)
    # One task needs no coordination to keep a limit for all queues.
    tasks = 1 if options.rate else min(len({file.queue for file in selection.files}) or 1, MAX_TASKS)
    if options.where is None and (files := _direct_access(spark, selection)):
        outcomes = _publish_files(spark, replay, selection, files, tasks)
    else:
        outcomes = _publish_rows(replay, _filter(spark, selection, options.where), tasks)
    totals = {"rows": sum(each.rows for each in outcomes), "bytes": sum(each.body_bytes for each in outcomes)}
    failures = [
        f"{each.queue}: {_problem(spark, each)}. To resume, repeat the replay with --run-id {replay.run_id}"
        for each in sorted(outcomes, key=lambda each: each.queue)
        if each.problem or each.missing
    ]
    return JobResult(totals, failures)


def _direct_access(spark: SparkSession, selection: Selection) -> ArrowFiles | None:
    """Return the means to read the files with Arrow, or None if that takes Spark's own reader."""
    try:
        files = arrow_files(selection.root, spark, lasting=True)
    except OptionError:  # only Hadoop can reach the files
        return None
    doubtful = (file.location for file in selection.files if file.lacks_bodies)
    with ThreadPoolExecutor(FOOTER_READERS) as pool:
        # Otherwise a query must check the selected rows first.
        return files if all(pool.map(partial(has_all_bodies, files, files.open()), doubtful)) else None


def _publish_files(
    spark: SparkSession, replay: Replay, selection: Selection, files: ArrowFiles, tasks: int
) -> list[Outcome]:
    """Run plain tasks, whose rows never enter the JVM."""
    queues = defaultdict(list)
    for file in selection.files:
        queues[file.queue].append(file)
    if not queues:
        return []
    publish = partial(replay.publish_files, files, selection.times, selection.largest_body)
    return spark.sparkContext.parallelize(sorted(queues.items()), tasks).mapPartitions(publish).collect()


def _filter(spark: SparkSession, selection: Selection, where: str | None) -> DataFrame:
    """Return the rows to publish. Raises `OptionError` or `DroppedBodyError`."""
    messages = selection.to_frame(spark, include_properties=True, include_mqtt_origin=True)
    try:
        messages = messages if where is None else messages.where(where)
    except AnalysisException as error:
        problem = str(error).strip().partition("\n")[0]
        raise OptionError(f"invalid --where {where!r}: {problem}") from None
    if any(file.lacks_bodies for file in selection.files):
        for queue, position in messages.where("body is null").select("queue", "position").take(1):
            raise DroppedBodyError(queue, position)
    return messages.withColumns(
        {PROPERTIES: messages[selection.properties_column], MQTT_ORIGIN: messages[selection.mqtt_origin_column]}
    )


def _publish_rows(replay: Replay, messages: DataFrame, tasks: int) -> list[Outcome]:
    order = ["queue", *(name for name in ORDER if name in messages.columns)]
    ordered = messages.select(*order, *MESSAGE_COLUMNS).repartition(tasks, "queue").sortWithinPartitions(*order)
    return [Outcome(*row) for row in ordered.mapInArrow(replay.publish_rows, OUTCOME_SCHEMA).collect()]


def _problem(spark: SparkSession, outcome: Outcome) -> str:
    if (file := outcome.missing) is None:
        return outcome.problem.removesuffix(".")
    return missing_file_problem(str(file), on_driver=open_storage(spark, file.parent).exists(file))
