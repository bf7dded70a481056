"""Poison articles are dead-lettered in every send mode, and all other articles are delivered."""

import pytest

from forebay.outfeed.peering.poison import MAX_CONSECUTIVE_FAILURES
from integration.outfeed_service.waiting import has_spilled, ids, wait_for_dead_letters
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow

COUNT = 200


class FailureInjector:
    """Makes the peer reply 501 when certain articles are offered or sent."""

    def __init__(self, peer, poison, command):
        self.peer = peer
        self.poison = poison
        self.original_check, self.original_take = peer.check, peer.take
        self.failures = []
        setattr(peer, command, getattr(self, command))

    def check(self, message_id):
        return self.fail(message_id) or self.original_check(message_id)

    def take(self, message_id, wire):
        return self.fail(message_id) or self.original_take(message_id, wire)

    def fail(self, message_id):
        if message_id not in self.poison:
            return b""
        self.failures.append(message_id)
        return b"501"


SEND_MODES = [
    pytest.param("check", {"noCheck": {"enabled": False}}, id="check"),
    pytest.param("take", {"noCheck": {"enabled": False}}, id="takethis after check"),
    pytest.param("take", {"noCheck": {"on": 1, "off": 0.5}}, id="takethis alone"),
    pytest.param("check", {"streaming": False}, id="ihave"),
]


@pytest.mark.parametrize("from_backlog", [False, True], ids=["live", "from the backlog"])
@pytest.mark.parametrize(("command", "options"), SEND_MODES)
async def test_many_poison_articles_are_dead_lettered_without_closing_the_connection(
    outfeed, peer, command, options, from_backlog
):
    articles = list(synthetic(COUNT, 500))
    # They are deferred together, so they are offered again consecutively.
    poison = set(ids(articles)[3::4])
    assert len(poison) > 2 * MAX_CONSECUTIVE_FAILURES
    injector = FailureInjector(peer, poison, command)
    outfeed.peer("picky", peer.port, **options)
    if from_backlog:
        await peer.stop()
    await outfeed.start()
    await outfeed.offer(articles)
    if from_backlog:
        await eventually(lambda: has_spilled(outfeed, "picky", COUNT))
        await peer.start()
    counters = await outfeed.drained("picky")
    assert (counters.accepted, counters.dead_lettered, counters.offered) == (COUNT - len(poison), len(poison), COUNT)
    assert set(peer.articles) == set(ids(articles)) - poison
    assert not peer.repeats
    assert sorted(injector.failures) == sorted([*poison] * 3)
    assert peer.opened == 1, "no connection was given up for them"
    letters = await wait_for_dead_letters(outfeed, "picky", len(poison))
    assert {letter.message_id.encode() for letter in letters} == poison
    assert {(letter.reason[:3], letter.tries) for letter in letters} == {("501", 3)}


async def test_poison_article_at_the_head_of_the_backlog_does_not_block_it(outfeed, fake_peer, recording_peer):
    """innfeed fails here, because it puts the article back at the head each time."""
    stopped = await recording_peer()
    await stopped.stop()
    outfeed.peer("picky", stopped.port)
    await outfeed.start()
    articles = list(synthetic(100, 500))
    await outfeed.offer(articles)
    await eventually(lambda: has_spilled(outfeed, "picky", 100))
    peer = await fake_peer("501", "--match", articles[0].message_id.decode(), port=stopped.port)
    counters = await outfeed.drained("picky")
    assert (counters.accepted, counters.dead_lettered) == (99, 1)
    await eventually(lambda: peer.replies("CHECK").count((articles[0].message_id, "501")) >= 3)
    assert [reply for message_id, reply in peer.replies("CHECK") if message_id == articles[0].message_id] == ["501"] * 3
    assert len([event for event in peer.events if event.name == "open"]) == 1
