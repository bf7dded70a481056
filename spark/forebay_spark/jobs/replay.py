"""Publish archived messages to a Store again, selected by queue, time range or SQL predicate.

The messages of each queue are published in the order in which they were received. They stay in their original virtual
host, unless the target queue or exchange names another. They get headers that identify them as replayed, so that this
archive does not store them a second time.
"""

import argparse
import logging
import math
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from uuid import uuid4

from pyspark.errors import AnalysisException
from pyspark.sql import DataFrame, SparkSession

from forebay.client.store.target import PublishTarget
from forebay.common.errors import ForebayError
from forebay.common.qualified_names import SEPARATOR, qualify, split
from forebay_spark.archive.files import FOOTER_READERS, has_all_bodies
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.reading import Selection, TimeRange, select_files
from forebay_spark.archive.replay_key import ensure_marks
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.schema import MQTT_ORIGIN, PROPERTIES
from forebay_spark.errors import OptionError
from forebay_spark.replay.ordering import ORDER
from forebay_spark.replay.receipts import Receipt
from forebay_spark.replay.tasks import MESSAGE_COLUMNS, OUTCOME_SCHEMA, DroppedBodyError, Outcome, Replay
from forebay_spark.runtime.arrow_functions import map_in_arrow
from forebay_spark.runtime.locations import missing_file_problem
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import ArrowFiles, Storage, arrow_files, lacks_connector, open_storage

log = logging.getLogger(__name__)

MAX_TASKS = 64
"""Maximum number of Spark tasks in a replay, and thus the maximum number of queues replayed concurrently."""
MIN_RATE = 0.001


def rate(text: str) -> float:
    """Parse a number of messages per second. Raises `ArgumentTypeError`."""
    try:
        if MIN_RATE <= (parsed := float(text)) < math.inf:
            return parsed
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"invalid rate {text!r}: use a number of at least {MIN_RATE}, e.g. 500")


def check(options: argparse.Namespace) -> None:
    """Raise `OptionError` unless the options have exactly one destination."""
    _target(options)


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Publish the selected archived messages to the Store, and return their number and size."""
    if options.since and options.until and options.since >= options.until:
        raise OptionError(f"--from {options.since} is not before --until {options.until}: swap or widen them")
    endpoint = StoreEndpoint(options.store, options.tls)
    replay = Replay(endpoint, _text("--run-id", options.run_id) or uuid4().hex, _target(options), options.rate)
    storage = open_storage(spark, options.input)
    receipt = Receipt(storage, options.input, replay.run_id)
    if receipt.exists():
        log.warning("the replay %s is already complete: use another ID or name to publish again", replay.run_id)
        return JobResult({"rows": 0, "bytes": 0, "alreadyComplete": 1}, [])
    with StoreConnection(endpoint) as connection:
        connection.check()
    selection = select_files(spark, options.input, options.queue, TimeRange.between(options.since, options.until))
    try:
        replay = replace(replay, marks=ensure_marks(storage, options.input))
    except (ForebayError, OSError) as error:  # a read-only archive that has no replay key
        if not options.to_queue or _is_archived(storage, selection, options.to_queue):
            raise OptionError(
                f"the archive would store the replayed messages again, because its key cannot be created ({error}): "
                "allow the job to write there, or set --to-queue to a queue that it does not archive"
            ) from None
    # One task needs no coordination to keep a limit for all queues.
    tasks = 1 if options.rate else min(len({file.queue for file in selection.files}) or 1, MAX_TASKS)
    files = _direct_access(spark, selection) if options.where is None or lacks_connector(spark, options.input) else None
    if options.where is None and files:
        outcomes = _publish_files(spark, replay, selection, files, tasks)
    else:
        messages = _filter(spark, selection, options.where, has_bodies=files is not None)
        outcomes = _publish_rows(replay, messages, tasks)
    totals = {"rows": sum(one.rows for one in outcomes), "bytes": sum(one.body_bytes for one in outcomes)}
    failures = [
        f"{outcome.queue}: {_problem(spark, outcome)}. To resume, repeat the replay with --run-id {replay.run_id}"
        for outcome in sorted(outcomes, key=lambda result: result.queue)
        if outcome.problem or outcome.missing
    ]
    if not failures:
        receipt.write(totals["rows"])
    return JobResult(totals, failures)


def _is_archived(storage: Storage, selection: Selection, queue: str) -> bool:
    """Return whether the selected messages would reach any queue of their archive, if they are sent to `queue`."""
    archived = {*table_queues(storage, selection.root), *(file.queue for file in selection.files)}
    if SEPARATOR in queue:
        return qualify(*split(queue)) in archived
    return any(qualify(split(file.queue)[0], queue) in archived for file in selection.files)


def _target(options: argparse.Namespace) -> PublishTarget:
    address = _text("--routing-key", options.address)
    exchange = _text("--to-exchange", options.to_exchange)
    queue = _text("--to-queue", options.to_queue)
    if options.all_queues and (address or exchange or queue):
        raise OptionError("--all-queues cannot be combined with another destination: omit one")
    if not (options.all_queues or address or exchange or queue):
        raise OptionError(
            "the destination is missing: set --to-queue, --to-exchange or --routing-key, "
            "or set --all-queues to publish to every queue that is bound to a message's original routing key"
        )
    try:
        return PublishTarget(address, exchange, queue)
    except ValueError as error:
        raise OptionError(f"invalid --to-queue: {error}") from None


def _text(option: str, value: str | None) -> str:
    if value is not None and not value.strip():
        raise OptionError(f"{option} is empty: specify a value, or omit the option")
    return (value or "").strip()


def _direct_access(spark: SparkSession, selection: Selection) -> ArrowFiles | None:
    """Return an Arrow file system with which tasks can read the selected files without Spark SQL.

    Return None if only Hadoop can access the files, or if some rows may lack a body and must be checked by a query
    first.
    """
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
    """Publish the archived messages in the selected files, and return the result for each queue.

    The files are read by RDD tasks in Python, so their rows do not pass through the JVM.
    """
    queues = defaultdict(list)
    for file in selection.files:
        queues[file.queue].append(file)
    if not queues:
        return []
    publish = partial(replay.publish_files, files, selection.times, selection.largest_body)
    return spark.sparkContext.parallelize(sorted(queues.items()), tasks).mapPartitions(publish).collect()


def _filter(spark: SparkSession, selection: Selection, where: str | None, *, has_bodies: bool) -> DataFrame:
    """Return a DataFrame of the archived messages to replay, filtered by the SQL condition `where`.

    Raises `OptionError` if the condition is invalid, or `DroppedBodyError` if a message was archived without its body.
    """
    messages = selection.to_frame(spark, include_properties=True, include_mqtt_origin=True, include_dead_letter=True)
    try:
        messages = messages if where is None else messages.where(where)
    except AnalysisException as error:
        problem = str(error).strip().partition("\n")[0]
        raise OptionError(f"invalid --where {where!r}: {problem}") from None
    if not has_bodies and any(file.lacks_bodies for file in selection.files):
        for queue, position in messages.where("body is null").select("queue", "position").take(1):
            raise DroppedBodyError(queue, position)
    return messages.withColumns(
        {PROPERTIES: messages[selection.properties_column], MQTT_ORIGIN: messages[selection.mqtt_origin_column]}
    )


def _publish_rows(replay: Replay, messages: DataFrame, tasks: int) -> list[Outcome]:
    order = ["queue", *(name for name in ORDER if name in messages.columns)]
    ordered = messages.select(*order, *MESSAGE_COLUMNS).repartition(tasks, "queue").sortWithinPartitions(*order)
    return [Outcome(*row) for row in map_in_arrow(ordered, replay.publish_rows, OUTCOME_SCHEMA).collect()]


def _problem(spark: SparkSession, outcome: Outcome) -> str:
    if (file := outcome.missing) is None:
        return outcome.problem.removesuffix(".")
    return missing_file_problem(str(file), on_driver=open_storage(spark, file.parent).exists(file))
