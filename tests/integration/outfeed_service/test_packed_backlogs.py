"""A peer returns to a backlog that compact-spill has packed."""

import pytest

from integration.outfeed_service.waiting import ids
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic
from support.outfeed.packed_backlog import COUNT, pack_backlog

pytestmark = pytest.mark.slow


async def stream_entries(redis):
    return sum([await redis.command("XLEN", key) for key in await redis.command("KEYS", "*}:[BDRX]*")])


@pytest.mark.parametrize("restart", [False, True])
async def test_deferrals_do_not_unpack_a_backlog_into_a_full_redis(outfeed, peer, redis, restart):
    await pack_backlog(outfeed, peer, redis, deferral={"minAge": "1s"})
    await redis.command("CONFIG", "SET", "maxmemory", 1)
    peer.check_reply = b"431"
    await peer.start()
    await eventually(lambda: len(set(peer.offered)) == COUNT)
    assert await stream_entries(redis) <= COUNT // 1000
    if restart:
        await outfeed.kill()
        await outfeed.start()
    peer.check_reply = b""
    counters = await outfeed.drained("away")
    assert (counters.accepted, counters.deferred, counters.dropped) == (COUNT, 0, 0)
    assert peer.articles.keys() == set(ids(synthetic(COUNT, 100)))
    await outfeed.emptied()


async def test_dead_letters_do_not_unpack_a_backlog_into_a_full_redis(outfeed, peer, redis):
    async def all_are_dead_letters():
        return (await outfeed.counters("away")).dead_lettered == await stream_entries(redis) == COUNT

    await pack_backlog(outfeed, peer, redis, deferral={"minAge": "1s", "maxTries": 1})
    await redis.command("CONFIG", "SET", "maxmemory", 1)
    peer.check_reply = b"431"
    await peer.start()
    await eventually(lambda: len(set(peer.offered)) == COUNT)
    assert await stream_entries(redis) < COUNT / 2
    await redis.command("CONFIG", "SET", "maxmemory", 0)
    await eventually(all_are_dead_letters)
