"""All peers: added, changed and detached as the configuration says."""

from dataclasses import replace

import pytest

from forebay.outfeed.article_storage import UNAUDITED
from forebay.outfeed.incoming.intake import Verdict
from forebay.outfeed.peer_manager import PeerManager
from forebay.outfeed.sending.feed import Outcome
from forebay.runtime.errors import NotFoundError
from forebay.spill import Change, SpillFullError
from support.common.fakeclock import settle
from support.common.manifests import peer_options
from support.outfeed.onepeer import IDLE


def names(house):
    return [peer.options.name for peer in house.peers]


def holds(house):
    return house.storage.store.stats.holds


async def test_peers_are_listed_by_name(house):
    await house.add("b", "a")
    assert (names(house), len(house.peers)) == (["a", "b"], 2)
    assert house.peers["a"].number != house.peers["b"].number


async def test_a_peer_that_there_is_not_is_told_by_name(house):
    with pytest.raises(NotFoundError, match="peer nobody not found"):
        house.peers["nobody"]


async def test_a_new_peer_gets_what_comes_from_now_on(house, made):
    await house.add("a")
    await house.offer("one")
    await house.add("a", "b")
    await house.offer("two")
    assert [peer.feed.counters.offered for peer in house.peers] == [2, 1]


async def test_a_changed_peer_stays_the_same_one(house, made):
    await house.add("a")
    before = house.peers["a"]
    await house.apply(peer_options("a", groups=["comp.*"]))
    assert house.peers["a"] is before
    (judged,) = await house.offer("one")
    assert judged.verdict is Verdict.NO_PEER


async def test_an_unchanged_peer_is_left_alone(house, made, monkeypatch):
    await house.add("a")
    monkeypatch.setattr(house.peers["a"], "change", None)
    await house.add("a")


async def test_a_removed_peer_keeps_its_bodies_and_streams_until_it_is_erased(house, made):
    a, b = peer_options("a").uid, peer_options("b").uid
    await house.add("a", "b")
    await house.offer("one")
    await house.apply()
    assert (names(house), house.peers.count(a), set(house.redis.owners)) == ([], 1, {a, b})
    await house.peers.erase(a)
    await house.second()
    assert (house.storage.store.stats.messages, list(house.redis.owners)) == (1, [b])
    await house.peers.erase(b)
    await house.second()
    assert (house.storage.store.stats.messages, list(house.redis.owners)) == (0, [])


async def test_a_renamed_peer_keeps_its_articles(house, made):
    await house.add("a")
    await house.offer("one")
    await house.apply(replace(peer_options("b"), adopted_id=peer_options("a").uid))
    assert (names(house), house.peers["b"].feed.counters.queued) == (["b"], 1)


async def test_a_detached_peer_does_not_fill_the_feed_log(house, made):
    house.redis.away = True
    await house.add("a")
    await house.offer("one")
    await house.storage.flush(house.peers.checkpoints)
    assert house.storage.feedlog.capacity.backlog
    await house.apply()
    assert not house.storage.feedlog.capacity.backlog


async def test_a_peer_that_was_made_anew_inherits_nothing(house, made):
    await house.add("a")
    await house.offer("one")
    option = peer_options("a")
    await house.apply(replace(option, name="a", uid="another-uid"))
    assert house.peers["a"].feed.counters.offered == 0
    assert house.peers.count(option.uid) == 1


async def test_only_spools_that_the_feed_log_lacks_are_deleted(house, made):
    await house.storage.feedlog.add_peer("detached")
    for owner in ("detached", "purged"):
        house.redis.owners[owner] = type(house.spill.spool(owner).streams)()
    await house.add("a")
    await house.second()
    assert set(house.peers.stored()) == set(house.redis.owners) == {"detached", peer_options("a").uid}


async def test_streams_of_a_deleted_peer_go_once_redis_is_back(house, made):
    await house.add("a")
    house.redis.away = True
    await house.apply()
    await house.peers.erase(peer_options("a").uid)
    await house.second()
    assert list(house.redis.owners) == [peer_options("a").uid]
    house.redis.away = False
    await house.second()
    assert not house.redis.owners


async def test_bodies_are_kept_until_every_spool_was_audited(house, made):
    house.redis.away = True
    await house.add("a")
    assert UNAUDITED in holds(house)
    house.redis.away = False
    house.spill.tell(Change.AVAILABLE)
    await house.second()
    assert UNAUDITED not in holds(house)


async def test_bodies_are_kept_until_the_peers_are_known(house):
    await house.second()
    assert UNAUDITED in holds(house)
    await house.apply()
    assert UNAUDITED not in holds(house)


async def test_every_peer_is_told_when_redis_is_back(house, made):
    await house.add("a", "b")
    for peer in house.peers:
        peer.backlog.error = SpillFullError("full")
    house.spill.tell(Change.UNAVAILABLE, reason="gone")
    house.spill.tell(Change.FULL, reason="full")
    assert all(peer.backlog.error for peer in house.peers)
    house.spill.tell(Change.AVAILABLE)
    assert not any(peer.backlog.error for peer in house.peers)


async def test_the_checkpoints_are_those_of_the_peers(house, made):
    await house.add("a", "b")
    made.made[0].open()
    await house.offer("one", "two")
    feed = made.made[0].feed
    assert house.peers.checkpoints == {0: -1, 1: 1}
    feed.settle(Outcome.ACCEPTED, feed.take(1), "239")
    assert house.peers.checkpoints == {0: 0, 1: 1}


async def test_all_peers_are_stopped_at_once(house, made):
    await house.add("a", "b")
    made.made[0].open()
    made.made[1].open()
    await house.offer("one")
    await house.peers.stop(5.0)
    await settle(IDLE)
    assert [connection.ended for connection in made.made] == ["the service is shutting down"] * 2
    assert house.peers.checkpoints == {0: 0, 1: 0}


async def test_what_is_owed_at_a_start_is_counted_as_offered(house, made):
    await house.add("a")
    await house.offer("one", "two")
    await house.peers.stop(5.0)
    again = PeerManager(house.storage, house.masterfeed, house.spill, house.tasks, house.clock)
    await again.apply([peer_options("a")])
    await settle(IDLE)
    counters = again["a"].feed.counters
    assert (counters.offered, counters.queued, counters.imbalance) == (2, 2, 0)
