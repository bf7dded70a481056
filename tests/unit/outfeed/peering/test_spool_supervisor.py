"""The spool supervisor loads a spool, audits it against the feed log, and repairs it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.feed_log_format.log_segment import SEGMENT_ENTRIES
from forebay.outfeed.article_ref import decode
from forebay.outfeed.peering import spool_supervisor as custody
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.peering.seq_set import SeqSet
from forebay.outfeed.peering.spool_supervisor import SpoolInventory
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import DeadLetter, Dropped, Entry, Kind, LeaseLostError
from support.common.power_loss import PowerLossDisk
from support.outfeed.peerfeed_harness import PeerfeedHarness
from support.outfeed.recording_feed import tokens


@pytest.mark.slow
@given(st.lists(st.integers(0, 3 * SEGMENT_ENTRIES)))
def test_seq_set_behaves_like_a_builtin_set(seqs):
    found, model = SeqSet(), set()
    for seq in seqs:
        assert found.add(seq) is (seq not in model)
        model.add(seq)
    assert all(seq in found for seq in model)
    assert not any(seq in found for seq in set(range(100)) - model)
    for seq in [*seqs[::2], 7]:
        assert found.discard(seq) is (seq in model)
        model.discard(seq)
    assert (list(found), len(found)) == (sorted(model), len(model))


class FakeSpoolOwner:
    """A peer that needs articles 0 to 9 except 5, holds 6 in the feed log, and has read the log up to 8."""

    name = "peer"
    number = 0
    cursor = 8

    def __init__(self) -> None:
        self.counters = PeerCounters()

    def needs(self, seq):
        return seq < 10 and seq != 5

    def logged(self, seq):
        return seq == 6

    def lacks(self, seq):
        return self.needs(seq) and not self.logged(seq)


def entries(first, count):
    return [Entry(b"%d-0" % token.seq, token.encode()) for token in tokens(first + count)[first:]]


def dead_letter_entries(*seqs):
    """Build entries of the dead-letter stream."""
    some = [tokens(10)[seq] for seq in seqs]
    return [Entry(b"1-0", DeadLetter(token.encode(), "501 bad", 3, 1_700_000_000_000).encode()) for token in some]


def test_an_inventory_counts_each_article_that_is_needed_once():
    inventory = SpoolInventory(FakeSpoolOwner(), FakeSpoolOwner().lacks)
    inventory.add(Kind.RESEND, entries(0, 2))
    inventory.add(Kind.DEFERRED, entries(1, 6))
    assert [seq for seq in range(9) if seq in inventory.found] == [0, 1, 2, 3, 4, 6]
    assert inventory.deferred == 3
    assert not inventory.ahead


def test_inventory_lists_entries_ahead_of_the_log_cursor():
    inventory = SpoolInventory(FakeSpoolOwner(), FakeSpoolOwner().lacks)
    inventory.add(Kind.BACKLOG, entries(6, 4))
    assert inventory.ahead == {8, 9}


def test_inventory_counts_dead_letters():
    inventory = SpoolInventory(FakeSpoolOwner(), FakeSpoolOwner().lacks)
    inventory.add(Kind.DEAD, dead_letter_entries(0, 1))
    assert inventory.dead == 2
    assert 0 in inventory.found


def test_inventory_excludes_dead_letters_still_owned_by_the_feed_log():
    inventory = SpoolInventory(FakeSpoolOwner(), FakeSpoolOwner().lacks)
    inventory.add(Kind.DEAD, dead_letter_entries(6, 7))
    assert inventory.dead == 1


# At start


async def restart(peer, *, crash=False):
    await (peer.crash() if crash else peer.stop())
    await peer.start()
    await peer.run_until_idle()


async def test_audit_requeues_nothing_after_a_clean_shutdown(peer):
    await peer.offer(4)
    await peer.run_until_idle()
    await restart(peer)
    assert (peer.spilled(), peer.feed.counters.restored) == ([0, 1, 2, 3], 0)
    assert peer.supervisor.audited
    assert (peer.feed.counters.queued, peer.feed.checkpoint) == (4, 3)


async def test_deferred_and_dead_letter_counts_survive_a_clean_restart():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(6)
    peer.take()
    peer.settle(Outcome.DEFERRED, [0, 1, 2])
    peer.settle(Outcome.FAILED, [3], "501 bad")
    await restart(peer)
    counters = peer.feed.counters
    assert (counters.offered, counters.queued, counters.deferred, counters.dead_lettered) == (6, 2, 3, 1)
    await peer.close()


async def test_articles_not_spilled_during_a_redis_outage_survive_a_clean_restart(peer):
    peer.redis.unavailable = True
    await peer.offer(3)
    await peer.run_until_idle()
    await peer.stop()
    peer.redis.unavailable = False
    await peer.start()
    await peer.run_until_idle()
    assert await peer.send_all() == [0, 1, 2]


@pytest.mark.parametrize("crash", [False, True], ids=["in order", "dirty"])
async def test_entries_that_redis_lost_during_downtime_are_restored_at_startup(peer, crash):
    await peer.offer(4)
    await peer.run_until_idle()
    await peer.flush()
    await (peer.crash() if crash else peer.stop())
    peer.redis.restart(lost="everything")
    await peer.start()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2, 3]
    assert peer.feed.counters.queued == 4


async def test_spilled_articles_are_not_duplicated_from_the_log_after_a_crash(peer):
    await peer.offer(4)
    await peer.run_until_idle()
    await restart(peer, crash=True)
    assert peer.spilled() == [0, 1, 2, 3]
    assert await peer.send_all() == [0, 1, 2, 3]
    assert peer.feed.counters.accepted == 4


async def test_spool_entries_of_a_lost_data_directory_are_discarded(peer):
    await peer.offer(4)
    await peer.run_until_idle()
    await peer.crash()
    peer.disk = PowerLossDisk()
    await peer.start()
    await peer.run_until_idle()
    assert peer.spilled() == []
    assert peer.feed.counters.owed == 0
    peer.up()
    await peer.offer(2)
    assert await peer.send_all() == [0, 1]


async def test_settled_but_unflushed_articles_are_offered_again_after_a_crash(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    peer.take()
    peer.settle(Outcome.ACCEPTED)
    await restart(peer, crash=True)
    assert await peer.send_all() == [0, 1]


async def test_dead_letters_are_not_resent_after_a_crash():
    peer = PeerfeedHarness(limits=DeadLetterPolicy(failures=1))
    await peer.start()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    peer.take()
    peer.settle(Outcome.FAILED, [1], "501 bad")
    await peer.run_until_idle()
    await peer.flush()
    await restart(peer, crash=True)
    assert peer.spilled() == peer.spilled(Kind.DEAD) == [1]
    counters = peer.feed.counters
    assert (counters.offered, counters.queued, counters.dead_lettered, counters.dead_kept) == (2, 1, 1, 1)
    assert await peer.send_all() == [0]
    await peer.close()


async def test_audit_waits_until_redis_is_available(peer):
    peer.redis.unavailable = True
    await restart(peer, crash=True)
    assert not peer.supervisor.audited
    assert not peer.backlog.writable
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.supervisor.audited


async def test_counters_stay_non_negative_while_sending_during_an_audit():
    peer = PeerfeedHarness(size=50, limits=DeadLetterPolicy(failures=1))
    await peer.start()
    peer.up()
    await peer.run_until_idle()
    await peer.offer(40)
    peer.take()
    peer.settle(Outcome.FAILED, range(0, 40, 4), "501 bad")
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    await peer.crash()
    await peer.start()
    peer.up()
    for _ in range(60):
        await peer.run_until_idle(1)
        peer.take()
        peer.settle(Outcome.ACCEPTED)
        counters = peer.feed.counters
        assert min(counters.queued, counters.deferred, counters.in_flight) >= 0, counters
    await peer.close()


async def restore_older_directory(peer):
    """Leave a directory that owes articles 0 to 3, and a Redis that holds four later ones instead."""
    await peer.offer(4)
    await peer.run_until_idle()
    await peer.stop()
    older, peer.disk = peer.disk.after_power_loss(), peer.disk.after_power_loss()
    await peer.start()
    await peer.send_all()
    peer.down()
    await peer.offer(4)
    await peer.run_until_idle()
    await peer.stop()
    peer.disk = older


async def test_backlog_of_a_restored_data_directory_replaces_newer_redis_entries(peer):
    await restore_older_directory(peer)
    await peer.start()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2, 3]


@pytest.mark.parametrize("compacted", [False, True])
async def test_stale_redis_tokens_are_not_confused_with_articles_reusing_their_seqs(peer, compacted):
    await restore_older_directory(peer)
    stale = peer.spilled()
    if compacted:
        streams = peer.spool.streams
        dropped = [entry.data for stream in streams.queues[Kind.BACKLOG] for entry in stream.entries]
        streams.queues[Kind.BACKLOG].clear()
        streams.dropped_streams.append(Dropped("limit-age", dropped, Kind.BACKLOG))
    peer.redis.unavailable = True
    await peer.start()
    assert await peer.offer(4) == stale
    peer.on_redis_available()
    await peer.run_until_idle()
    peer.feed.poll()
    await peer.run_until_idle()
    queued = [decode(entry.data) for _, entries in peer.spool.streams.seen() for entry in entries]
    assert {token.seq: token.message_id for token in queued} == peer.message_ids


# While it runs


async def test_entries_lost_in_a_redis_restart_are_restored(peer):
    await peer.offer(30)
    await peer.run_until_idle()
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == list(range(30))
    assert peer.feed.counters.queued == 30


async def test_entries_that_survive_a_redis_restart_are_not_duplicated(peer):
    peer.redis.lazy = True
    await peer.offer(2)
    await peer.run_until_idle()
    peer.redis.sync()
    await peer.offer(2)
    await peer.run_until_idle()
    peer.redis.restart(lost="unsynced")
    peer.on_redis_available()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1, 2, 3]


async def test_deferred_entries_lost_by_redis_are_queued_again(peer):
    peer.up()
    await peer.run_until_idle()
    await peer.offer(2)
    peer.take()
    peer.settle(Outcome.DEFERRED)
    await peer.run_until_idle()
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    peer.down()
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1]
    assert (peer.feed.counters.queued, peer.feed.counters.deferred) == (2, 0)


async def test_spool_is_marked_unaudited_while_an_audit_runs(peer, monkeypatch):
    seen = []
    iterate = peer.spool.iterate

    def watched():
        seen.append(peer.supervisor.audited)
        return iterate()

    monkeypatch.setattr(peer.spool, "iterate", watched)
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    await peer.run_until_idle()
    assert seen == [False]
    assert peer.supervisor.audited


async def test_lost_lease_is_reacquired_immediately_without_an_audit(peer):
    peer.spool.lose_lease()
    await peer.offer(2)
    await peer.run_until_idle()
    assert peer.spilled() == [0, 1]
    assert peer.spool.commands.count("load") == 2
    assert peer.spool.commands.count("iterate") == 1


async def test_lease_lost_error_is_reported_until_the_lease_is_reacquired(peer, monkeypatch):
    load = peer.spool.load
    shown = []

    async def watched():
        shown.append(peer.backlog.error)
        return await load()

    monkeypatch.setattr(peer.spool, "load", watched)
    peer.spool.lose_lease()
    peer.backlog.wake()
    await peer.run_until_idle()
    assert [type(error) for error in shown] == [LeaseLostError]
    assert peer.backlog.writable


async def test_supervisor_retries_an_unavailable_redis_on_a_timer(peer, monkeypatch):
    monkeypatch.setattr(custody, "RETRY_SECONDS", 0.001)
    peer.redis.unavailable = True
    await peer.offer(1)
    await peer.run_until_idle()
    peer.redis.unavailable = False
    while not peer.spilled():
        await peer.run_until_idle(1)


async def test_article_found_by_one_audit_is_still_sent_if_redis_then_loses_it(peer):
    await peer.offer(1)
    await peer.run_until_idle()
    await peer.crash()
    await peer.start()
    await peer.run_until_idle()
    assert (peer.feed.cursor, peer.spilled()) == (0, [0])
    peer.redis.restart(lost="everything")
    peer.on_redis_available()
    peer.backlog.wake()
    await peer.run_until_idle()
    assert await peer.send_all() == [0]


async def test_settled_unsynced_article_does_not_block_the_checkpoint_after_redis_restarts(peer):
    peer.redis.lazy = True
    await peer.offer(1)
    await peer.run_until_idle()
    assert await peer.send_all() == [0]
    assert peer.feed.checkpoint == -1
    peer.redis.restart()
    peer.on_redis_available()
    peer.backlog.wake()
    await peer.run_until_idle()
    assert peer.feed.checkpoint == 0
