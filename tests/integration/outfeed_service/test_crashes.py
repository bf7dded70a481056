"""Confirmed articles are delivered even if the service is killed at random times."""

import asyncio
from contextlib import suppress
from random import Random

import pytest

from support.common.environment import SCALE, SEED
from support.outfeed.corpus import synthetic
from support.outfeed.nntp import NntpSender

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300 * SCALE)]

KILL_DELAYS = (0.05, 0.4)
"""Maximum seconds before a kill: during the offer, or while its articles are being sent."""


@pytest.fixture
def rng():
    return Random(SEED)


@pytest.fixture
async def scenario(make_outfeed, redis, recording_peer):
    """A running outfeed and two peers."""
    outfeed = make_outfeed(redis)
    peers = {"steady": await recording_peer(), "moody": await recording_peer()}
    for name, peer in peers.items():
        outfeed.peer(name, peer.port, queue={"size": 100}, backlog={"rotateBytes": "4KB", "rotateAge": "1s"})
    return CrashScenario(outfeed, peers)


class CrashScenario:
    """Offers articles to a service that is killed repeatedly, and tracks which are confirmed."""

    def __init__(self, outfeed, peers):
        self.outfeed = outfeed
        self.peers = peers
        self.known = set()
        """Message-ids with the verdict ACCEPTED or DUPLICATE: either way they have to arrive."""

    async def randomize_peer(self, rng):
        """Make the unreliable peer accept articles, go down or defer everything."""
        peer = self.peers["moody"]
        peer.check_reply = rng.choice([b"", b"", b"431"])
        if rng.random() < 0.3:
            await peer.stop()
        elif not peer.is_up:
            await peer.start()

    async def offer(self, articles, batch):
        """Offer the unconfirmed articles, as any sender would, until done or the service dies."""
        offered = await self.outfeed.offer(
            (each for each in articles if each.message_id not in self.known), batch=batch
        )
        self.known.update(offered.confirmed, offered.duplicates)
        return offered

    async def send(self, articles):
        """Send the unconfirmed articles over NNTP."""
        with suppress(OSError):
            async with NntpSender(self.outfeed.nntp_port) as sender:
                for article in articles:
                    if article.message_id not in self.known and not await self.confirms(sender, article):
                        return

    async def confirms(self, sender, article):
        (reply,) = await sender.take_this([article])
        assert reply[:3] in (b"", b"239", b"439"), reply
        if reply:
            self.known.add(article.message_id)
        return bool(reply)

    async def assert_all_delivered(self, articles):
        """Restart everything, and assert that every peer gets every article."""
        self.peers["moody"].check_reply = b""
        if not self.peers["moody"].is_up:
            await self.peers["moody"].start()
        await self.outfeed.start()
        assert not (await self.offer(articles, batch=100)).failure
        expected = {article.message_id: article.wire for article in articles}
        for name, peer in self.peers.items():
            counters = await self.outfeed.drained(name, within=60)
            assert (counters.dropped, counters.dead_lettered) == (0, 0)
            missing = expected.keys() - peer.articles.keys()
            assert not missing, f"{name} lacks {len(missing)} articles"
            assert peer.articles == expected
        await self.outfeed.emptied()


async def test_confirmed_articles_are_delivered_despite_random_service_kills(scenario, rng, scale):
    articles = list(synthetic(3000 * scale, 500))
    kills = 20 * scale
    for kill in range(kills):
        await scenario.randomize_peer(rng)
        await scenario.outfeed.start()
        some = articles[: (kill + 1) * len(articles) // kills]
        over_nntp = rng.random() < 0.3
        offer = scenario.send(some) if over_nntp else scenario.offer(some, batch=rng.choice([1, 10, 50]))
        offering = asyncio.create_task(offer)
        await asyncio.sleep(rng.uniform(0, rng.choice(KILL_DELAYS)))
        await scenario.outfeed.kill()
        await offering
    await scenario.assert_all_delivered(articles)


async def test_confirmed_articles_are_delivered_despite_redis_and_service_kills(scenario, redis, rng, scale):
    articles = list(synthetic(1500 * scale, 500))
    kills = 10 * scale
    for kill in range(kills):
        await scenario.randomize_peer(rng)
        await scenario.outfeed.start()
        some = articles[: (kill + 1) * len(articles) // kills]
        offering = asyncio.create_task(scenario.offer(some, batch=10))
        await asyncio.sleep(rng.uniform(0, rng.choice(KILL_DELAYS)))
        await redis.kill()
        if rng.random() < 0.5:
            redis.cut_log(rng.randrange(2000))
        dirty = rng.random() < 0.5
        if dirty:
            await scenario.outfeed.kill()
        await redis.start()
        await offering
        if not dirty:
            await scenario.outfeed.stop()
    await scenario.assert_all_delivered(articles)
