"""Reconfiguring one peer while articles flow has no effect that the other peers can observe."""

import asyncio

import pytest

from integration.outfeed_service.waiting import ids
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow

COUNT = 3_000
CHANGES = [
    pytest.param({"window": 7}, True, id="window"),
    pytest.param({"connections": {"max": 3}}, False, id="connections"),
    pytest.param({"noCheck": {"enabled": False}}, True, id="noCheck"),
    pytest.param({"streaming": False}, True, id="ihave"),
    pytest.param({"queue": {"size": 30}}, False, id="queue"),
    pytest.param({"backlog": {"first": True}}, False, id="backlog first"),
    pytest.param({"reconnect": {"initial": "200ms"}}, False, id="reconnect"),
    pytest.param({"timeouts": {"response": "70s"}}, True, id="timeouts"),
    pytest.param({"pause": True}, True, id="pause"),
]
"""Options, and whether changing them replaces the open connections."""


@pytest.fixture
async def peers(outfeed, recording_peer):
    """Three peers of a running outfeed; middle is the one to be changed."""
    peers = {name: await recording_peer() for name in ("first", "middle", "last")}
    for name, peer in peers.items():
        # A queue that overflows changes the order.
        outfeed.peer(name, peer.port, **({} if name == "middle" else {"queue": {"size": COUNT}}))
    await outfeed.start()
    for name in peers:
        await outfeed.connected(name)
    return peers


async def is_flowing(peers, minimum):
    return all(len(peer.articles) > minimum for peer in peers.values())


@pytest.mark.parametrize(("options", "reconnects"), CHANGES)
async def test_reconfiguring_a_busy_peer_loses_no_article_and_does_not_affect_others(
    outfeed, peers, options, reconnects
):
    port = peers["middle"].port
    articles = list(synthetic(COUNT, 500))
    offering = asyncio.create_task(outfeed.offer(articles, batch=20))
    await eventually(lambda: is_flowing(peers, 100))
    outfeed.peer("middle", port, **options)
    response = await outfeed.apply()
    assert not any(result.violations for result in response.values())
    if reconnects:
        # What is in flight may be answered first.
        await eventually(lambda: peers["middle"].opened > 1 or not peers["middle"].connections)
    assert (await offering).confirmed == ids(articles)
    outfeed.peer("middle", port)
    await outfeed.apply()
    for name, peer in peers.items():
        counters = await outfeed.drained(name)
        assert (counters.accepted, counters.offered) == (COUNT, COUNT), name
        assert set(peer.articles) == set(ids(articles))
        assert not peer.repeats
    for name in ("first", "last"):
        assert peers[name].opened == 1
        assert peers[name].offered == ids(articles), "in order, each once"
        assert (await outfeed.counters(name)).requeued == 0
    assert (await outfeed.counters("middle")).requeued == 0, "what was on the connection was waited for"
    await outfeed.emptied()


async def test_rapid_reconfiguration_loses_and_duplicates_no_article(outfeed, peers):
    """The changed peer's connection is closed repeatedly with articles in flight."""
    articles = list(synthetic(COUNT, 500))
    offering = asyncio.create_task(outfeed.offer(articles, batch=20))
    for window in range(1, 30):
        outfeed.peer("middle", peers["middle"].port, window=10 + window)
        await outfeed.apply()
    assert (await offering).confirmed == ids(articles)
    for name, peer in peers.items():
        counters = await outfeed.drained(name)
        assert (counters.accepted, counters.offered) == (COUNT, COUNT), name
        assert set(peer.articles) == set(ids(articles))
        assert not peer.repeats
    assert [peers[name].opened for name in ("first", "last")] == [1, 1]
    await outfeed.emptied()


async def test_adding_and_removing_peers_does_not_affect_the_other_peers(outfeed, peers, recording_peer):
    articles = list(synthetic(COUNT, 500))
    # The rest is held back, so that the late peer gets some however long the change takes.
    flow, rest = articles[:-20], articles[-20:]
    offering = asyncio.create_task(outfeed.offer(flow, batch=20))
    await eventually(lambda: is_flowing(peers, 100))
    late = await recording_peer()
    # What comes before it is connected goes to its backlog.
    outfeed.peer("late", late.port, backlog={"first": True})
    del outfeed.peer_options["middle"]
    await outfeed.apply()
    await outfeed.purge_detached()
    assert (await offering).confirmed == ids(flow)
    assert (await outfeed.offer(rest)).confirmed == ids(rest)
    for name in ("first", "last"):
        assert (await outfeed.drained(name)).accepted == COUNT
        assert (peers[name].opened, peers[name].offered) == (1, ids(articles))
    counters = await outfeed.drained("late")
    assert counters.accepted == len(late.articles)
    assert late.offered == ids(articles)[-len(late.articles) :]
    await outfeed.emptied()
