"""Compress the backlogs that services have spilled to Redis, which frees most of their memory.

An Outfeed's backlogs are first sorted, and duplicates and entries beyond the age or size limit are removed. The entries
of other services and of durable subscriptions keep their order, and none is removed. Only the backlogs of running
services are compressed.

The backlogs are replaced in atomic steps that fit into the free memory of Redis. The job therefore works even if Redis
is full, and can be killed at any time.
"""

import argparse
import heapq
import logging
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial

from pyspark.sql import SparkSession

from forebay.spill import SpillError
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import Backlog, compact_owners, measure_owners, seal_owners
from forebay_spark.compaction.rewriter import CompactionTask
from forebay_spark.compaction.spill_location import add_location_arguments, parse_locations
from forebay_spark.compaction.split import compact_split
from forebay_spark.compaction.stats import CompactionStats, failure_stats, stored_bytes_values
from forebay_spark.compaction.subscriptions import find_subscriptions, pack_subscriptions
from forebay_spark.runtime.arguments import size
from forebay_spark.runtime.connect import count_cores
from forebay_spark.runtime.progress import progress
from forebay_spark.runtime.result import JobResult

ROTATE_BYTES = 10_000_000
TASKS_PER_CORE = 4
"""Number of tasks per core, which is enough for all cores to finish at about the same time."""

log = logging.getLogger(__name__)


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add this job's low-level options, such as the Redis location and the task size.

    The command `forebay spark compact` either sets them itself or does not offer them.
    """
    add_location_arguments(parser)
    parser.add_argument(
        "--rotate-bytes",
        type=size,
        default=ROTATE_BYTES,
        metavar="SIZE",
        help="target size of each output stream (default: 10MB)",
    )
    parser.add_argument(
        "--task-bytes",
        type=size,
        default=CompactionTask.task_bytes,
        metavar="SIZE",
        help="split larger backlogs across tasks; a worker needs five times this much memory (default: 64MB)",
    )


def run(options: argparse.Namespace, spark: SparkSession) -> JobResult:
    """Compact all backlogs of all given services. Raises `SpillError`, or `OSError` if the URL file cannot be read."""
    limits = CompactionLimits(_oldest(options.max_age), options.max_bytes)
    stats = CompactionStats()
    for location in parse_locations(options):
        task = CompactionTask(
            location, limits, options.rotate_bytes, options.task_bytes, count_cores(spark), options.keep_message_ids
        )
        backlogs = seal_owners(task)
        subscriptions = find_subscriptions(location)
        stats += _compact(spark, {owner: backlog.work_bytes for owner, backlog in backlogs.items()}, task)
        stats += CompactionStats(memory_before=_stored_bytes(backlogs.values()))
        try:
            backlogs = measure_owners(task)
        except SpillError as error:
            stats += failure_stats(f"measuring the backlogs of {location.service} {location.uid}", error)
        stats += CompactionStats(memory_after=_stored_bytes(backlogs.values()))
        stats += _distribute(spark, "subscriptions", subscriptions, partial(pack_subscriptions, location))
    for name in stats.denied:
        log.warning("%s was not packed: grant the job's Redis user +zrange +zadd +zrem", name)
    result = stats.to_result()
    # A file of figures is a pod's termination message, whose size is limited.
    sizes = stored_bytes_values(stats.memory_before, stats.memory_after, names_all=not options.figures)
    return replace(result, values={**result.values, **sizes})


def _stored_bytes(backlogs: Iterable[Backlog]) -> Counter[str]:
    """Return the bytes of Redis memory that the backlogs use, by the name that the job's result shows.

    Backlogs with the same name are added up. For example, the publishers of one resource share a name.
    """
    sizes = Counter[str]()
    for backlog in backlogs:
        sizes[backlog.name] += backlog.stored_bytes
    return sizes


def _compact(spark: SparkSession, sizes: Mapping[str, int], task: CompactionTask) -> CompactionStats:
    small = {owner: total for owner, total in sizes.items() if total <= task.task_bytes}
    large = sorted(sizes.keys() - small.keys())
    return _distribute(spark, "owners", small, partial(compact_owners, task)) + _compact_large(spark, large, task)


def _oldest(age: timedelta | None) -> int | None:
    return None if age is None else round((time.time() - age.total_seconds()) * 1000)


def _distribute[T](
    spark: SparkSession, unit: str, sizes: Mapping[T, int], compact: Callable[[list[T]], Iterable[CompactionStats]]
) -> CompactionStats:
    """Compact backlogs in parallel Spark tasks, and return the combined statistics.

    The backlogs are divided into groups of about equal size, and each task calls `compact` with one group.
    """
    context = spark.sparkContext
    groups = balance_groups(sizes, count_cores(spark) * TASKS_PER_CORE)
    if not groups:
        return CompactionStats()
    done = context.accumulator(0)

    def compact_group(backlogs: list[T]) -> CompactionStats:
        stats = CompactionStats()
        for part in compact(backlogs):
            stats += part
            done.add(1)
        return stats

    with progress(unit, len(sizes), lambda: done.value):
        return sum(context.parallelize(groups, len(groups)).map(compact_group).collect(), CompactionStats())


def _compact_large(spark: SparkSession, owners: Sequence[str], task: CompactionTask) -> CompactionStats:
    stats = CompactionStats()
    if not owners:
        return stats
    with progress("large owners", len(owners), lambda: stats.owners + stats.failed):
        for owner in owners:
            stats += compact_split(spark, owner, replace(task, concurrency=count_cores(spark)))
    return stats


def balance_groups[T](sizes: Mapping[T, int], number: int) -> list[list[T]]:
    """Divide names into at most `number` groups of about equal total size."""
    groups: list[tuple[int, int, list[T]]] = [(0, index, []) for index in range(min(number, len(sizes)))]
    for name in sorted(sizes, key=sizes.__getitem__, reverse=True):
        total, index, names = groups[0]
        names.append(name)
        heapq.heapreplace(groups, (total + sizes[name], index, names))
    return [names for *_, names in groups]
