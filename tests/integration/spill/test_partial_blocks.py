"""A packed block stays in Redis until its last entry is acknowledged or dropped.

Each test reads the rest after a new load, because the holder's cache would hide a deleted block.
"""

import pytest

from forebay.spill import Kind, SpoolSettings
from forebay_spark.compaction import subscriptions
from integration.spill.conftest import drain
from support.conduit.subscription_log import Stored
from support.spill.packable_spools import open_router_spool, pack, readings

ENTRIES = readings(100)


@pytest.fixture
async def packed(valkey):
    """A spool with all entries in one block."""
    spill, spool = await open_router_spool(valkey.url)
    await spool.append(Kind.BACKLOG, ENTRIES)
    await pack(valkey, spool)
    (stream,) = await valkey.command("KEYS", "*}:B:*")
    assert await valkey.command("XLEN", stream) == 1
    yield spool
    await spill.close()


async def test_spool_keeps_the_unacknowledged_entry_of_a_block(packed):
    await packed.promote(0)
    entries = await packed.read(100)
    packed.ack([entry.id for entry in entries[:-1]])
    await packed.checkpoint()
    await packed.load()
    assert await drain(packed) == ENTRIES[-1:]


async def test_spool_keeps_the_entry_of_a_block_that_is_within_its_limit(packed):
    packed.settings = SpoolSettings(limit_bytes=len(ENTRIES[-1]))
    assert (await packed.enforce()).entries == ENTRIES[:-1]
    await packed.load()
    assert await drain(packed) == ENTRIES[-1:]


@pytest.mark.parametrize("moment", ["before", "during"])
async def test_subscription_keeps_the_rest_of_a_block_packed_around_an_acknowledgement(valkey, monkeypatch, moment):
    async def pack_and_delete(names):
        await stored.pack()
        return await delete(names)

    monkeypatch.setattr(subscriptions, "BLOCK_ENTRIES", 25)
    async with Stored(valkey.url, valkey.url) as stored:
        await stored.write(ENTRIES, batch=2)
        delete = stored.table.delete
        if moment == "before":
            await stored.pack()
        else:
            monkeypatch.setattr(stored.table, "delete", pack_and_delete)
        await stored.log.acknowledge(stored.log.end - 1)
        await stored.log.save()
        assert await stored.restart() == 0
        assert await stored.samples() == ENTRIES[-1:]
        assert [row.block.batches for row in await stored.rows()] == [25]
