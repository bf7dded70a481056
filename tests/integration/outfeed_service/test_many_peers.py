"""Many peers on one service: 50, and 500 with SCALE=10."""

from contextlib import AsyncExitStack

import psutil
import pytest

from integration.outfeed_service.waiting import ids
from support.common.environment import SCALE
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic
from support.peers.recording_peer import RecordingPeer

PEERS = 50 * SCALE
ARTICLES = 40
MIB = 1 << 20
MAX_MEMORY_GROWTH = 40 * MIB + PEERS * MIB // 2
"""Bytes by which the service's memory may grow when the peers are added."""
MAX_OVERHEAD = 64
"""Threads and file descriptors that belong to no peer."""

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300 * SCALE)]


@pytest.fixture
async def peers():
    async with AsyncExitStack() as stack:
        started = {}
        for number in range(PEERS):
            peer = started[f"peer-{number}"] = RecordingPeer()
            await peer.start()
            stack.push_async_callback(peer.stop)
        yield started


async def test_many_peers_are_fed_with_bounded_memory_threads_and_descriptors(make_outfeed, redis, peers):
    articles = list(synthetic(3 * ARTICLES, 2_000))
    outfeed = make_outfeed(redis, watch=False)
    await outfeed.start()
    baseline = psutil.Process(outfeed.pid).memory_info().rss
    for name, peer in peers.items():
        outfeed.peer(name, peer.port)
    await outfeed.apply()
    await deliver_to_all(outfeed, peers, articles[:ARTICLES])
    await deliver_to_all(outfeed, peers, articles[ARTICLES : 2 * ARTICLES])
    process = psutil.Process(outfeed.pid)
    assert process.memory_info().rss < baseline + MAX_MEMORY_GROWTH
    assert process.num_threads() < MAX_OVERHEAD
    assert process.num_fds() < PEERS + MAX_OVERHEAD
    await outfeed.stop()
    await outfeed.start()
    await deliver_to_all(outfeed, peers, articles[2 * ARTICLES :])
    for peer in peers.values():
        assert sorted(peer.articles) == sorted(ids(articles))
        assert not peer.repeats
        assert peer.opened == 2
    await outfeed.emptied()
    await outfeed.stop()


async def deliver_to_all(outfeed, peers, articles):
    """Offer the articles, and wait until all peers have them."""
    offered = await outfeed.offer(articles)
    assert offered.confirmed == ids(articles)
    last = articles[-1].message_id
    await eventually(lambda: all(last in peer.articles for peer in peers.values()), within=60 * SCALE)
    await eventually(lambda: is_drained(outfeed), within=60 * SCALE, every=0.25)


async def is_drained(outfeed):
    statuses = await outfeed.peers()
    assert len(statuses) == PEERS
    counters = [status.counters for status in statuses.values()]
    return not sum(each.queued + each.deferred + each.in_flight for each in counters)
