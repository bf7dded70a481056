"""Runs what the tasks of compact-spill do, without a JVM."""

import asyncio

from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import compact_owners, seal_owners
from forebay_spark.compaction.rewriter import CompactionTask
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.stats import CompactionStats
from forebay_spark.compaction.subscriptions import find_subscriptions, pack_subscriptions

NO_LIMITS = CompactionLimits()


def compaction_task(url, service, uid, limits=NO_LIMITS, rotate_bytes=10_000_000, **options):
    return CompactionTask(SpillLocation(service, uid, url), limits, rotate_bytes, **options)


async def run_compaction(task, owners=()) -> CompactionStats:
    """Compact these owners or all of them, in a thread, so that services on this event loop keep running."""

    def run():
        sealed = seal_owners(task)
        subscriptions = pack_subscriptions(task.location, find_subscriptions(task.location))
        return sum([*compact_owners(task, owners or sealed), *subscriptions], CompactionStats())

    return await asyncio.to_thread(run)
