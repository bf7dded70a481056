"""A peer that is down keeps its whole backlog when a running Redis loses data."""

import pytest

from forebay.outfeed.sending.feed import Outcome
from integration.spill.conftest import connect
from support.common.eventually import eventually
from support.outfeed.peerfeed_harness import PeerfeedHarness
from support.spill.damage import on_keys, snapshot

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("damage", "lost"),
    [(("*", "DEL"), 20), (("*:B:1", "XTRIM", "MAXLEN", 5), 15), (None, 10)],
    ids=["flushed", "trimmed", "rolled back"],
)
async def test_lost_articles_are_requeued_from_the_feed_log(redis, damage, lost):
    peer = PeerfeedHarness()

    async def until(condition):
        await eventually(lambda: peer.feed.poll() or condition())

    def accepted_all():
        peer.settle(Outcome.ACCEPTED, peer.take())
        return peer.feed.counters.accepted == 20

    await redis.command("CONFIG", "SET", "appendfsync", "always")
    async with connect(redis.url, durability="always") as spill:
        await peer.start(spool=spill.spool(peer.uid))
        try:
            await peer.offer(10)
            await until(lambda: peer.feed.checkpoint == 9)
            roll_back = await snapshot(redis)
            await peer.offer(10)
            await until(lambda: peer.feed.checkpoint == 19)
            await (on_keys(redis, *damage) if damage else roll_back())
            await spill.verify()
            await until(lambda: peer.feed.counters.restored == lost)
            peer.up()
            await until(accepted_all)
            assert peer.log.count_owed(peer.number) == 0
        finally:
            await peer.close()
