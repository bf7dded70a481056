"""After a backlog compaction, exactly the dropped articles are released, each once."""

import pytest

from forebay.outfeed.article_ref import message_key
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Dropped, Kind
from support.common.fake_clock import settle
from support.common.power_loss import PowerLossDisk
from support.outfeed.feed_logs import records
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE, PeerfeedHarness
from support.spill.compacting import article_selector

SIZE = 6
"""Articles that fill a segment."""
FIRST, REST = list(range(SIZE)), list(range(SIZE, 3 * SIZE))
OLD = article_selector(lambda token: token.seq < SIZE)
"""Drops the first segment for its age."""


async def spill(peer: PeerfeedHarness, segments: int = 3) -> None:
    """Fill `segments` segments, leaving the last one open."""
    for _ in range(segments):
        await peer.offer(SIZE)
        await peer.run_until_idle()
    assert peer.spool.state.segments == segments


async def compact(peer: PeerfeedHarness, choose=OLD) -> None:
    peer.redis.compact(peer.uid, choose)
    peer.feed.poll()
    await peer.run_until_idle()


async def defer(peer: PeerfeedHarness, count: int) -> None:
    """Offer `count` articles, and have the peer defer them."""
    peer.up()
    await peer.offer(count)
    peer.take()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()


async def flush(peer: PeerfeedHarness) -> list[bytes]:
    keys = await peer.flush()
    peer.feed.poll()
    await peer.run_until_idle()
    return keys


async def test_articles_compacted_away_by_age_are_counted_as_expired(peer):
    await spill(peer)
    await compact(peer)
    counters = peer.feed.counters
    assert (counters.expired, counters.queued, counters.imbalance) == (SIZE, 2 * SIZE, 0)
    assert list(peer.log.owed(peer.number)) == REST
    assert peer.outcomes.lines == [("expired", "limit-age", FIRST)]


async def test_compaction_releases_the_references_of_dropped_articles(peer):
    await spill(peer)
    await compact(peer)
    assert await peer.flush() == [message_key(peer.message_ids[seq]) for seq in range(SIZE)]


async def test_articles_that_survive_compaction_are_sent_in_order(peer):
    await spill(peer)
    await compact(peer)
    assert await peer.send_all() == REST
    assert (peer.feed.counters.accepted, peer.feed.counters.owed, peer.feed.counters.imbalance) == (2 * SIZE, 0, 0)


async def test_peer_counters_stay_balanced_throughout_a_compaction(peer):
    await spill(peer)
    peer.redis.compact(peer.uid, OLD)
    assert peer.feed.counters.imbalance == 0
    for _ in range(50):
        peer.backlog.wake()
        await peer.run_until_idle(1)
        assert peer.feed.counters.imbalance == 0
    assert peer.feed.counters.expired == SIZE


async def test_compaction_drops_the_second_article_with_the_same_message_id(peer):
    """A message-id is remembered for days; then it may come again while its first copy waits still."""
    for first in (0, 0, SIZE):
        await peer.log.append(records(first, SIZE, 1 << peer.number))
        peer.fan_out()
        await peer.run_until_idle()
    await compact(peer, article_selector())
    counters = peer.feed.counters
    assert dict(counters.dropped) == {"duplicate": SIZE}
    assert await peer.send_all() == [*FIRST, *range(2 * SIZE, 3 * SIZE)]
    assert (counters.owed, counters.imbalance) == (0, 0)


async def test_compacting_repeated_entries_of_one_article_releases_nothing(peer):
    await spill(peer)
    stream = peer.spool.streams.queues[Kind.BACKLOG][0]
    stream.entries += stream.entries
    await compact(peer, article_selector())
    assert not peer.feed.counters.dropped
    assert await peer.send_all() == FIRST + REST


async def test_compacting_deferred_articles_reduces_the_deferred_counter(peer):
    for _ in range(3):
        await defer(peer, SIZE)
    assert len(peer.spool.streams.queues[Kind.DEFERRED]) == 3
    await compact(peer)
    counters = peer.feed.counters
    assert (counters.expired, counters.deferred, counters.queued) == (SIZE, 2 * SIZE, 0)


async def test_recall_of_deferred_articles_does_not_count_compacted_ones(peer):
    for _ in range(3):
        await defer(peer, SIZE)
    peer.clock.advance(MIN_DEFERRED_AGE)
    peer.redis.compact(peer.uid, OLD)
    peer.feed.poll()
    await peer.run_until_idle()
    counters = peer.feed.counters
    assert (counters.expired, counters.queued, counters.deferred) == (SIZE, SIZE, SIZE)
    assert await peer.send_all() == REST
    assert (counters.owed, counters.imbalance) == (0, 0)


async def test_compaction_does_not_release_an_in_flight_article(peer):
    await spill(peer)
    peer.up()
    await peer.run_until_idle()
    taken = peer.take(4)
    # An append whose answer was lost can leave an article in the backlog that is in memory, too.
    data = [entry.data for entry in peer.spool.streams.resend.entries[:4]]
    peer.spool.streams.dropped_streams.append(Dropped("limit-age", data, Kind.BACKLOG))
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.feed.counters.expired == 0
    peer.settle(Outcome.ACCEPTED)
    assert taken == [0, 1, 2, 3]
    assert peer.feed.counters.accepted == 4


async def test_compaction_does_not_count_already_settled_articles_as_expired(peer):
    await spill(peer)
    data = [entry.data for entry in peer.spool.streams.queues[Kind.BACKLOG][0].entries]
    assert await peer.send_all() == FIRST + REST
    peer.spool.streams.dropped_streams = [Dropped("limit-age", data, Kind.BACKLOG)]
    peer.feed.poll()
    await peer.run_until_idle()
    assert (peer.feed.counters.expired, peer.feed.counters.imbalance) == (0, 0)


async def test_dropped_entries_are_deleted_from_redis_once_their_release_is_durable(peer):
    await spill(peer)
    await compact(peer)
    assert peer.dropped_streams() == FIRST
    await flush(peer)
    assert peer.dropped_streams() == []


async def test_compaction_drops_are_reapplied_after_a_power_loss_before_the_flush(peer):
    await spill(peer)
    await flush(peer)
    await compact(peer)
    await peer.crash()
    await peer.start()
    await peer.run_until_idle()
    counters = peer.feed.counters
    assert (counters.offered, counters.expired, counters.queued) == (3 * SIZE, SIZE, 2 * SIZE)
    assert peer.spilled() == REST
    await flush(peer)
    assert peer.dropped_streams() == []


async def test_compaction_drops_persist_after_a_power_loss_following_the_flush(peer):
    await spill(peer)
    await compact(peer)
    await flush(peer)
    await peer.crash()
    await peer.start()
    await peer.run_until_idle()
    assert (peer.feed.counters.offered, peer.feed.counters.expired) == (2 * SIZE, 0)
    assert await peer.send_all() == REST


async def test_articles_compacted_away_during_downtime_are_not_restored(peer):
    await spill(peer)
    await peer.stop()
    peer.redis.compact(peer.uid, OLD)
    await peer.start()
    await peer.run_until_idle()
    assert peer.feed.counters.restored == 0
    assert peer.feed.counters.expired == SIZE
    assert await peer.send_all() == REST


async def test_dropped_entries_of_a_lost_data_directory_do_not_affect_new_articles(peer):
    await spill(peer)
    peer.spool.streams.dropped_streams = [Dropped("limit-age", [b"\0" * 22 + b"<0@example.org>"], Kind.BACKLOG)]
    peer.spool.streams.queues[Kind.BACKLOG].clear()
    await peer.crash()
    peer.disk = PowerLossDisk()
    await peer.start()
    await peer.offer(SIZE)
    await peer.run_until_idle()
    assert await peer.send_all() == FIRST


@pytest.mark.quick("0-some expire", "6-some expire", "12-some expire", "6-none expires")
@pytest.mark.parametrize("expired", [range(SIZE, 2 * SIZE), range(0)], ids=["some expire", "none expires"])
@pytest.mark.parametrize("turns", range(0, 20, 2))
async def test_compaction_during_an_audit_loses_and_duplicates_no_article(peer, turns, expired):
    await spill(peer)
    await flush(peer)
    await peer.crash()
    peer.spool.streams.queues[Kind.BACKLOG][2].entries.pop()
    await peer.start()
    await settle(turns)
    await compact(peer, article_selector(lambda token: token.seq in expired))
    kept = [seq for seq in FIRST + REST if seq not in expired]
    assert sorted(peer.spilled()) == kept
    assert (peer.feed.counters.queued, peer.feed.counters.imbalance) == (len(kept), 0)
    assert sorted(await peer.send_all()) == kept
    assert peer.spool.commands.count("append") == 1


async def test_dropped_articles_are_not_sent_when_redis_loses_the_compaction(peer):
    await spill(peer)
    peer.redis.lazy = True
    await compact(peer)
    await flush(peer)
    peer.redis.restart(lost="unsynced")
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == FIRST + REST
    assert await peer.send_all() == REST


async def test_unsynced_entries_dropped_by_compaction_stay_dropped(peer):
    peer.redis.lazy = True
    await spill(peer)
    assert peer.feed.checkpoint == -1
    await compact(peer)
    assert peer.feed.counters.expired == SIZE
    peer.redis.restart(lost="unsynced")
    peer.on_redis_available()
    await peer.run_until_idle()
    assert await peer.send_all() == REST
    assert peer.feed.checkpoint == 3 * SIZE - 1


async def test_checkpoint_waits_until_compacted_entries_are_synced(peer):
    peer.redis.lazy = True
    await spill(peer)
    await compact(peer, article_selector())
    assert peer.feed.checkpoint == -1
    peer.redis.sync()
    peer.feed.poll()
    await peer.run_until_idle()
    assert peer.feed.checkpoint == 3 * SIZE - 1


async def test_processing_many_dropped_entries_does_not_block_backlog_reads(peer):
    await spill(peer)
    entries = peer.spool.streams.queues[Kind.BACKLOG].pop(0).entries
    peer.spool.streams.dropped_streams = [Dropped("limit-age", [entry.data], Kind.BACKLOG) for entry in entries]
    peer.spool.commands.clear()
    peer.up()
    await peer.run_until_idle()
    positions = [index for index, name in enumerate(peer.spool.commands) if name == "dropped"]
    assert "read" in peer.spool.commands[: positions[1]]
