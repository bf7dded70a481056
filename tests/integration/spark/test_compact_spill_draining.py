"""compact-spill while a service appends to the same owner and drains it."""

import asyncio
from collections import Counter

import pytest

from forebay.spill import Kind, Spool, SpoolSettings
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.rewriter import CompactionTask
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.split import compact_split
from forebay_spark.jobs import compact_spill
from integration.spill.conftest import connect, drain
from support.spill.contents import SERVICE, UID, token
from support.spill.strategies import EPOCH

pytestmark = pytest.mark.slow

SMALL = SpoolSettings(rotate_bytes=5000, rotate_age=0)
ARTICLES = 1500


def articles(start: int) -> list[bytes]:
    """Return `ARTICLES` articles numbered from `start`, each twice."""
    return [
        token(number, seq=number, arrival=EPOCH + number) for number in range(start, start + ARTICLES) for _ in "12"
    ]


async def drain_and_append(spool: Spool, compacted: asyncio.Event) -> list[bytes]:
    """Alternate appending and draining, then drain the rest once the compaction has finished."""
    drained: list[bytes] = []
    for start in range(ARTICLES, 5 * ARTICLES, ARTICLES):
        await spool.append(Kind.BACKLOG, articles(start))
        for _ in range(20):
            if not (entries := await spool.read(50)):
                await spool.promote(0)
            drained += [entry.data for entry in entries]
            spool.ack([entry.id for entry in entries])
            await spool.checkpoint()
    await compacted.wait()
    return drained + await drain(spool)


async def test_compaction_during_draining_loses_duplicates_and_reorders_nothing(spark, valkey) -> None:
    work = CompactionTask(SpillLocation(SERVICE, UID, valkey.url), CompactionLimits(), 5000, task_bytes=20_000)

    def compact() -> None:
        for _ in range(3):
            list(compact_spill.compact_owners(work, ["peer"]))
        compact_split(spark, "peer", work)

    async with connect(valkey.url) as spill:
        spool, compacted = spill.spool("peer", SMALL), asyncio.Event()
        await spool.load()
        await spool.append(Kind.BACKLOG, articles(0))
        draining = asyncio.create_task(drain_and_append(spool, compacted))
        await asyncio.to_thread(compact)
        compacted.set()
        drained = await draining
    times = Counter(drained)
    assert set(times) == {data for start in range(0, 5 * ARTICLES, ARTICLES) for data in articles(start)}
    assert set(times.values()) <= {1, 2}
    first = list(dict.fromkeys(drained))
    assert first == sorted(first, key=lambda data: data[:8])
