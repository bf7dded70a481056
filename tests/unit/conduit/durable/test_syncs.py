"""A subscription confirms samples after Redis has synced them. Redis and the core are fakes."""

import asyncio
from unittest.mock import AsyncMock

from forebay.conduit.durable.formats import Overflow
from forebay.spill import SpillUnavailableError
from support.common.virtual_time import on_virtual_time
from support.conduit.fake_archive import FakeFullRedisTable, running


@on_virtual_time
async def test_sample_is_confirmed_after_a_failed_sync_without_a_further_write():
    table = FakeFullRedisTable(room=100)
    sync = AsyncMock(side_effect=SpillUnavailableError("the disk has failed"))
    table.needs_sync, table.sync_point = True, lambda: sync
    async with running(table, Overflow.BLOCK) as archive:
        await archive.publish(1)
        await asyncio.sleep(10)
        assert archive.withheld
        sync.side_effect = None
        await asyncio.sleep(60)
        assert (await archive.stored(), archive.withheld) == ([0], False)
