"""The size and age limits of a backlog hold wherever its articles wait. The test articles have 1,000 + seq bytes."""

from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from forebay.outfeed.peering import dead_letters
from forebay.outfeed.peering.loss_reporter import REPORT_SECONDS, LossReporter
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Entry, Kind
from support.outfeed.flow_settings import configure
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE

THREE_ARTICLES = 3500


async def in_redis(peer):
    await peer.offer(6)


async def in_memory(peer):
    peer.up()
    await peer.offer(6)


async def read_back(peer):
    await peer.offer(6)
    await peer.run_until_idle()
    peer.up()


async def deferred(peer):
    await in_memory(peer)
    peer.take()
    peer.settle(Outcome.DEFERRED)


async def delayed(peer):
    await configure(peer, delay=10)
    await peer.offer(6)


async def without_redis(peer):
    peer.redis.unavailable = True
    await peer.offer(2)
    await peer.run_until_idle()
    await peer.offer(4)


async def in_unavailable_redis(peer):
    await deferred(peer)
    await peer.run_until_idle()
    peer.redis.unavailable = True
    peer.backlog.wake()


everywhere = pytest.mark.parametrize(
    "wait", [in_redis, in_memory, read_back, deferred, delayed, without_redis, in_unavailable_redis]
)


async def deliver(peer):
    peer.on_redis_available()
    peer.clock.advance(MIN_DEFERRED_AGE + 1)
    peer.feed.poll()
    # A batch that expires whole ends `send_all`, where a connection would be woken for the next.
    sent = await peer.send_all() + await peer.send_all()
    counters = peer.feed.counters
    assert (counters.queued, counters.deferred, counters.imbalance, peer.feed.article_bytes) == (0, 0, 0, 0)
    return sorted(sent)


@everywhere
async def test_the_size_limit_drops_the_oldest_articles(peer, wait):
    await wait(peer)
    await peer.run_until_idle()
    assert peer.feed.article_bytes == 6015
    await configure(peer, max_article_bytes=THREE_ARTICLES)
    assert (peer.feed.article_bytes, peer.feed.counters.dropped) == (3012, {"limit-article-bytes": 3})
    assert len(await peer.flush()) == 3
    assert await deliver(peer) == [3, 4, 5]


@pytest.mark.quick("in_memory")
@everywhere
async def test_a_cutoff_drops_the_articles_before_it(peer, wait):
    await wait(peer)
    await peer.run_until_idle()
    peer.feed.trimmer.cutoff = 2
    await configure(peer)
    assert peer.feed.counters.dropped == {"disk-full": 2}
    assert await deliver(peer) == [2, 3, 4, 5]
    assert peer.feed.trimmer.cutoff == 0


@pytest.mark.quick("in_redis")
@everywhere
async def test_an_article_beyond_the_maximum_age_is_not_sent(peer, wait):
    await wait(peer)
    await configure(peer, max_age=15)
    assert await deliver(peer) == []
    assert peer.feed.counters.expired == 6


async def test_the_delay_does_not_count_towards_the_age(peer):
    await configure(peer, delay=MIN_DEFERRED_AGE, max_age=15)
    await peer.offer(2)
    assert await deliver(peer) == [0, 1]


async def test_byte_limit_does_not_drop_articles_in_flight(peer):
    await in_memory(peer)
    peer.take(4)
    await configure(peer, max_article_bytes=THREE_ARTICLES)
    assert list(peer.log.owed(peer.number)) == [0, 1, 2, 3]


@pytest.mark.parametrize("restart", ["stop", "crash"])
async def test_byte_counts_survive_a_restart_with_dead_letters_counted_separately(peer, restart):
    peer.feed.settler.poison.limits = replace(peer.limits, failures=1)
    await in_memory(peer)
    peer.take(3)
    peer.settle(Outcome.ACCEPTED, [0])
    peer.settle(Outcome.FAILED, reply="500 no")
    await peer.run_until_idle()
    assert (peer.feed.article_bytes, peer.feed.counters.dead_bytes) == (3012, 2003)
    await peer.flush()
    await getattr(peer, restart)()
    await peer.start()
    await peer.run_until_idle()
    assert (peer.feed.article_bytes, peer.feed.counters.dead_bytes) == (3012, 2003)
    await dead_letters.replay(peer, dead_letters.DeadLetterFilter())
    assert (peer.feed.article_bytes, peer.feed.counters.dead_bytes) == (5015, 0)


@pytest.fixture
async def failed(peer):
    """A peer whose articles 1 to 3 are dead letters, while 0 is deferred, and 4 and 5 are queued."""
    peer.feed.settler.poison.limits = replace(peer.limits, failures=1)
    await in_memory(peer)
    peer.take(4)
    peer.settle(Outcome.DEFERRED, [0])
    peer.settle(Outcome.FAILED, reply="500 no")
    await peer.run_until_idle()
    return peer


def assert_kept(peer, seqs, dead):
    counters = peer.feed.counters
    assert list(peer.log.owed(peer.number)) == seqs
    assert (counters.dead_kept, peer.spool.state.dead.entries, counters.imbalance) == (dead, dead, 0)
    assert counters.owed == len(seqs) - dead


async def test_size_limit_drops_dead_letters_first(failed):
    await configure(failed, max_article_bytes=4500)
    assert_kept(failed, [0, 3, 4, 5], dead=1)
    assert failed.feed.counters.dropped == {"limit-article-bytes": 2}


async def test_damaged_dead_letter_does_not_stop_the_trimming(failed):
    failed.spool.streams.dead.insert(0, Entry(b"0-1", b"short"))
    await configure(failed, max_article_bytes=4500)
    assert failed.backlog.error is None
    assert failed.spilled(Kind.DEAD) == [3]
    assert failed.feed.counters.dropped == {"limit-article-bytes": 2}


async def test_entry_limit_covers_dead_letters(failed):
    failed.spool.settings = replace(failed.spool.settings, limit_bytes=failed.spool.state.total.bytes - 1)
    await configure(failed)
    assert_kept(failed, [0, 2, 3, 4, 5], dead=2)


@pytest.mark.parametrize("outcome", [Outcome.FAILED, Outcome.DEFERRED])
async def test_size_limit_covers_failed_articles_that_cannot_be_written_to_redis(peer, outcome):
    peer.feed.settler.poison.limits = replace(peer.limits, failures=1)
    peer.redis.unavailable = True
    await in_memory(peer)
    peer.take(4)
    peer.settle(outcome, reply="500 no")
    await peer.run_until_idle()
    await configure(peer, max_article_bytes=2500)
    assert_kept(peer, [4, 5], dead=0)


async def test_dead_letters_expire(failed):
    await configure(failed, max_age=2)
    assert_kept(failed, [0, 1, 2, 3, 4, 5], dead=3)
    failed.clock.advance(3)
    await configure(failed)
    assert_kept(failed, [0, 4, 5], dead=0)


@pytest.mark.parametrize("outage", [False, True])
async def test_full_disk_drops_dead_letters_with_or_without_redis(failed, outage):
    failed.redis.unavailable = outage
    await configure(failed)
    failed.feed.trimmer.cutoff = 3
    await configure(failed)
    assert failed.feed.counters.dropped == {"disk-full": 3}
    failed.on_redis_available()
    await configure(failed)
    assert_kept(failed, [3, 4, 5], dead=1)


async def test_losses_are_logged_once_a_minute_and_reported_for_a_while(peer):
    now = 0
    reporter = LossReporter("east", peer.feed.counters, lambda: now)
    with capture_logs() as logs:
        for _ in range(3):
            peer.feed.counters.drop(2, "disk-full")
            reporter.poll()
            now += 1
        now = 60
        reporter.poll()
    assert ([entry["articles"] for entry in logs], reporter.reasons) == ([2, 4], {"disk-full"})
    now = 2 + REPORT_SECONDS
    reporter.poll()
    assert not reporter.reasons
