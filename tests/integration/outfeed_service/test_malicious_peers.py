"""Broken or malicious peers do not affect other peers, and get all their articles once they are fixed."""

import re

import psutil
import pytest

from integration.outfeed_service.waiting import ids
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic
from support.peers import bad_peers
from support.peers.bad_peers import BadServer

pytestmark = pytest.mark.slow

MIB = 1 << 20
MAX_MEMORY_GROWTH = 64 * MIB
"""Bytes by which the service's memory may grow with a bad peer."""
WAVES, WAVE = 3, 200
"""The number and size of the batches. Each is offered during a new connection to the bad peer."""
TIMEOUT = r"no answer to {} within 1 s"
TOO_LONG = "a reply line that is too long"
KINDS = [
    (bad_peers.NeverReads, TIMEOUT.format("CHECK <.*>")),
    (bad_peers.ByteByByte, TIMEOUT.format("CHECK <.*>")),
    (bad_peers.WrongIds, "expected the reply for <.*>, got: 238 <wrong-0@id.example>"),
    # Alone, an article has its CHECK answered in order; but then its TAKETHIS gets a 238 too.
    (bad_peers.OutOfOrder, "expected the reply for <.*>, got: 238 <.*>|only with errors: 238"),
    (bad_peers.LongLines, TOO_LONG),
    (bad_peers.EndlessLine, TOO_LONG),
    (bad_peers.UnsolicitedReply, "unsolicited reply: 239 <nobody@asked.example>"),
    (bad_peers.DisconnectsMidArticle, "closed the connection|the connection was lost"),
    (bad_peers.Hangs, TIMEOUT.format("MODE STREAM")),
    (bad_peers.Floods, "unsolicited reply|expected the reply for"),
    (bad_peers.EndlessGreeting, TOO_LONG),
    (bad_peers.EndlessCapabilities, "the capability list is too long"),
    (bad_peers.SendsGarbage, "not an NNTP reply"),
]


@pytest.fixture
async def bad_server(request):
    server = BadServer(request.param)
    await server.start()
    yield server
    await server.stop()


@pytest.mark.parametrize(
    ("bad_server", "fault"), KINDS, indirect=["bad_server"], ids=[kind.__name__ for kind, _ in KINDS]
)
async def test_misbehaving_peer_does_not_affect_others_and_loses_no_article(outfeed, recording_peer, bad_server, fault):
    good = {name: await recording_peer() for name in ("good", "better")}
    for name, peer in good.items():
        outfeed.peer(name, peer.port)
    compress = bad_server.kind is bad_peers.EndlessCapabilities
    outfeed.peer("bad", bad_server.port, timeouts={"response": "1s"}, compress=compress)
    await outfeed.start()
    # What is offered before a peer is connected goes to its backlog, and is overtaken.
    for name in good:
        await outfeed.connected(name)
    before = psutil.Process(outfeed.pid).memory_info().rss
    articles = list(synthetic(WAVES * WAVE, 2_000))
    for first in range(0, len(articles), WAVE):
        wave = articles[first : first + WAVE]
        opened = bad_server.opened
        assert (await outfeed.offer(wave)).confirmed == ids(wave)
        for name, peer in good.items():
            await outfeed.drained(name)
            assert set(ids(wave)) <= peer.articles.keys()
        # The service keeps reconnecting to the bad peer.
        await eventually(lambda opened=opened: bad_server.opened > opened)
    await eventually(lambda: reports_error(outfeed, fault))
    assert psutil.Process(outfeed.pid).memory_info().rss < before + MAX_MEMORY_GROWTH
    for peer in good.values():
        assert peer.offered == ids(articles), "each was offered once, in order"
        assert peer.opened == 1, "no connection was lost"
    fixed = await recording_peer()
    outfeed.peer("bad", fixed.port)
    await outfeed.apply()
    counters = await outfeed.drained("bad")
    assert sorted(fixed.articles) == sorted(ids(articles))
    assert (counters.offered, counters.accepted) == (len(articles), len(articles))
    assert not any(peer.repeats for peer in good.values())
    await outfeed.emptied()


@pytest.mark.parametrize("bad_server", [bad_peers.NeverReads, bad_peers.Hangs, bad_peers.ByteByByte], indirect=True)
async def test_stalled_peer_does_not_delay_other_peers(outfeed, peer, bad_server):
    """With a response timeout of one hour, any waiting for the stalled peer would time out the test."""
    outfeed.peer("good", peer.port)
    outfeed.peer("bad", bad_server.port, timeouts={"response": "1h"}, queue={"size": 100})
    await outfeed.start()
    await eventually(lambda: bad_server.opened)
    articles = list(synthetic(3_000, 2_000))
    assert (await outfeed.offer(articles)).confirmed == ids(articles)
    await outfeed.drained("good")
    assert sorted(peer.articles) == sorted(ids(articles))
    status = await eventually(lambda: with_short_queue(outfeed))
    assert bad_server.opened == 1
    assert status.counters.queued + status.counters.in_flight + status.counters.deferred == len(articles)


async def with_short_queue(outfeed):
    """Return the status once the batch read from the feed log has been spilled to Redis."""
    status = (await outfeed.peers())["bad"]
    assert status.queue_length <= 200
    return status


async def reports_error(outfeed, error_pattern):
    status = (await outfeed.peers())["bad"]
    assert re.search(error_pattern, status.last_error), status.last_error
    return True
