"""Gives an absent peer a backlog that compact-spill has packed."""

from integration.outfeed_service.waiting import has_spilled
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic
from support.spill.packing import compaction_task, run_compaction

COUNT = 3000


async def pack_backlog(outfeed, peer, redis, **spec):
    await peer.stop()
    outfeed.peer("away", peer.port, queue={"size": 100}, **spec)
    await outfeed.start()
    await outfeed.offer(synthetic(COUNT, 100))
    await eventually(lambda: has_spilled(outfeed, "away", COUNT))
    stats = await run_compaction(compaction_task(redis.url, "outfeed", outfeed.uids[f"Outfeed/{outfeed.name}"]))
    assert (stats.entries_in, stats.failures, stats.skipped) == (COUNT, (), {})
