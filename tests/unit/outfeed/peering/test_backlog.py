"""The backlog: appending, resending, deferring and dead-lettering, also while Redis fails."""

import pytest

from forebay.outfeed.article_ref import decode
from forebay.outfeed.peering import dead_letters
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Kind, SpillFullError
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE, PeerfeedHarness


async def start_resending(peer, count):
    """Put `count` articles in the backlog, and connect the peer."""
    await peer.offer(count)
    await peer.run_until_idle()
    peer.up()
    await peer.run_until_idle()


async def age_deferrals(peer):
    """Advance the clock until the deferred articles are due."""
    peer.clock.advance(MIN_DEFERRED_AGE)
    peer.feed.poll()
    await peer.run_until_idle()


# Resending


async def test_backlog_is_not_read_while_the_peer_is_disconnected(peer):
    await peer.offer(3)
    await peer.run_until_idle()
    assert peer.spilled(Kind.RESEND) == []
    peer.up()
    await peer.run_until_idle()
    assert peer.spilled(Kind.RESEND) == [0, 1, 2]


async def test_backlog_reads_at_most_half_the_queue_size_at_once(peer):
    await peer.offer(40)
    await peer.run_until_idle()
    peer.pool.is_up = True
    peer.backlog.wake()
    await peer.run_until_idle()
    assert [token.seq for token in peer.feed.queue.resent] == [0, 1, 2, 3]


async def test_backlog_refills_the_queue_until_it_is_drained(peer):
    await start_resending(peer, 40)
    assert await peer.send_all() == list(range(40))


async def test_backlog_preserves_order_across_segments(peer):
    for _ in range(10):
        await peer.offer(5)
        await peer.run_until_idle()
    assert peer.spool.state.segments > 3
    assert await peer.send_all() == list(range(50))


async def test_a_segment_is_deleted_when_its_last_article_is_settled(peer):
    await start_resending(peer, 4)
    peer.take()
    peer.settle(Outcome.ACCEPTED, [0, 1, 3])
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.spilled() == [2, 3]
    peer.settle(Outcome.ACCEPTED)
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.spool.state.segments == 0


async def test_backlog_is_sent_before_deferred_articles(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(1)
    peer.take()
    peer.settle(Outcome.DEFERRED)
    peer.down()
    await peer.run_until_idle()
    await peer.offer(1)
    await peer.run_until_idle()
    await age_deferrals(peer)
    assert await peer.send_all() == [1, 0]


async def test_malformed_backlog_entry_is_skipped(peer):
    await peer.offer(1)
    await peer.run_until_idle()
    await peer.spool.append(Kind.BACKLOG, [b"no token"])
    assert await peer.send_all() == [0]
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.spool.state.segments == 0


async def test_already_released_backlog_entry_is_skipped(peer):
    await peer.offer(2)
    await peer.run_until_idle()
    tokens, _ = peer.log.read(0, 9, peer.number)
    peer.log.release(peer.number, tokens[:1])
    assert await peer.send_all() == [1]


# Deferring and dead-lettering


async def test_deferred_backlog_entry_is_moved_without_a_separate_append(peer):
    await start_resending(peer, 3)
    peer.take()
    peer.spool.commands.clear()
    peer.settle(Outcome.DEFERRED, [1], "431")
    await peer.run_until_idle()
    assert "append" not in peer.spool.commands
    assert peer.spilled(Kind.DEFERRED) == [1]
    assert peer.spilled(Kind.RESEND) == [0, 2]
    assert [decode(entry.data).tries for _, entries in peer.spool.streams.seen()[1:2] for entry in entries] == [1]
    assert peer.feed.counters.deferred == 1


async def test_failed_backlog_entry_is_moved_to_the_dead_letter_stream():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    await peer.run_until_idle()
    await start_resending(peer, 3)
    peer.take()
    peer.settle(Outcome.FAILED, [1], "501 bad")
    await peer.run_until_idle()
    assert peer.spilled(Kind.DEAD) == [1]
    assert peer.spilled(Kind.RESEND) == [0, 2]
    assert peer.feed.needs(1)
    await peer.close()


async def test_backlog_settled_waits_until_pending_writes_are_synced(peer):
    peer.redis.lazy = True
    await peer.offer(2)
    waiting = peer.tasks[0].get_loop().create_task(peer.backlog.settled())
    await peer.run_until_idle()
    assert not waiting.done()
    peer.redis.sync()
    peer.feed.poll()
    await waiting
    assert peer.spilled() == [0, 1]


# Redis is full


async def test_articles_that_do_not_fit_in_redis_stay_in_memory(peer):
    peer.redis.room = 3
    await peer.offer(5)
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2]
    assert [token.seq for token in peer.feed.queue.spilling] == [3, 4]
    assert isinstance(peer.backlog.error, SpillFullError)
    assert peer.feed.checkpoint == 2


async def test_backlog_is_still_sent_while_redis_is_full(peer):
    peer.redis.room = 3
    await peer.offer(3)
    await peer.run_until_idle()
    await peer.offer(2)
    await peer.run_until_idle()
    peer.up()
    await peer.run_until_idle()
    assert peer.take() == [3, 4]
    peer.settle(Outcome.ACCEPTED)
    assert await peer.send_all() == [0, 1, 2]


async def test_spilling_resumes_when_redis_is_no_longer_full(peer):
    peer.redis.room = 0
    await peer.offer(2)
    await peer.run_until_idle()
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1]
    assert peer.backlog.writable


async def test_backlog_entries_can_be_deferred_while_redis_is_full(peer):
    await start_resending(peer, 2)
    peer.take()
    peer.redis.room = 0
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    assert peer.spilled(Kind.DEFERRED) == [0, 1]


# Redis is unavailable


async def test_failed_appends_are_retried_when_redis_returns(peer):
    peer.redis.unavailable = True
    await peer.offer(3)
    await peer.run_until_idle()
    assert not peer.backlog.writable
    assert peer.feed.checkpoint == -1
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2]
    assert peer.feed.checkpoint == 2


@pytest.mark.parametrize("outcome", [None, Outcome.DEFERRED], ids=["spilled", "put off"])
async def test_an_article_whose_append_was_not_answered_is_sent_once(peer, outcome):
    if outcome:
        peer.up()
        await peer.run_until_idle()
    await peer.offer(2)
    if outcome:
        peer.take()
        peer.settle(outcome)
    peer.redis.mute = 1
    await peer.run_until_idle()
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 0, 1]
    await age_deferrals(peer)
    assert await peer.send_all() == [0, 1]
    assert (peer.feed.counters.accepted, peer.feed.counters.owed) == (2, 0)


async def test_in_flight_articles_are_not_resent_after_the_lease_is_reacquired(peer):
    await start_resending(peer, 3)
    assert peer.take(2) == [0, 1]
    peer.spool.lose_lease()
    peer.backlog.wake()
    await peer.run_until_idle()
    peer.feed.poll()
    await peer.run_until_idle()
    peer.settle(Outcome.ACCEPTED)
    assert await peer.send_all() == [2]
    assert peer.spilled() == []


async def test_in_flight_articles_are_not_duplicated_after_a_redis_restart(peer):
    await start_resending(peer, 3)
    assert peer.take(2) == [0, 1]
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == [2]
    peer.requeue([1])
    peer.settle(Outcome.ACCEPTED)
    assert sorted(await peer.send_all()) == [1, 2]


async def test_deferring_an_entry_that_redis_lost_writes_it_again(peer):
    await start_resending(peer, 2)
    peer.take()
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    await peer.run_until_idle()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    assert peer.spilled() == peer.spilled(Kind.DEFERRED) == [0, 1]


async def test_deferred_live_and_backlog_articles_survive_a_failed_append(peer):
    await start_resending(peer, 1)
    await peer.offer(1)
    peer.take()
    peer.take()
    assert sorted(peer.in_flight) == [0, 1]
    peer.redis.unavailable = True
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    assert peer.backlog.pending_deferrals == 2
    peer.on_redis_available()
    await peer.run_until_idle()
    await age_deferrals(peer)
    assert sorted(await peer.send_all()) == [0, 1]


async def test_no_article_is_lost_when_redis_fails_right_after_a_partial_append(peer):
    peer.redis.room = 1
    append = peer.spool.append

    async def append_then_fail(kind, entries):
        try:
            return await append(kind, entries)
        finally:
            peer.redis.unavailable = True

    peer.spool.append = append_then_fail
    await peer.offer(3)
    await peer.run_until_idle()
    peer.spool.append = append
    peer.on_redis_available()
    await peer.run_until_idle()
    assert sorted(await peer.send_all()) == [0, 1, 2]


async def test_spilling_resumes_when_redis_frees_space_right_after_a_failed_append(peer):
    peer.redis.room = 0
    append = peer.spool.append

    async def append_and_make_room(kind, entries):
        try:
            return await append(kind, entries)
        finally:
            peer.tasks[0].get_loop().call_soon(peer.on_redis_available)

    peer.spool.append = append_and_make_room
    await peer.offer(1)
    await peer.run_until_idle()
    assert peer.backlog.writable
    assert peer.spilled() == [0]


async def test_dead_lettering_completes_after_the_spool_lease_is_lost():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    await peer.run_until_idle()
    await start_resending(peer, 1)
    peer.take()
    peer.spool.lose_lease()
    peer.settle(Outcome.FAILED, reply="501 bad")
    await peer.run_until_idle()
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.take() == []
    assert peer.spilled() == peer.spilled(Kind.DEAD) == [0]
    await peer.close()


async def test_deferral_completes_after_the_spool_lease_is_lost(peer):
    await start_resending(peer, 1)
    peer.take()
    peer.spool.lose_lease()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.take() == []
    await age_deferrals(peer)
    assert peer.take() == [0]


async def test_dead_letter_with_an_unanswered_append_is_replayed_only_once():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(1)
    peer.take()
    peer.settle(Outcome.FAILED, reply="501 bad")
    peer.redis.mute = 1
    await peer.run_until_idle()
    peer.on_redis_available()
    await peer.run_until_idle()
    await dead_letters.replay(peer, dead_letters.DeadLetterFilter())
    assert peer.feed.counters.dead_kept == 0
    assert await peer.send_all() == [0]
    assert peer.feed.counters.owed == 0
    await peer.close()


async def test_backlog_recovers_after_a_failed_redis_sync(peer):
    peer.redis.lazy = True
    await peer.offer(1)
    await peer.run_until_idle()
    peer.redis.fail_sync()
    peer.redis.lazy = False
    peer.backlog.wake()
    await peer.run_until_idle()
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.backlog.writable
    assert await peer.send_all() == [0]


async def test_age_limit_does_not_expire_a_spilled_article_that_is_in_flight(peer):
    await peer.offer(1)
    peer.redis.mute = 1
    await peer.run_until_idle()
    assert (peer.spilled(), [token.seq for token in peer.feed.queue.spilling]) == ([0], [0])
    peer.up()
    assert peer.take() == [0]
    peer.on_redis_available()
    peer.clock.advance(61)
    peer.spool.settings = peer.spool.settings.__class__(limit_age=60)
    await peer.run_until_idle()
    peer.settle(Outcome.ACCEPTED)
    counters = peer.feed.counters
    assert (counters.accepted, counters.expired, counters.queued) == (1, 0, 0)
