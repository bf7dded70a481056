"""Compact spilled backlogs: pack their entries into compressed blocks, which frees most of their memory in Redis.

An Outfeed's backlogs are first sorted, and lose their duplicates and the entries over the age or size limit. The
entries of other services and of durable subscriptions keep their order, and none is dropped.
Only the backlogs of running services are packed.

Segments are replaced in atomic steps that fit into Redis' free memory, so the job works on a full Redis and can be
killed at any time.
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
from typing import TYPE_CHECKING, TypeVar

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

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

ROTATE_BYTES = 10_000_000
TASKS_PER_CORE = 4
"""Enough tasks for all cores to finish at about the same time."""

T = TypeVar("T")
log = logging.getLogger(__name__)


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options that `forebay spark compact` derives or lacks."""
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


def run(options: argparse.Namespace, spark: "SparkSession") -> JobResult:
    """Compact all owners at all locations. Raises `SpillError`, or `OSError` if the URL file cannot be read."""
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
    return replace(result, values={**result.values, **stored_bytes_values(stats.memory_before, stats.memory_after)})


def _stored_bytes(backlogs: Iterable[Backlog]) -> Counter[str]:
    """Return the sizes by name. Several publishers of one resource share a name."""
    sizes = Counter[str]()
    for backlog in backlogs:
        sizes[backlog.name] += backlog.stored_bytes
    return sizes


def _compact(spark: "SparkSession", sizes: Mapping[str, int], task: CompactionTask) -> CompactionStats:
    small = {owner: total for owner, total in sizes.items() if total <= task.task_bytes}
    large = sorted(sizes.keys() - small.keys())
    return _distribute(spark, "owners", small, partial(compact_owners, task)) + _compact_large(spark, large, task)


def _oldest(age: timedelta | None) -> int | None:
    return None if age is None else round((time.time() - age.total_seconds()) * 1000)


def _distribute(
    spark: "SparkSession", unit: str, sizes: Mapping[T, int], compact: Callable[[list[T]], Iterable[CompactionStats]]
) -> CompactionStats:
    """Divide backlogs among tasks, each of which calls `compact` with its share."""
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


def _compact_large(spark: "SparkSession", owners: Sequence[str], task: CompactionTask) -> CompactionStats:
    stats = CompactionStats()
    if not owners:
        return stats
    with progress("large owners", len(owners), lambda: stats.owners + stats.failed):
        for owner in owners:
            stats += compact_split(spark, owner, replace(task, concurrency=count_cores(spark)))
    return stats


def balance_groups(sizes: Mapping[T, int], number: int) -> list[list[T]]:
    """Divide names into at most `number` groups of about equal total size."""
    groups: list[tuple[int, int, list[T]]] = [(0, index, []) for index in range(min(number, len(sizes)))]
    for name in sorted(sizes, key=sizes.__getitem__, reverse=True):
        total, index, names = groups[0]
        names.append(name)
        heapq.heapreplace(groups, (total + sizes[name], index, names))
    return [names for *_, names in groups]
