"""Deferrals and dead letters while Redis takes no new entries. The peer's queue holds 8 articles."""

import pytest

from forebay.outfeed.peering import backlog, dead_letters
from forebay.outfeed.peering.flow import FlowSettings
from forebay.outfeed.peering.peer_status import WaitingPlace, oldest_arrivals
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Kind, SpillFullError
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE

ALL = dead_letters.DeadLetterFilter()


@pytest.fixture(params=["full", "unavailable"])
async def refusing(peer, request):
    """A connected peer whose Redis is full or unavailable."""
    peer.up()
    await peer.run_until_idle()
    peer.redis.room = 0
    peer.redis.unavailable = request.param == "unavailable"
    return peer


async def defer_new(peer, count):
    """Offer articles four at a time, and defer each. Return their seqs."""
    deferred = []
    while len(deferred) < count:
        offered = await peer.offer(4)
        assert peer.take() == offered
        peer.settle(Outcome.DEFERRED)
        await peer.run_until_idle()
        deferred += offered
    await wait(peer, 0)
    return deferred


async def wait(peer, seconds):
    peer.clock.advance(seconds)
    peer.feed.poll()
    await peer.run_until_idle()


async def test_new_articles_are_sent_however_many_were_deferred(refusing):
    await defer_new(refusing, 40)
    assert (len(refusing.feed.parked), refusing.feed.counters.deferred) == (40, 40)
    assert WaitingPlace.DEFERRED in oldest_arrivals(refusing.feed)
    await refusing.offer(1)
    assert await refusing.send_all() == [40]


async def test_parked_articles_are_offered_again_after_the_delay(refusing):
    deferred = await defer_new(refusing, 12)
    await wait(refusing, MIN_DEFERRED_AGE - 1)
    assert refusing.take() == []
    await wait(refusing, 1)
    assert sorted(await refusing.send_all()) == deferred
    assert (refusing.feed.counters.owed, refusing.feed.checkpoint) == (0, 11)


async def test_parked_articles_keep_their_tries(refusing):
    await defer_new(refusing, 4)
    await wait(refusing, MIN_DEFERRED_AGE)
    refusing.take()
    assert {token.tries for token in refusing.in_flight.values()} == {1}


async def test_parked_articles_survive_a_crash(refusing):
    deferred = await defer_new(refusing, 12)
    await refusing.flush()
    await refusing.crash()
    await refusing.start()
    assert await refusing.send_all() == deferred


async def test_parked_articles_move_to_redis_when_it_has_room(refusing):
    deferred = await defer_new(refusing, 12)
    assert refusing.feed.checkpoint == -1
    refusing.on_redis_available()
    await refusing.run_until_idle()
    assert sorted(refusing.spilled(Kind.DEFERRED)) == deferred
    assert (refusing.feed.checkpoint, refusing.feed.counters.deferred) == (11, 12)


async def test_parked_articles_stay_due_while_other_backlogs_keep_taking_the_room(refusing):
    deferred = await defer_new(refusing, 4)
    for _ in range(4):
        assert refusing.take() == []
        refusing.on_redis_available()
        refusing.redis.room = 0
        await refusing.run_until_idle()
        await wait(refusing, 0)
        await wait(refusing, MIN_DEFERRED_AGE / 4)
    assert sorted(await refusing.send_all()) == deferred


async def test_parked_articles_are_dropped_to_make_room_on_the_disk(refusing):
    await defer_new(refusing, 12)
    refusing.feed.trimmer.cutoff = 9
    await wait(refusing, 1)
    await wait(refusing, MIN_DEFERRED_AGE)
    assert (refusing.feed.trimmer.cutoff, refusing.feed.counters.dropped) == (0, {"disk-full": 9})
    assert sorted(await refusing.send_all()) == [9, 10, 11]


async def test_parked_articles_are_dropped_at_the_size_limit(refusing):
    await defer_new(refusing, 12)
    refusing.feed.flow = FlowSettings(max_article_bytes=1)
    await wait(refusing, 1)
    await wait(refusing, 1)
    assert (refusing.feed.counters.dropped, len(refusing.feed.parked)) == ({"limit-article-bytes": 12}, 0)


async def test_deferred_backlog_entry_does_not_block_the_backlog_on_a_full_redis(peer):
    peer.redis.room = 20
    for _ in range(6):
        await peer.offer(4)
        await peer.run_until_idle()
    assert isinstance(peer.backlog.error, SpillFullError)
    peer.up()
    await peer.run_until_idle()
    assert peer.take() == [20, 21, 22, 23]
    peer.settle(Outcome.ACCEPTED)
    assert peer.take(1) == [0]
    peer.settle(Outcome.DEFERRED)
    assert await peer.send_all() == list(range(1, 20))
    await wait(peer, MIN_DEFERRED_AGE)
    assert await peer.send_all() == [0]


async def test_lost_entries_that_do_not_fit_in_redis_are_sent_from_the_feed_log(peer):
    await peer.offer(6)
    await peer.run_until_idle()
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    peer.redis.room = 2
    await peer.run_until_idle()
    assert peer.supervisor.audited
    peer.up()
    await wait(peer, 1)
    assert sorted(await peer.send_all()) == list(range(6))
    assert peer.feed.counters.owed == 0


async def test_limits_apply_while_redis_refuses_even_a_lease(peer, monkeypatch):
    async def refuse():
        raise SpillFullError("MISCONF Errors writing to the AOF file")

    await peer.offer(6)
    await peer.run_until_idle()
    monkeypatch.setattr(peer.spool, "load", refuse)
    peer.spool.lose_lease()
    peer.feed.trimmer.cutoff = 4
    for _ in range(3):
        await wait(peer, 1)
    assert (peer.feed.trimmer.cutoff, peer.feed.counters.dropped) == (0, {"disk-full": 4})


@pytest.fixture
async def failing(peer, monkeypatch):
    """A connected peer that dead-letters each deferred article, on a full Redis that takes 4 dead letters."""
    monkeypatch.setattr(backlog, "FORCED_DEAD_LETTERS", 4)
    peer.feed.settler.poison.limits = DeadLetterPolicy(deferrals=1)
    peer.up()
    await peer.run_until_idle()
    peer.redis.room = 0
    return peer


async def test_dead_letters_are_stored_and_replayed_on_a_full_redis(failing):
    await defer_new(failing, 8)
    assert isinstance(failing.backlog.error, SpillFullError)
    assert failing.spilled(Kind.DEAD) == [0, 1, 2, 3]
    assert await dead_letters.replay(failing, ALL) == 4
    assert await failing.send_all() == [0, 1, 2, 3]
    assert failing.spilled(Kind.DEAD) == [4, 5, 6, 7]


async def test_dead_letters_that_find_no_room_are_tried_again_later(failing):
    await defer_new(failing, 20)
    counters = failing.feed.counters
    assert (counters.dead_lettered, counters.deferred) == (12, 8)
    await wait(failing, MIN_DEFERRED_AGE)
    assert sorted(await failing.send_all()) == list(range(12, 20))


async def test_parked_article_keeps_its_errors_apart_from_its_deferrals(refusing):
    seqs = await refusing.offer(1)
    [token] = refusing.feed.take(1)

    refusing.feed.parked.add([token.deferred().failed().deferred()], lambda _: 0)

    assert [(each.seq, each.tries, each.failures) for each in refusing.feed.parked.take(9)] == [(seqs[0], 3, 1)]
