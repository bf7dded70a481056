"""A peerfeed: where articles wait, who owns them, and what each outcome does."""

from dataclasses import replace

import pytest

from forebay.outfeed.peering.poison import MAX_CONSECUTIVE_FAILURES, DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Kind, SpoolSettings
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE, PeerfeedHarness


def seqs(tokens):
    return [token.seq for token in tokens]


async def defer_until_due(peer):
    """Defer all queued articles, and advance the clock until they are due."""
    peer.take()
    peer.settle(Outcome.DEFERRED, reply="431")
    await peer.run_until_idle()
    peer.clock.advance(MIN_DEFERRED_AGE)
    peer.feed.poll()
    await peer.run_until_idle()


# Where articles wait


async def test_articles_for_a_disconnected_peer_go_straight_to_the_backlog(peer):
    await peer.offer(20)
    assert not peer.feed.queue.fresh
    await peer.run_until_idle()
    assert peer.spilled() == peer.spilled(Kind.BACKLOG) == list(range(20))
    assert peer.pool.wants


async def test_articles_for_a_connected_peer_stay_in_memory_and_wake_the_pool_once(peer):
    peer.up()
    await peer.run_until_idle()
    wakes = peer.pool.wakes
    await peer.offer(5)
    await peer.run_until_idle()
    assert seqs(peer.feed.queue.fresh) == [0, 1, 2, 3, 4]
    assert not peer.spilled()
    assert peer.pool.wakes == wakes + 1


async def test_the_oldest_half_of_a_full_queue_goes_to_the_backlog(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(9)
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2, 3]
    assert peer.take() == [4, 5, 6, 7, 8]


async def test_disconnect_spills_all_articles_to_the_backlog_in_order(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(6)
    peer.take(2)
    peer.down()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2, 3, 4, 5]
    assert peer.feed.counters.requeued == 2


async def test_requeued_live_and_backlog_articles_return_to_their_own_queues(peer):
    await peer.offer(6)
    await peer.run_until_idle()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    assert peer.take() == [6, 7]
    assert peer.take(2) == [0, 1]
    peer.requeue()
    assert peer.take() == [6, 7]
    assert peer.take(3) == [0, 1, 2]


async def test_articles_wait_in_the_feed_log_when_memory_is_full_and_redis_is_down(peer):
    peer.redis.unavailable = True
    peer.backlog.wake()
    peer.up()
    await peer.run_until_idle()
    for _ in range(5):
        await peer.offer(10)
        await peer.run_until_idle()
    assert not peer.feed.live
    assert len(peer.feed.queue) <= 26
    assert await peer.send_all() == list(range(50))
    assert peer.feed.live


async def test_memory_queue_stays_bounded_while_redis_and_the_peer_are_down(peer):
    peer.redis.unavailable = True
    peer.backlog.wake()
    await peer.run_until_idle()
    await peer.offer(8)
    for _ in range(5):
        await peer.offer(10)
        peer.feed.poll()
        await peer.run_until_idle()
    assert len(peer.feed.queue) == 8
    assert (peer.feed.counters.queued, peer.feed.checkpoint) == (58, -1)


async def test_queue_overflow_is_sent_first_while_redis_is_down(peer):
    peer.up()
    await peer.run_until_idle()
    peer.redis.unavailable = True
    peer.backlog.wake()
    await peer.run_until_idle()
    await peer.offer(12)
    assert peer.take() == [0, 1, 2, 3]
    assert peer.take() == [4, 5, 6, 7, 8, 9, 10, 11]


async def test_sending_pauses_until_redis_has_stored_a_queue_of_deferrals(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(9)
    await peer.run_until_idle()
    peer.take()
    await peer.run_until_idle()
    peer.take(3)
    peer.settle(Outcome.DEFERRED)
    assert peer.backlog.congested
    assert peer.take() == []
    await peer.run_until_idle()
    assert peer.take() == [3]


# Ownership


async def test_the_checkpoint_passes_an_article_only_after_its_final_reply(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(3)
    peer.take()
    peer.settle(Outcome.ACCEPTED, [1])
    assert peer.feed.checkpoint == -1
    peer.settle(Outcome.REFUSED, [0])
    assert peer.feed.checkpoint == 1
    peer.settle(Outcome.REJECTED, [2])
    assert peer.feed.checkpoint == 2


@pytest.mark.parametrize("outcome", [None, Outcome.DEFERRED, Outcome.FAILED], ids=["spilled", "deferred", "buried"])
async def test_the_checkpoint_passes_an_article_only_once_redis_has_it_on_disk(outcome):
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    peer.redis.lazy = True
    if outcome:
        peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    if outcome:
        peer.take()
        peer.settle(outcome)
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1]
    assert peer.feed.checkpoint == -1
    peer.redis.sync()
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.feed.checkpoint == 1
    await peer.close()


async def test_the_checkpoint_passes_articles_of_other_peers(peer):
    await peer.offer(3, ours=False)
    assert peer.feed.checkpoint == 2


async def test_checkpoint_does_not_pass_articles_until_they_can_be_spilled(peer):
    peer.redis.unavailable = True
    peer.backlog.wake()
    await peer.run_until_idle()
    await peer.offer(8)
    await peer.offer(3, ours=False)
    await peer.offer(2)
    await peer.run_until_idle()
    assert peer.feed.checkpoint == -1
    peer.on_redis_available()
    await peer.run_until_idle()
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.feed.checkpoint == 12


async def test_logged_articles_are_not_read_before_they_are_fanned_out(peer):
    await peer.write(3)
    peer.feed.poll()
    await peer.run_until_idle()
    assert not peer.spilled()
    assert peer.feed.checkpoint == -1
    peer.fan_out()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2]


@pytest.mark.parametrize(
    ("outcome", "column"),
    [
        (Outcome.ACCEPTED, "accepted"),
        (Outcome.REFUSED, "refused"),
        (Outcome.REJECTED, "rejected"),
        (Outcome.MISSING, "missing"),
    ],
)
async def test_final_outcome_releases_the_body_and_is_counted(peer, outcome, column):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    peer.take()
    peer.settle(outcome, reply="439 no")
    assert not list(peer.log.owed(peer.number))
    assert len(await peer.flush()) == 2
    counters = peer.feed.counters
    assert (counters.dropped["missing"] if column == "missing" else getattr(counters, column)) == 2
    assert (counters.owed, counters.imbalance) == (0, 0)
    assert peer.outcomes.lines == [(outcome.value, "439 no", [0, 1])]


async def test_accepted_article_is_pending_again_after_a_crash_before_the_flush(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(1)
    peer.take()
    peer.settle(Outcome.ACCEPTED)
    await peer.crash()
    await peer.start()
    assert peer.feed.needs(0)


# Other effects of outcomes


async def test_reply_431_to_takethis_counts_as_rejected_not_deferred(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(1)
    peer.take()
    peer.settle(Outcome.REJECTED, reply="431 not now")
    await peer.run_until_idle()
    assert (peer.feed.counters.rejected, peer.feed.counters.deferred) == (1, 0)
    assert not peer.spilled()


async def test_deferred_articles_are_resent_in_order_after_the_minimum_age(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(5)
    peer.take()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    assert peer.spilled(Kind.DEFERRED) == [0, 1, 2, 3, 4]
    peer.clock.advance(MIN_DEFERRED_AGE - 1)
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.take() == []
    peer.clock.advance(1)
    peer.feed.poll()
    assert await peer.send_all() == [0, 1, 2, 3, 4]
    assert peer.feed.counters.accepted == 5


async def test_repeatedly_failing_article_is_dead_lettered_and_others_are_accepted(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(3)
    peer.take()
    peer.settle(Outcome.FAILED, [1], "501 what?")
    peer.settle(Outcome.ACCEPTED)
    await peer.run_until_idle()
    peer.clock.advance(MIN_DEFERRED_AGE)
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.take() == [1]
    peer.settle(Outcome.FAILED, reply="501 what?")
    await peer.run_until_idle()
    assert peer.spilled() == peer.spilled(Kind.DEAD) == [1]
    assert (peer.feed.counters.accepted, peer.feed.counters.dead_lettered, peer.feed.counters.owed) == (2, 1, 0)
    (letter,) = await peer.spool.dead_letters(9)
    assert (letter.reason, letter.tries) == ("501 what?", 2)
    assert peer.feed.needs(1)
    assert ("dead-lettered", "501 what?", [1]) in peer.outcomes.lines


async def test_peer_failing_every_article_is_disconnected_without_dead_lettering():
    peer = PeerfeedHarness(size=100, limits=DeadLetterPolicy(failures=1))
    await peer.start()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(MAX_CONSECUTIVE_FAILURES)
    peer.take()
    peer.settle(Outcome.FAILED, reply="502 go away")
    assert peer.pool.failures == ["the peer replies only with errors: 502 go away"]
    await peer.run_until_idle()
    assert not peer.spilled(Kind.DEAD)
    assert peer.feed.counters.deferred == MAX_CONSECUTIVE_FAILURES
    await peer.close()


async def test_article_is_dead_lettered_at_the_deferral_limit():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=2, deferrals=2))
    await peer.start()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(1)
    await defer_until_due(peer)
    peer.take()
    peer.settle(Outcome.DEFERRED, reply="431")
    await peer.run_until_idle()
    assert peer.spilled() == peer.spilled(Kind.DEAD) == [0]
    await peer.close()


# Limits


@pytest.mark.parametrize(
    ("settings", "column", "reason"),
    [
        (SpoolSettings(limit_bytes=100), "dropped", "limit-bytes"),
        (SpoolSettings(limit_age=60), "expired", "limit-age"),
    ],
)
async def test_articles_over_a_spool_limit_are_counted_by_reason_and_released(peer, settings, column, reason):
    await peer.offer(4)
    await peer.run_until_idle()
    peer.clock.advance(61)
    peer.spool.settings = settings
    peer.feed.poll()
    await peer.run_until_idle()
    counters = peer.feed.counters
    removed = counters.expired if column == "expired" else counters.dropped[reason]
    assert removed == 4 - len(peer.spilled()) > 0
    assert list(peer.log.owed(peer.number)) == peer.spilled()
    assert counters.imbalance == 0
    assert peer.outcomes.lines == [(column, reason, list(range(removed)))]


async def test_expiring_deferred_articles_reduces_the_deferred_counter(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    peer.take()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    peer.down()
    peer.spool.settings = SpoolSettings(limit_age=60)
    peer.clock.advance(61)
    peer.feed.poll()
    await peer.run_until_idle()
    counters = peer.feed.counters
    assert (counters.deferred, counters.queued, counters.expired) == (0, 0, 2)


# Reporting


async def test_poll_passes_the_number_of_sendable_articles_to_the_pool(peer):
    await peer.offer(3)
    peer.feed.poll()
    assert peer.pool.polled[-1] == 3


async def test_poll_reports_deferred_articles_to_the_pool_when_nothing_is_queued(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(1)
    peer.take()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    peer.feed.poll()
    assert peer.pool.polled[-1] == 1


async def test_rate_estimate_converges_to_the_articles_settled_per_second(peer):
    peer.up()
    await peer.run_until_idle()
    for _ in range(30):
        await peer.offer(7)
        peer.take()
        peer.settle(Outcome.ACCEPTED)
        peer.feed.poll()
    assert peer.feed.rate.per_second == pytest.approx(7, abs=0.1)


async def test_peerfeed_loads_bodies_from_the_shared_cache(peer, monkeypatch):
    loaded = []
    bodies = type("Bodies", (), {"load": lambda self, tokens, later: loaded.append((tokens, later))})()
    monkeypatch.setattr(peer.feed, "_context", replace(peer.feed._context, bodies=bodies))
    received = []
    assert peer.feed.load([1], received.append) is None
    [(tokens, later)] = loaded
    later([b"body"])
    assert (tokens, received) == ([1], [[b"body"]])
