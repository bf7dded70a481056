"""The job never joins streams that have a packed one between them."""

import asyncio
from dataclasses import replace

import pytest

from forebay.spill import Kind
from forebay.spill.compaction import Compactor
from forebay_spark.compaction.owners import seal_owners
from forebay_spark.compaction.packer import SegmentPacker
from integration.spill.conftest import drain
from support.spill import packable_spools
from support.spill.packable_spools import pack, readings, tokens
from support.spill.packing import compaction_task

articles, backlog = packable_spools.articles, packable_spools.backlog


@pytest.mark.quick("outfeed")
@pytest.mark.parametrize("service", ["router", "outfeed"])
async def test_streams_on_both_sides_of_a_packed_one_keep_their_order(valkey, backlog, articles, service):
    spool, entries = {"router": (backlog, readings(900)), "outfeed": (articles, tokens(900))}[service]
    task = compaction_task(valkey.url, service, "uid")
    for start in range(0, 900, 300):
        await spool.append(Kind.BACKLOG, entries[start : start + 300])
        await asyncio.to_thread(seal_owners, task)
        await spool.verify()

    def pack_the_middle():
        with Compactor.connect(valkey.url, service, "uid") as compactor:
            plan = compactor.plan(spool.owner)
            SegmentPacker(compactor, task, None).pack(replace(plan, inputs=plan.inputs[1:2]))
            return [each.packed for each in compactor.plan(spool.owner).inputs]

    assert await asyncio.to_thread(pack_the_middle) == [False, True, False]
    await pack(valkey, spool, service)
    assert spool.packable_bytes == 0
    assert await drain(spool) == entries
