"""All peers: added, changed and detached as the configuration says."""

import asyncio
import errno
from dataclasses import replace
from unittest.mock import patch

import pytest

from forebay.common.errors import NotFoundError, UnavailableError
from forebay.msgstore import RealDisk
from forebay.outfeed.incoming.intake import Verdict
from forebay.outfeed.peer_manager import PeerManager
from forebay.outfeed.peering.peer import PAUSED_BY_CALL
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Change, SpillFullError
from support.common.fake_clock import settle
from support.common.manifests import peer_options
from support.outfeed.component_harness import open_component_harness
from support.outfeed.peerfeed_harness import IDLE


def names(harness):
    return [peer.options.name for peer in harness.peers]


def holds(harness):
    return harness.storage.store.stats.holds


async def test_peers_are_listed_by_name(harness):
    await harness.add("b", "a")
    assert (names(harness), len(harness.peers)) == (["a", "b"], 2)
    assert harness.peers["a"].number != harness.peers["b"].number


async def test_unknown_peer_raises_not_found_with_its_name(harness):
    with pytest.raises(NotFoundError, match="peer nobody not found"):
        harness.peers["nobody"]


async def test_new_peer_gets_only_articles_offered_after_it_was_added(harness, fake_connections):
    await harness.add("a")
    await harness.offer("one")
    await harness.add("a", "b")
    await harness.offer("two")
    assert [peer.feed.counters.offered for peer in harness.peers] == [2, 1]


async def test_changed_peer_is_updated_in_place(harness, fake_connections):
    await harness.add("a")
    before = harness.peers["a"]
    await harness.apply(peer_options("a", groups=["comp.*"]))
    assert harness.peers["a"] is before
    (result,) = await harness.offer("one")
    assert result.verdict is Verdict.NO_PEER


async def test_unchanged_peer_is_not_reconfigured(harness, fake_connections, monkeypatch):
    await harness.add("a")
    monkeypatch.setattr(harness.peers["a"], "change", None)
    await harness.add("a")


async def test_a_removed_peer_keeps_its_bodies_and_streams_until_it_is_erased(harness, fake_connections):
    a, b = peer_options("a").uid, peer_options("b").uid
    await harness.add("a", "b")
    await harness.offer("one")
    await harness.apply()
    assert (names(harness), harness.peers.count(a), set(harness.redis.owners)) == ([], 1, {a, b})
    await harness.peers.erase(a)
    await harness.tick()
    assert (harness.storage.store.stats.messages, list(harness.redis.owners)) == (1, [b])
    await harness.peers.erase(b)
    await harness.tick()
    assert (harness.storage.store.stats.messages, list(harness.redis.owners)) == (0, [])


async def test_a_renamed_peer_keeps_its_articles(harness, fake_connections):
    await harness.add("a")
    await harness.offer("one")
    await harness.apply(replace(peer_options("b"), adopted_id=peer_options("a").uid))
    assert (names(harness), harness.peers["b"].feed.counters.queued) == (["b"], 1)


async def test_a_detached_peer_does_not_fill_the_feed_log(harness, fake_connections):
    harness.redis.unavailable = True
    await harness.add("a")
    await harness.offer("one")
    await harness.storage.flush(harness.peers.checkpoints)
    assert harness.storage.feedlog.capacity.backlog
    await harness.apply()
    assert not harness.storage.feedlog.capacity.backlog


async def test_peer_recreated_with_a_new_uid_inherits_no_articles(harness, fake_connections):
    await harness.add("a")
    await harness.offer("one")
    option = peer_options("a")
    await harness.apply(replace(option, name="a", uid="another-uid"))
    assert harness.peers["a"].feed.counters.offered == 0
    assert harness.peers.count(option.uid) == 1


async def test_only_spools_of_peers_unknown_to_the_feed_log_are_deleted(harness, fake_connections):
    await harness.storage.feedlog.add_peer("detached")
    for owner in ("detached", "purged"):
        harness.redis.owners[owner] = type(harness.spill.spool(owner).streams)()
    await harness.add("a")
    await harness.tick()
    assert set(harness.peers.stored()) == set(harness.redis.owners) == {"detached", peer_options("a").uid}


async def test_streams_of_an_erased_peer_are_deleted_when_redis_returns(harness, fake_connections):
    await harness.add("a")
    harness.redis.unavailable = True
    await harness.apply()
    await harness.peers.erase(peer_options("a").uid)
    await harness.tick()
    assert list(harness.redis.owners) == [peer_options("a").uid]
    harness.redis.unavailable = False
    await harness.tick()
    assert not harness.redis.owners


async def test_bodies_can_be_deleted_before_redis_was_ever_reached(harness, fake_connections):
    harness.redis.unavailable = True
    await harness.add("a")
    await harness.tick()
    assert not holds(harness)


async def test_backlog_errors_of_all_peers_clear_when_redis_returns(harness, fake_connections):
    await harness.add("a", "b")
    for peer in harness.peers:
        peer.backlog.error = SpillFullError("full")
    harness.spill.notify(Change.UNAVAILABLE, reason="gone")
    harness.spill.notify(Change.FULL, reason="full")
    assert all(peer.backlog.error for peer in harness.peers)
    harness.spill.notify(Change.AVAILABLE)
    assert not any(peer.backlog.error for peer in harness.peers)


async def test_manager_reports_the_current_checkpoint_of_each_peer(harness, fake_connections):
    await harness.add("a", "b")
    fake_connections.created[0].open()
    await harness.offer("one", "two")
    feed = fake_connections.created[0].feed
    assert harness.peers.checkpoints == {0: -1, 1: 1}
    feed.settle(Outcome.ACCEPTED, feed.take(1), "239")
    assert harness.peers.checkpoints == {0: 0, 1: 1}


async def test_stop_closes_the_connections_of_all_peers_and_advances_checkpoints(harness, fake_connections):
    await harness.add("a", "b")
    fake_connections.created[0].open()
    fake_connections.created[1].open()
    await harness.offer("one")
    await harness.peers.stop(5.0)
    await settle(IDLE)
    assert [connection.ended for connection in fake_connections.created] == ["the service is shutting down"] * 2
    assert harness.peers.checkpoints == {0: 0, 1: 0}


async def test_articles_pending_at_startup_are_counted_as_offered(harness, fake_connections):
    await harness.add("a")
    await harness.offer("one", "two")
    await harness.peers.stop(5.0)
    again = PeerManager(harness.storage, harness.masterfeed, harness.spill, harness.tasks, harness.clock)
    await again.apply([peer_options("a")])
    await settle(IDLE)
    counters = again["a"].feed.counters
    assert (counters.offered, counters.queued, counters.imbalance) == (2, 2, 0)


@pytest.mark.quick("[True, True]", "[False]")
@pytest.mark.parametrize("calls", [[True], [True, True], [False], [True, False]], ids=str)
async def test_pause_lasts_across_a_restart_until_resume(tmp_path, fake_connections, calls):
    async with open_component_harness(tmp_path) as before:
        await before.add("a", "b")
        for is_paused in calls:
            await before.peers.set_paused(before.peers["a"], is_paused)
    fake_connections.created.clear()

    async with open_component_harness(tmp_path) as after:
        await after.add("a", "b")

        assert [peer.pool.held for peer in after.peers] == [PAUSED_BY_CALL if calls[-1] else "", ""]
        assert len(fake_connections.created) == (1 if calls[-1] else 2)


async def test_pause_stays_with_detached_articles_and_is_deleted_with_them(harness, fake_connections):
    await harness.add("a")
    data_id = harness.peers["a"].options.data_id
    await harness.peers.set_paused(harness.peers["a"], True)

    await harness.add()
    await harness.add("a")
    assert harness.peers["a"].paused_by_call

    await harness.add()
    await harness.peers.erase(data_id)
    await harness.add("a")
    assert not harness.peers["a"].paused_by_call


async def test_cancelled_pause_leaves_the_peer_in_its_stored_state(harness, fake_connections):
    await harness.add("a")
    peer = harness.peers["a"]
    pausing = asyncio.create_task(harness.peers.set_paused(peer, True))
    await asyncio.sleep(0)

    pausing.cancel()
    await asyncio.wait([pausing])

    assert pausing.cancelled()
    assert (peer.paused_by_call, peer.options.data_id in harness.storage.paused) == (True, True)


async def test_pause_that_cannot_be_stored_is_refused(harness, fake_connections):
    await harness.add("a")

    with (
        patch.object(RealDisk, "create", side_effect=OSError(errno.EIO, "Input/output error")),
        pytest.raises(UnavailableError, match=r"peer a: the pause cannot be stored \(Input/output error\)"),
    ):
        await harness.peers.set_paused(harness.peers["a"], True)

    assert not harness.peers["a"].paused_by_call


async def test_article_that_arrived_without_any_peer_can_be_offered_again(harness, fake_connections):
    (result,) = await harness.offer("early")
    assert (result.verdict, result.reason) == (Verdict.NO_PEER, "the Outfeed has no Peerfeed: create one")
    await harness.add("a")
    (result,) = await harness.offer("early")
    assert result.verdict is Verdict.ACCEPTED
