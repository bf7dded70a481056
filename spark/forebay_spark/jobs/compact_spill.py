"""Compact spilled backlogs: drop duplicates and entries over the age or size limit, and merge small streams.

The service keeps running. Segments are replaced in atomic steps that fit into Redis' free memory, so the job works on a
full Redis and can be killed at any time. An owner is reported if it fails, or if the service keeps draining the same
entries. Only outfeeds are compacted: the entries of other services, such as announcer jobs and router messages, are
left alone.
"""

import argparse
import heapq
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING

from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import compact_owners, seal_owners
from forebay_spark.compaction.rewriter import CompactionTask
from forebay_spark.compaction.spill_location import SpillLocation, add_location_arguments, parse_locations
from forebay_spark.compaction.split import compact_split
from forebay_spark.compaction.stats import CompactionStats
from forebay_spark.runtime.arguments import size
from forebay_spark.runtime.progress import progress
from forebay_spark.runtime.result import JobResult

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

ROTATE_BYTES = 10_000_000
ARTICLE_SERVICES = frozenset({"outfeed"})
"""Services whose entries are articles. Sorting or deduplicating other services' entries would lose data."""
TASKS_PER_CORE = 4
"""Enough tasks for all cores to finish at about the same time."""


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
    tasks = [
        CompactionTask(
            location, limits, options.rotate_bytes, options.task_bytes, spark.sparkContext.defaultParallelism
        )
        for location in parse_locations(options)
    ]
    return sum((_compact(spark, task) for task in tasks), CompactionStats()).to_result()


def _compact(spark: "SparkSession", task: CompactionTask) -> CompactionStats:
    if task.location.service not in ARTICLE_SERVICES:
        return _skip(task.location)
    sizes = seal_owners(task.location)
    small = {owner: total for owner, total in sizes.items() if total <= task.task_bytes}
    large = sorted(sizes.keys() - small.keys())
    return _compact_small(spark, small, task) + _compact_large(spark, large, task)


def _oldest(age: timedelta | None) -> int | None:
    return None if age is None else round((time.time() - age.total_seconds()) * 1000)


def _skip(location: SpillLocation) -> CompactionStats:
    with location.connect() as compactor:
        entries = sum(compactor.state(owner).total.entries for owner in compactor.owners())
    return CompactionStats(skipped=Counter({"not-an-outfeed": entries}))


def _compact_small(spark: "SparkSession", sizes: Mapping[str, int], task: CompactionTask) -> CompactionStats:
    context = spark.sparkContext
    groups = balance_groups(sizes, context.defaultParallelism * TASKS_PER_CORE)
    if not groups:
        return CompactionStats()
    done = context.accumulator(0)

    def compact_group(owners: list[str]) -> CompactionStats:
        stats = CompactionStats()
        for part in compact_owners(task, owners):
            stats += part
            done.add(1)
        return stats

    with progress("owners", len(sizes), lambda: done.value):
        return sum(context.parallelize(groups, len(groups)).map(compact_group).collect(), CompactionStats())


def _compact_large(spark: "SparkSession", owners: Sequence[str], task: CompactionTask) -> CompactionStats:
    stats = CompactionStats()
    if not owners:
        return stats
    with progress("large owners", len(owners), lambda: stats.owners + stats.failed):
        for owner in owners:
            stats += compact_split(spark, owner, task)
    return stats


def balance_groups(sizes: Mapping[str, int], number: int) -> list[list[str]]:
    """Divide names into at most `number` groups of about equal total size."""
    groups: list[tuple[int, int, list[str]]] = [(0, index, []) for index in range(min(number, len(sizes)))]
    for name in sorted(sizes, key=sizes.__getitem__, reverse=True):
        total, index, names = groups[0]
        names.append(name)
        heapq.heapreplace(groups, (total + sizes[name], index, names))
    return [names for *_, names in groups]
