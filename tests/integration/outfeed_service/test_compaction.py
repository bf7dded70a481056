"""A job compacts a peer's spool while the service feeds that peer."""

import asyncio
from collections import Counter
from functools import partial
from random import Random

import pytest

from forebay.outfeed.article_ref import ArticleRef
from forebay.spill import TlsFiles
from forebay.spill.compaction import Compactor
from forebay.spill.keys import USERS_KEY
from integration.outfeed_service.waiting import (
    has_deferred,
    has_no_streams,
    has_spilled,
    ids,
    log_backlog_is_empty,
    stores_bodies,
    streams,
)
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic
from support.outfeed.server import IDENTITY
from support.spill.compacting import CrashingClient, KilledError, article_selector, compact, stage
from support.spill.packing import compaction_task, run_compaction
from support.suite.cases import long_except

pytestmark = pytest.mark.slow

SMALL = {"rotateBytes": "4KB", "rotateAge": "1s"}
BYTES = 4000


@pytest.fixture
async def service(outfeed, peer):
    """A running outfeed whose only peer is down."""
    await peer.stop()
    outfeed.peer("away", peer.port, backlog=SMALL, window=10, queue={"size": 40}, deferral={"minAge": "2s"})
    await outfeed.start()
    return outfeed


@pytest.fixture
async def compactor(service, redis):
    with Compactor.connect(redis.url, "outfeed", service.uids[f"Outfeed/{IDENTITY[1]}"]) as connected:
        yield connected


def owner(outfeed) -> str:
    return outfeed.uids["Peerfeed/away"]


async def spill(outfeed, redis, articles, segments=3):
    """Offer articles until there are closed segments and an open one, and return those articles."""
    offered = 0
    # Streams age by the Redis clock and rotate only on an append, so pause between offers.
    while len(await streams(redis, ("B:",))) < segments:
        await outfeed.offer(articles[offered : offered + 100])
        offered += 100
        await eventually(partial(has_spilled, outfeed, "away", offered))
        await asyncio.sleep(0.5)
    return articles[:offered]


def token_filter(articles):
    """Return a predicate that matches the tokens of these articles."""
    names = set(ids(articles))

    def is_named(token: ArticleRef) -> bool:
        return token.message_id in names

    return is_named


async def test_compaction_during_a_resend_preserves_all_articles_and_their_order(service, peer, redis, compactor):
    articles = await spill(service, redis, list(synthetic(2000, 500)))
    peer.silent = True
    await peer.start()
    await eventually(lambda: len(peer.offered) == 10)
    assert "R" in await streams(redis)
    commit = await asyncio.to_thread(compact, compactor, owner(service), article_selector(), BYTES)
    assert commit.done
    peer.silent = False
    peer.cut()
    counters = await service.drained("away")
    assert list(dict.fromkeys(peer.offered)) == ids(articles)
    assert (counters.accepted, counters.offered) == (len(articles), len(articles))
    assert not peer.repeats
    await eventually(lambda: has_no_streams(redis))
    await service.emptied()


async def test_resend_stream_can_be_split_within_the_articles_in_flight(service, peer, redis, compactor):
    articles = await spill(service, redis, list(synthetic(100, 500)), segments=1)
    peer.silent = True
    await peer.start()
    await eventually(lambda: len(peer.offered) == 10)
    compactor.seal(owner(service))
    compactor.split_resend(owner(service), keep=3)
    assert compact(compactor, owner(service), article_selector(token_filter(articles[60:])), BYTES).done
    peer.silent = False
    peer.cut()
    counters = await service.drained("away")
    assert (counters.accepted, counters.expired) == (60, 40)
    assert peer.articles.keys() == set(ids(articles[:60]))
    await service.emptied()


async def test_peer_gets_every_article_once_despite_repeated_compactions(service, peer, compactor, redis):
    """Run two jobs at a time, killing some, while articles are offered and sent."""
    articles = list(synthetic(3000, 500))
    before = await spill(service, redis, articles)
    finished, committed = asyncio.Event(), asyncio.Event()
    jobs = [
        asyncio.create_task(keep_compacting(service, redis.url, number, finished, committed)) for number in range(2)
    ]
    # The peer could otherwise drain the backlog before any job has committed.
    await eventually(committed.is_set)
    await peer.start()
    for first in range(len(before), len(articles), 50):
        await service.offer(articles[first : first + 50])
        if first % 500 == 0:
            peer.cut()
    counters = await service.drained("away", within=60)
    finished.set()
    await asyncio.gather(*jobs)
    # An article whose answer is lost with a cut connection is refused when it is offered again.
    assert counters.accepted + counters.refused == counters.offered == len(articles)
    assert counters.refused <= counters.requeued
    assert set(peer.articles) == set(ids(articles))
    assert not peer.repeats
    assert not await redis.command("KEYS", "*:L:*")
    await service.emptied()


async def keep_compacting(outfeed, url, seed, finished, committed) -> None:
    """Compact repeatedly, killing about half of the jobs midway."""
    rng = Random(seed)
    while not finished.is_set():
        client = CrashingClient(url, TlsFiles())
        client.commands_left, client.late = rng.choice([1000, rng.randrange(40)]), rng.random() < 0.5
        compactor = Compactor(client, "outfeed", outfeed.uids[f"Outfeed/{IDENTITY[1]}"])
        try:
            commit = await asyncio.to_thread(compact, compactor, owner(outfeed), article_selector(), BYTES)
            if commit.done and commit.generation > 0:
                committed.set()
        except KilledError:
            pass
        finally:
            compactor.close()
        await asyncio.sleep(0.01)


async def test_articles_dropped_by_compaction_count_as_expired_and_are_released(service, peer, redis, compactor):
    articles = await spill(service, redis, list(synthetic(2000, 500)))
    compact(compactor, owner(service), article_selector(token_filter(articles[:50])), BYTES)
    await eventually(lambda: stores_bodies(service, len(articles) - 50))
    counters = await service.counters("away")
    assert (counters.expired, counters.queued) == (50, len(articles) - 50)
    await eventually(lambda: has_no_dropped_streams(redis))
    await peer.start()
    counters = await service.drained("away")
    assert peer.offered == ids(articles[50:])
    assert (counters.accepted, counters.expired) == (len(articles) - 50, 50)
    await service.emptied()


async def test_size_limit_does_not_count_articles_that_a_compaction_has_just_dropped(service, redis, compactor):
    limit = 1_000_000
    service.children["away"]["backlog"] = SMALL | {"maxArticleBytes": limit}
    await service.applied()
    articles = await spill(service, redis, list(synthetic(2000, 500)))
    room = limit - sum(len(article.content) for article in articles)
    compact(compactor, owner(service), article_selector(token_filter(articles[:50])), BYTES)
    await service.offer(list(synthetic(1, room + 10_000, start=2000)))

    async def released():
        counters = await service.counters("away")
        return counters if counters.expired else None

    counters = await eventually(released)
    assert (counters.expired, counters.dropped) == (50, 0)


async def has_no_dropped_streams(redis) -> bool:
    return not await redis.command("KEYS", "*:L:*")


async def test_deferred_articles_that_survive_compaction_are_offered_again(service, peer, redis, compactor):
    peer.check_reply = b"431"
    service.peer_options["away"]["deferral"] = {"minAge": "1m"}
    await service.apply()
    await peer.start()
    articles = list(synthetic(500, 500))
    for first in range(0, 500, 100):
        await service.offer(articles[first : first + 100])
        await eventually(partial(has_deferred, service, "away", first + 100))
        # Articles are counted before they are written, and a stream ages from its first write.
        await eventually(partial(has_spilled, service, "away", first + 100))
        await eventually(partial(streams, redis, ("D:",)))
        await asyncio.sleep(0.5)
    assert compact(compactor, owner(service), article_selector(token_filter(articles[:20])), BYTES).done
    await eventually(lambda: has_deferred(service, "away", 480))
    peer.check_reply = b""
    service.peer_options["away"]["deferral"] = {"minAge": "1s"}
    await service.apply()
    counters = await service.drained("away")
    assert (counters.accepted, counters.expired) == (480, 20)
    assert Counter(peer.offered) == Counter(ids(articles) + ids(articles[20:]))
    await service.emptied()


@pytest.mark.parametrize("late", long_except([0.4], [0.0, 0.4, 0.8], "a further moment for the kill"))
async def test_kill_after_a_compaction_loses_only_the_dropped_articles(service, peer, redis, compactor, late):
    articles = await spill(service, redis, list(synthetic(2000, 500)))
    assert compact(compactor, owner(service), article_selector(token_filter(articles[:50])), BYTES).done
    await asyncio.sleep(late)
    await service.kill()
    await service.start()
    await peer.start()
    await service.drained("away")
    assert set(peer.offered) == set(peer.articles) == set(ids(articles[50:]))
    await eventually(lambda: has_no_dropped_streams(redis))
    await service.emptied()


async def test_articles_dropped_while_the_service_is_down_are_released_at_startup(service, peer, redis, compactor):
    articles = await spill(service, redis, list(synthetic(2000, 500)))
    await service.stop()
    assert compact(compactor, owner(service), article_selector(token_filter(articles[:50])), BYTES).done
    await service.start()
    await eventually(lambda: has_no_dropped_streams(redis))
    await peer.start()
    counters = await service.drained("away")
    assert (counters.offered, counters.expired) == (len(articles), 50)
    assert peer.offered == ids(articles[50:])
    await service.emptied()


async def test_dropped_articles_stay_dropped_when_redis_loses_the_compaction(service, peer, redis, compactor):
    articles = await spill(service, redis, list(synthetic(2000, 500)))
    compaction = stage(compactor, owner(service), article_selector(token_filter(articles[:50])), BYTES)
    compactor._client.run("WAITAOF", 1, 0, 10_000)
    before = redis.log_size()
    assert compactor.commit(*compaction).done
    await eventually(lambda: stores_bodies(service, len(articles) - 50))
    await redis.kill()
    redis.cut_log(redis.log_size() - before)
    await redis.start()
    await peer.start()
    await service.drained("away", within=60)
    assert set(peer.articles) == set(ids(articles[50:]))
    await service.emptied()


async def test_peer_purged_during_a_compaction_leaves_no_redis_keys(service, peer, redis, compactor):
    await spill(service, redis, list(synthetic(2000, 500)))
    name = owner(service)
    assert compact(compactor, name, article_selector(lambda token: token.seq < 10), BYTES).done
    compaction = stage(compactor, name, article_selector(), BYTES)
    # A fence that is still due would write its marker after the purge.
    await eventually(lambda: log_backlog_is_empty(service))
    del service.peer_options["away"]
    await service.apply()
    await service.purge_detached()
    await eventually(lambda: has_no_streams(redis))
    assert not compactor.commit(*compaction).done
    compactor.abandon([*compaction.outputs, *compaction.dropped])
    assert await eventually(lambda: is_empty(redis))


async def is_empty(redis) -> bool:
    """Whether nothing is left but the list of running services."""
    left = set(await redis.command("KEYS", "*")) - {USERS_KEY.encode()}
    assert not left, left
    return True


async def test_job_knows_a_backlog_by_the_names_of_its_outfeed_and_peer(service, compactor):
    await service.offer(synthetic(10, 500))
    await eventually(lambda: has_spilled(service, "away", 10))
    await eventually(lambda: compactor.plan(owner(service)).label == "hub/peer away")


async def test_status_counts_only_the_entries_that_a_run_can_still_pack(service, redis):
    async def reports(expected: int) -> bool:
        return (await service.status()).packable_bytes == expected

    await service.offer(synthetic(100, 500))
    await eventually(lambda: has_spilled(service, "away", 100))
    size = (await service.peers())["away"].backlog.bytes
    assert await reports(size)
    await run_compaction(compaction_task(redis.url, "outfeed", service.uids[f"Outfeed/{IDENTITY[1]}"]))
    await eventually(lambda: reports(0))
    assert (await service.peers())["away"].backlog.bytes == size
