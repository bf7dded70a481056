"""Compacts a backlog that is too large for one Spark task.

The entries to drop or update are found with DataFrame operations on the `forebay.spill` data source. The result is the
same as that of `compaction.find_changes`. The tasks that rewrite the Redis streams receive only this list of changes.
Finally, several tasks compress the backlog, and the driver commits their output.
"""

import pickle
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from pyspark import StorageLevel
from pyspark.sql import Column, DataFrame, SparkSession, Window
from pyspark.sql import functions as sf

from forebay.runtime.python_gc import collection_paused
from forebay.spill import SpillError
from forebay.spill.compaction import KINDS, Input, Output, Plan
from forebay_spark.compaction.columns import schema_ddl
from forebay_spark.compaction.compaction import CHANGE, DROP_CODES, KEEP
from forebay_spark.compaction.packer import PIECES_PER_CORE, Piece, pack_owner, stage_piece
from forebay_spark.compaction.plans import serialize_plan
from forebay_spark.compaction.rewriter import (
    Attempt,
    CompactionTask,
    SegmentRewriter,
    combine,
)
from forebay_spark.compaction.stats import CompactionStats
from forebay_spark.compaction.survey import Summary, examine_articles, summarize
from forebay_spark.compaction.tokens import HEADER, OMITTED, SEQ
from forebay_spark.runtime.arrow_functions import apply_in_arrow
from forebay_spark.runtime.spark_errors import SPARK_FAILURES, is_cancellation, root_cause
from forebay_spark.sources.spill import FORMAT, SpillSource

READ_COLUMNS = ("kind", "segment", "position", "appended", "arrival", "seq", "tries", "entry")
ORDER = ("arrival", "seq", "position")
BUCKET_MS = 10_000
"""Width in milliseconds of the buckets into which entries are grouped by arrival time.

Each bucket is sorted separately, so that no task has to sort a whole backlog.
"""


class SegmentRun(NamedTuple):
    """Consecutive Redis streams of one kind (backlog or deferred), which one Spark task rewrites."""

    first_position: int
    """The index of this group's first entry among all entries of its kind.

    An Outfeed keeps two kinds of entries for a peer: backlog and deferred.
    """
    segments: tuple[Input, ...]


def compact_split(spark: SparkSession, owner: str, task: CompactionTask) -> CompactionStats:
    """Compact one large backlog with many tasks.

    A failure is reported in the statistics, but a cancellation raises Spark's exception.
    """
    spark.dataSource.register(SpillSource)
    with task.location.connect() as compactor:
        examined = examine_articles(
            compactor, owner, task, partial(_attempt, spark, task), partial(_summarize, spark, task)
        )
        return pack_owner(compactor, owner, task, examined, partial(_stage_pieces, spark, task))


def _stage_pieces(spark: SparkSession, task: CompactionTask, plan: Plan, pieces: Sequence[Piece]) -> list[Output]:
    def stage(piece: Piece) -> list[Output]:
        with task.location.connect() as compactor, collection_paused():
            return stage_piece(compactor, task, plan, piece)

    return [output for outputs in _run_tasks(spark, stage, pieces) for output in outputs]


def _summarize(spark: SparkSession, task: CompactionTask, segments: Sequence[Input]) -> Iterator[Summary | None]:
    def read(run: SegmentRun) -> Summary | None:
        with task.location.connect() as compactor, collection_paused():
            return summarize(compactor, run.segments, task.limits)

    tasks = task.concurrency * PIECES_PER_CORE
    runs = list(_runs_of(segments, min(task.task_bytes, sum(seg.bytes for seg in segments) // tasks)))
    # Several jobs, because the first finding ends the survey, and Spark limits the results of one job.
    for start in range(0, len(runs), 2 * tasks):
        yield from _run_tasks(spark, read, runs[start : start + 2 * tasks])


def _run_tasks[T, R](spark: SparkSession, work: Callable[[T], R], items: Sequence[T]) -> list[R]:
    try:
        return spark.sparkContext.parallelize(items, len(items)).map(work).collect()
    except SPARK_FAILURES as error:
        if is_cancellation(error):
            raise
        raise SpillError(root_cause(error)) from error


def segment_runs(plan: Plan, max_bytes: int) -> Iterator[SegmentRun]:
    """Divide the Redis streams to compact into groups of consecutive streams, of up to `max_bytes` each.

    A stream that is larger than that forms a group of its own.
    """
    for kind in KINDS:
        yield from _runs_of(plan.of(kind), max_bytes)


def _runs_of(segments: Sequence[Input], max_bytes: int) -> Iterator[SegmentRun]:
    run = SegmentRun(0, ())
    for segment in segments:
        if run.segments and sum(seg.bytes for seg in run.segments) + segment.bytes > max_bytes:
            yield run
            run = SegmentRun(run.first_position + sum(seg.entries for seg in run.segments), ())
        run = run._replace(segments=(*run.segments, segment))
    if run.segments:
        yield run


def _attempt(spark: SparkSession, task: CompactionTask, plan: Plan) -> Attempt:
    runs = list(segment_runs(plan, task.task_bytes))
    if not runs:
        return Attempt(CompactionStats())
    try:
        # Spark does not coalesce the partitions of persisted data, and its default of 200 makes tiny tasks.
        entries = _read(spark, task, plan, runs).repartition(max(task.concurrency, len(runs)), "kind", "message_id")
        entries = _mark_expired_and_duplicates(entries, task.limits.oldest)
        # Persisted, so that all steps see the same entries although the service keeps draining.
        entries.persist(StorageLevel.DISK_ONLY)
        try:
            corrupt = entries.filter("not valid").count()
            limited = entries if task.limits.max_bytes is None else _mark_excess(entries, task.limits.max_bytes)
            by_run = _changes(limited).repartition(len(runs), "run").groupBy("run")
            rows = apply_in_arrow(
                by_run, lambda table: _rewrite_run(task, plan, runs, table), "attempt binary"
            ).collect()
        finally:
            entries.unpersist()
    except SPARK_FAILURES as error:
        if is_cancellation(error):
            raise
        return Attempt(CompactionStats(), root_cause(error))
    attempts = (pickle.loads(row.attempt) for row in rows)  # noqa: S301 written by our own tasks
    return combine([Attempt(CompactionStats(corrupt=corrupt)), *attempts])


def _read(spark: SparkSession, task: CompactionTask, plan: Plan, runs: Sequence[SegmentRun]) -> DataFrame:
    """Return a DataFrame with one row for each Redis entry in a compaction plan.

    The column `run` is the index of the item of `runs` that contains the entry. `position` is the entry's index,
    counted separately for backlog entries and deferred entries.
    """
    places: list[Mapping[str, int]] = []
    for number, (start, segments) in enumerate(runs):
        for segment in segments:
            places.append({"segment": segment.segment, "run": number, "start": start})
            start += segment.entries
    reader = spark.read.format(FORMAT).schema(schema_ddl(READ_COLUMNS))
    entries = reader.options(**task.location.options(), plan=serialize_plan(plan)).load()
    message_id = sf.substring("entry", HEADER.itemsize + 1, 2**31 - 1)
    is_omitted = sf.substring(message_id, 1, 1) == sf.lit(OMITTED)
    # This mirrors `tokens.identity`.
    identity = sf.when(is_omitted, sf.concat(sf.lit(OMITTED), sf.substring("entry", 1, SEQ.stop))).otherwise(message_id)
    return entries.join(sf.broadcast(spark.createDataFrame(pa.Table.from_pylist(places))), "segment").select(
        *("kind", "run", "appended", "arrival", "seq", "tries"),
        (sf.col("position") == 0).alias("opens_segment"),
        (sf.col("start") + sf.col("position")).alias("position"),
        sf.length("entry").alias("size"),
        (sf.length("entry") > HEADER.itemsize).alias("valid"),
        identity.alias("message_id"),
    )


def _mark_expired_and_duplicates(entries: DataFrame, oldest: int | None) -> DataFrame:
    """Add the column `reason`, which marks the entries to drop because they are expired or duplicates.

    Among duplicates, the entry that arrived first is kept. It gets their highest attempt count and their earliest
    append time.
    """
    entries = entries.withColumn("expired", sf.col("valid") & (sf.col("arrival") < (oldest or 0)))
    copies = Window.partitionBy("kind", "message_id", "expired").orderBy(*ORDER)
    reason = (
        sf.when(~sf.col("valid"), KEEP)
        .when(sf.col("expired"), DROP_CODES["limit-age"])
        .when(sf.row_number().over(copies) > 1, DROP_CODES["duplicate"])
        .otherwise(KEEP)
    )
    # With the same order as above, Spark computes all three columns in one pass.
    all_copies = copies.rowsBetween(Window.unboundedPreceding, Window.unboundedFollowing)
    tries, appended = sf.max("tries").over(all_copies), sf.min("appended").over(all_copies)
    merged = sf.col("valid") & ((tries != sf.col("tries")) | (appended != sf.col("appended")))
    columns = {"reason": reason, "merged": merged, "tries": tries, "appended": appended}
    return entries.withColumns(columns).drop("message_id", "expired")


def _mark_excess(entries: DataFrame, max_bytes: int) -> DataFrame:
    """Mark the oldest entries to be dropped, until the remaining ones fit into `max_bytes`.

    The limit applies separately to backlog entries and to deferred entries.
    """
    kept = sf.when(sf.col("reason") == KEEP, sf.col("size")).otherwise(0)
    entries = entries.withColumns(
        {
            "bucket": sf.coalesce(sf.expr(f"arrival div {BUCKET_MS}"), sf.lit(-1)),
            "droppable": sf.when(sf.col("valid"), kept).otherwise(0),
        }
    )
    buckets = entries.groupBy("kind", "bucket").agg(sf.sum(kept).alias("kept"), sf.sum("droppable").alias("droppable"))
    total = sf.sum("kept").over(Window.partitionBy("kind"))
    budgets = buckets.select("kind", "bucket", (total - max_bytes - _older(["kind"], ["bucket"])).alias("budget"))
    is_excess = (sf.col("droppable") > 0) & (_older(["kind", "bucket"], ORDER) < sf.col("budget"))
    reason = sf.when(is_excess, DROP_CODES["limit-bytes"]).otherwise(sf.col("reason"))
    return entries.join(budgets, ["kind", "bucket"]).withColumn("reason", reason)


def _older(group: Sequence[str], order: Sequence[str]) -> Column:
    """Return a Spark column with the running total of the `droppable` bytes in all earlier rows.

    The rows are partitioned by the columns `group` and sorted by `order`. The current row is not included.
    """
    window = Window.partitionBy(*group).orderBy(*order).rowsBetween(Window.unboundedPreceding, Window.currentRow)
    return sf.sum("droppable").over(window) - sf.col("droppable")


def _changes(entries: DataFrame) -> DataFrame:
    """Return the backlog entries to drop or update, plus the first entry of each Redis stream.

    The first entries ensure that every group of streams reaches a rewriting task. Small streams are thus merged even if
    none of their entries changes.
    """
    dropped = sf.col("reason") != KEEP
    # Kept entries sort first, so an article that one of them still refers to is not released.
    is_first = sf.row_number().over(Window.partitionBy("kind", "seq").orderBy("reason", *ORDER)) == 1
    marked = entries.withColumns({"release": dropped & is_first, "changed": dropped | sf.col("merged")})
    return marked.filter("changed or opens_segment").select("run", "changed", *CHANGE.names or ())


def _rewrite_run(task: CompactionTask, plan: Plan, runs: Sequence[SegmentRun], table: pa.Table) -> pa.Table:
    run = runs[table["run"][0].as_py()]
    table = table.filter(table["changed"]).sort_by("position")
    changes = np.empty(len(table), CHANGE)
    for name in CHANGE.names or ():
        changes[name] = table[name].to_numpy()
    changes["position"] -= run.first_position
    with task.location.connect() as compactor, collection_paused():
        attempt = SegmentRewriter(compactor, task, replace(plan, inputs=run.segments), changes).rewrite()
    return pa.table({"attempt": [pickle.dumps(attempt)]})
