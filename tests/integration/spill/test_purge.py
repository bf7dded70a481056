"""A purge deletes all data of a service, but only after the service has stopped."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from forebay.spill import Depth, Kind, SpillHeldError, SpillUnavailableError, purge
from integration.spill.conftest import FAST_ROTATION, connect, contents
from support.peers.valkey import run_cluster
from support.spill.timing import expire_leases

pytestmark = pytest.mark.slow
OWNERS = [f"peer {number}" for number in range(12)]


async def fill(spill, *owners):
    """Append three entries per owner, in several backlog and deferred streams."""
    return await asyncio.gather(*(fill_one(spill.spool(owner, FAST_ROTATION)) for owner in owners))


async def fill_one(spool):
    await spool.load()
    await spool.append(Kind.BACKLOG, [b"a" * 100])
    await spool.append(Kind.BACKLOG, [b"b" * 100])
    await (await spool.append(Kind.DEFERRED, [b"c" * 100])).wait()
    return spool


async def release(spools):
    for spool in spools:
        await spool.release()


async def purged(url):
    """Purge with a new client, and return the depth of each owner."""
    async with connect(url) as spill:
        return [depth async for depth in purge(spill, 30)]


async def test_purge_deletes_all_keys_of_a_stopped_service_and_no_others(valkey):
    async with connect(valkey.url) as spill:
        await release(await fill(spill, *OWNERS[:3]))
    await valkey.command("SET", "forebay:{outfeed/other}:owners", "x")
    assert await purged(valkey.url) == [Depth(3, 300)] * 3
    assert await valkey.command("KEYS", "*") == [b"forebay:{outfeed/other}:owners"]


async def test_purge_of_an_empty_redis_does_nothing(valkey):
    assert await purged(valkey.url) == []
    assert await valkey.command("DBSIZE") == 0


async def test_purge_waits_for_the_leases_of_a_killed_service_to_expire(valkey):
    async with connect(valkey.url) as spill:
        await fill(spill, *OWNERS[:3])
    await expire_leases(valkey, 0.5)
    assert len(await purged(valkey.url)) == 3
    assert await valkey.command("DBSIZE") == 0


@pytest.mark.quick
async def test_purge_of_a_running_service_fails_and_deletes_nothing(valkey):
    async with connect(valkey.url) as running:
        first, second = await fill(running, "a", "b")
        await first.release()
        async with connect(valkey.url) as purging:
            # The free owner is taken over in advance, so that the limit can only expire at the held one.
            free = purging.spool("a")
            free.load = AsyncMock(return_value=await free.load())
            with pytest.raises(SpillHeldError, match=r"b: its lease is held after 0\.3 s"):
                await anext(purge(purging, 0.3))
            assert not free.held
        assert (await contents(second))[Kind.DEFERRED] == [b"c" * 100]
        # The purge released the other lease, so there is no wait.
        await first.load()
        assert (await contents(first))[Kind.BACKLOG] == [b"a" * 100, b"b" * 100]


async def test_next_purge_completes_an_interrupted_purge(valkey):
    async with connect(valkey.url) as spill:
        await release(await fill(spill, *OWNERS[:3]))
    async with connect(valkey.url) as spill:
        async for _ in purge(spill, 30):
            break
    await expire_leases(valkey, 0.5)
    assert len(await purged(valkey.url)) == 2
    assert await valkey.command("DBSIZE") == 0


async def test_purge_that_loses_a_lease_can_be_repeated(valkey):
    async with connect(valkey.url) as spill:
        await release(await fill(spill, *OWNERS[:3]))
    async with connect(valkey.url) as spill:
        purging = purge(spill, 30)
        await anext(purging)
        await expire_leases(valkey, -1)
        with pytest.raises(SpillUnavailableError, match="a lease was lost"):
            await anext(purging)
    assert len(await purged(valkey.url)) == 2
    assert await valkey.command("DBSIZE") == 0


async def test_purge_deletes_owners_on_all_cluster_nodes():
    async with run_cluster() as cluster:
        async with connect(cluster.url) as spill:
            await release(await fill(spill, *OWNERS))
        assert len(await purged(cluster.url)) == len(OWNERS)
        assert [await node.command("DBSIZE") for node in cluster.masters] == [0, 0, 0]
