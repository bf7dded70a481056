"""An article that makes the peer disconnect is dead-lettered, and all others are delivered."""

import pytest

from integration.outfeed_service.waiting import has_spilled, ids, wait_for_dead_letters
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow

COUNT = 200
OPTIONS = {"reconnect": {"initial": "100ms", "maximum": "200ms"}}


class ConnectionBreaker:
    """Makes the peer disconnect when certain articles are offered or sent."""

    def __init__(self, peer, bad, command):
        self.peer = peer
        self.bad = bad
        self.original_check, self.original_take = peer.check, peer.take
        self.breaks = 0
        setattr(peer, command, getattr(self, command))

    def check(self, message_id):
        self.break_if_bad(message_id)
        return self.original_check(message_id)

    def take(self, message_id, wire):
        if message_id not in self.bad:
            return self.original_take(message_id, wire)
        self.break_if_bad(message_id)
        return b"239"

    def break_if_bad(self, message_id):
        if message_id in self.bad:
            self.breaks += 1
            self.peer.cut()


SEND_MODES = [
    pytest.param("check", {"noCheck": {"enabled": False}}, id="check"),
    pytest.param("take", {"noCheck": {"enabled": False}}, id="takethis after check"),
    pytest.param("take", {"noCheck": {"on": 1, "off": 0.5}}, id="takethis alone"),
    pytest.param("check", {"streaming": False}, id="ihave"),
    pytest.param("check", {"connections": {"max": 2}, "noCheck": {"enabled": False}}, id="two connections"),
]


@pytest.mark.parametrize(("command", "options"), SEND_MODES)
async def test_article_that_breaks_the_connection_is_dead_lettered_and_others_arrive(outfeed, peer, command, options):
    articles = list(synthetic(COUNT, 500))
    bad = {articles[3].message_id, articles[120].message_id}
    ConnectionBreaker(peer, bad, command)
    outfeed.peer("picky", peer.port, **OPTIONS, **options)
    await outfeed.start()
    await outfeed.offer(articles)
    await assert_only_bad_are_dead_lettered(outfeed, peer, articles, bad)


async def test_connection_breaking_article_does_not_block_the_backlog(outfeed, peer):
    articles = list(synthetic(COUNT, 500))
    bad = {articles[0].message_id}
    ConnectionBreaker(peer, bad, "check")
    await peer.stop()
    outfeed.peer("picky", peer.port, noCheck={"enabled": False}, **OPTIONS)
    await outfeed.start()
    await outfeed.offer(articles)
    await eventually(lambda: has_spilled(outfeed, "picky", COUNT))
    await peer.start()
    await assert_only_bad_are_dead_lettered(outfeed, peer, articles, bad)


async def assert_only_bad_are_dead_lettered(outfeed, peer, articles, bad):
    await eventually(lambda: len(peer.articles) == COUNT - len(bad))
    more = synthetic(10_000, 500, start=COUNT)
    # Other articles must succeed in between, to show that the peer itself works.
    await eventually(lambda: are_dead_lettered(outfeed, bad, next(more)), within=60)
    counters = await outfeed.drained("picky")
    assert counters.offered == len(peer.articles) + len(bad)
    assert set(ids(articles)) - peer.articles.keys() == bad
    letters = await wait_for_dead_letters(outfeed, "picky", len(bad))
    assert {(letter.message_id.encode(), letter.tries) for letter in letters} == {(each, 3) for each in bad}
    assert {letter.reason for letter in letters} == {"the connection broke at this article"}


async def are_dead_lettered(outfeed, bad, article):
    """Offer one more article, and return whether all bad ones are dead-lettered."""
    await outfeed.offer([article])
    return (await outfeed.counters("picky")).dead_lettered == len(bad)


async def test_no_article_is_lost_when_a_peer_breaks_every_connection(outfeed, peer):
    articles = list(synthetic(COUNT, 500))
    breaker = ConnectionBreaker(peer, set(ids(articles)), "check")
    outfeed.peer("broken", peer.port, **OPTIONS)
    await outfeed.start()
    await outfeed.offer(articles)
    await eventually(lambda: breaker.breaks > 30)
    breaker.bad.clear()
    counters = await outfeed.drained("broken")
    assert (counters.accepted, counters.dead_lettered) == (COUNT, 0)
