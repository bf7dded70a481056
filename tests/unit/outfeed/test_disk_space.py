"""Reporting a full disk, and dropping the oldest articles to prevent one."""

from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.disk_space import REFUSAL_SECONDS, RESERVE, DiskFullTracker, DropPacer, shortfall
from forebay.spill import Change

GIB = 1 << 30


def test_a_refusal_is_reported_until_the_batch_fits():
    tracker = DiskFullTracker()
    tracker.refused(1000, RESERVE + 500, now=0)
    assert tracker.is_full(RESERVE + 999, now=3600)
    assert not tracker.is_full(RESERVE + 1000, now=3600)


def test_a_refusal_outlasts_smaller_articles_for_a_while():
    tracker = DiskFullTracker()
    tracker.refused(1000, RESERVE + 500, now=0)
    tracker.stored()
    assert [tracker.is_full(RESERVE + 400, now) for now in (1, REFUSAL_SECONDS)] == [True, False]


def test_a_refusal_despite_free_space_is_reported_until_a_write_succeeds():
    tracker = DiskFullTracker()
    tracker.refused(1000, GIB, now=0)
    assert tracker.is_full(GIB, now=1)
    tracker.stored()
    assert not tracker.is_full(GIB, now=1)


def test_the_headroom_is_a_tenth_of_the_usable_space():
    assert shortfall(RESERVE, 10 * GIB) == GIB
    assert shortfall(RESERVE + GIB, 9 * GIB) == 0


def test_nothing_is_dropped_if_other_files_fill_the_volume():
    assert shortfall(0, RESERVE // 2) == 0


def test_drops_wait_while_space_is_being_reclaimed():
    pacer = DropPacer()
    drops = [bool(pacer.poll(RESERVE, GIB, garbage)) for garbage in (0, 300, 200, 100, 100)]
    assert drops == [True, False, False, False, True]


async def test_the_oldest_articles_of_all_peers_make_room_but_new_ones_are_spared(house, monkeypatch):
    await house.add("east", "west")
    await house.offer("a", "b", "c", "d")
    await house.second()
    await house.second()
    await house.offer("e")
    for size, left in ((1, [1, 2, 3, 4]), (GIB, [4])):
        monkeypatch.setattr(DropPacer, "poll", lambda *_, size=size: size)
        await house.peers.make_room()
        await house.second()
        assert [list(house.storage.feedlog.owed(peer.number)) for peer in house.peers] == [left, left]
    assert [peer.feed.counters.dropped for peer in house.peers] == [{"disk-full": 4}] * 2


async def make_room(house, monkeypatch, size):
    monkeypatch.setattr(DropPacer, "poll", lambda *_: size)
    await house.peers.make_room()
    await house.second()


def owed(house, name):
    return list(house.storage.feedlog.owed(house.peers[name].number))


async def test_a_redis_outage_does_not_add_up_drops_that_cannot_be_applied(house, monkeypatch):
    await house.add("east")
    await house.offer("a", "b", "c", "d")
    for _ in range(3):
        await house.second()
    house.redis.away = True
    for _ in range(4):
        await make_room(house, monkeypatch, 1)
    house.redis.away = False
    house.spill.tell(Change.AVAILABLE)
    await house.second()
    assert owed(house, "east") == [1, 2, 3]


async def test_a_reattached_peer_loses_only_as_much_as_is_needed(house, monkeypatch):
    await house.add("east", "west")
    await house.offer("a", "b", "c", "d")
    await house.add("east")
    await house.second()
    await house.second()
    await make_room(house, monkeypatch, GIB)
    await house.add("east", "west")
    await make_room(house, monkeypatch, 1)
    assert owed(house, "west") == [1, 2, 3]


async def test_the_headroom_excludes_the_space_of_detached_peers(house, monkeypatch):
    await house.add("west")
    await house.offer(*map(str, range(100)))
    await house.add("east")
    await house.offer("new")
    for _ in range(3):
        await house.second()
    free = RESERVE + house.storage.store.stats.live_bytes // 10
    monkeypatch.setattr(ArticleStorage, "disk_free", free)
    for _ in range(20):
        await house.peers.make_room()
        await house.second()
    assert owed(house, "east") == [100]
