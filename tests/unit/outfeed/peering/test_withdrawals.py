"""A withdrawn article is not sent, and is counted once, wherever it waits."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from forebay.outfeed.peering import dead_letters
from forebay.outfeed.peering.loss_reporter import LossReporter
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Entry, Kind
from support.outfeed.peerfeed_harness import PeerfeedHarness

ONE = {"withdrawn": 1}


@pytest.fixture
async def peer():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    await peer.run_until_idle()
    yield peer
    assert peer.feed.counters.imbalance == 0
    await peer.close()


async def in_flight(peer, count=3):
    peer.up()
    seqs = await peer.offer(count)
    await peer.run_until_idle()
    assert peer.take() == seqs
    return seqs


async def finish(peer):
    """Send what is left, and return it after asserting that nothing remains."""
    await peer.run_until_idle()
    peer.clock.advance(400)
    peer.feed.poll()
    sent = await peer.send_all()
    assert (peer.feed.counters.owed, peer.feed.checkpoint) == (0, peer.log.head - 1)
    return sent


@pytest.mark.parametrize("place", ["memory", "Redis", "feed log"])
async def test_waiting_article_is_counted_at_once_and_not_sent(peer, place):
    peer.redis.unavailable = place == "feed log"
    if place == "memory":
        peer.up()
    seqs = await peer.offer(4)
    for _ in range(5 * (place == "feed log")):
        await peer.run_until_idle()
        seqs += await peer.offer(4)
    await peer.run_until_idle()
    peer.withdraw([seqs.pop(-2)])
    assert (peer.feed.counters.dropped, peer.feed.counters.queued) == (ONE, len(seqs))
    peer.on_redis_available()
    assert sorted(await finish(peer)) == seqs
    losses = LossReporter("peer", peer.feed.counters, lambda: 0)
    losses.poll()
    assert not losses.reasons


@pytest.mark.parametrize("place", ["memory", "Redis", "parked"])
async def test_deferred_article_is_not_sent_again(peer, place):
    seqs = await in_flight(peer)
    peer.redis.room = 0 if place == "parked" else None
    peer.settle(Outcome.DEFERRED)
    if place != "memory":
        await peer.run_until_idle()
        peer.feed.poll()
    peer.withdraw(seqs[:1])
    assert peer.feed.counters.dropped == ONE
    assert await finish(peer) == seqs[1:]


@pytest.mark.parametrize("is_written", [False, True])
async def test_dead_letter_is_deleted_and_not_replayed(peer, is_written):
    seqs = await in_flight(peer)
    peer.feed.suspect(list(peer.in_flight.values()))
    peer.settle(Outcome.FAILED)
    if is_written:
        await peer.run_until_idle()
    queued = await peer.offer()
    peer.withdraw(seqs[:1])
    await peer.run_until_idle()
    counters = peer.feed.counters
    assert (counters.dropped, counters.dead_kept, counters.queued) == (ONE, 2, 1)
    assert peer.spilled(Kind.DEAD) == seqs[1:]
    assert await dead_letters.replay(peer, dead_letters.DeadLetterFilter()) == 2
    assert sorted(await finish(peer)) == seqs[1:] + queued


@pytest.mark.parametrize("ending", ["requeued", "deferred", "accepted"])
async def test_article_in_flight_is_counted_when_it_returns(peer, ending):
    seqs = await in_flight(peer, 1)
    peer.withdraw(seqs)
    assert not peer.feed.counters.dropped
    if ending == "requeued":
        peer.requeue()
        assert peer.take() == []
    else:
        peer.settle(Outcome(ending))
    assert await finish(peer) == []
    assert peer.feed.counters.dropped == ({} if ending == "accepted" else ONE)


@pytest.mark.parametrize("is_cached", [True, False])
async def test_body_is_withheld_from_a_peer_that_has_already_asked_for_it(peer, is_cached):
    seqs = await in_flight(peer, 2)
    callbacks, loaded = [], []
    bodies = SimpleNamespace(load=lambda _, done: [b"a", b"b"] if is_cached else callbacks.append(done))
    peer.feed._context = replace(peer.feed._context, bodies=bodies)
    tokens = list(peer.in_flight.values())
    if is_cached:
        peer.withdraw(seqs[:1])
        loaded = peer.feed.load(tokens, None)
    else:
        peer.feed.load(tokens, loaded.extend)
        peer.withdraw(seqs[:1])
        callbacks[0]([b"a", b"b"])
    assert loaded == [None, b"b"]
    peer.settle(Outcome.MISSING, seqs[:1])
    assert (peer.feed.counters.dropped, peer.feed.counters.in_flight) == (ONE, 1)


async def test_damaged_dead_letter_does_not_stop_the_backlog_after_a_withdrawal(peer):
    seqs = await in_flight(peer)
    peer.feed.suspect(list(peer.in_flight.values()))
    peer.settle(Outcome.FAILED)
    await peer.run_until_idle()
    peer.spool.streams.dead.append(damaged := Entry(b"99999999999999-0", b"short"))
    peer.down()
    queued = await peer.offer(20)
    await peer.run_until_idle()
    peer.withdraw(seqs[:1])
    await peer.run_until_idle()
    peer.supervisor.on_redis_available()
    await peer.run_until_idle()
    assert peer.backlog.error is None
    peer.spool.streams.dead.remove(damaged)
    assert peer.spilled(Kind.DEAD) == seqs[1:]
    counters = peer.feed.counters
    assert (counters.dropped, counters.dead_kept, counters.queued) == (ONE, 2, 20)
    assert sorted(await peer.send_all()) == queued
