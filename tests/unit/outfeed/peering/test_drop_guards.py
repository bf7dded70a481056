"""The cases in which a limit or a purge must not drop a peer's articles. Redis and the connections are fakes."""

from dataclasses import replace

import pytest

from forebay.common.errors import UnavailableError
from forebay.outfeed.peering import dead_letters
from forebay.outfeed.peering.dead_letters import DeadLetterFilter
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import DeadLetter, Kind, SpillUnavailableError
from support.outfeed.feed_logs import message_id, token
from support.outfeed.flow_settings import configure
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE


def owed(peer):
    return list(peer.log.owed(peer.number))


def set_age_of_article(peer, seq, seconds):
    """Stop the clock at that time after the article's arrival."""
    context = replace(peer.feed._context, now=lambda: token(seq, seq).arrival + int(seconds * 1000))
    peer.feed._context = peer.feed.settler._context = context


async def send(peer, count, outcome):
    peer.up()
    await peer.offer(count)
    peer.take()
    peer.settle(outcome, reply="500 no" if outcome is Outcome.FAILED else "431 later")
    await peer.run_until_idle()


@pytest.fixture
async def failed(peer):
    """A peer whose articles 0 to 2 are dead letters."""
    peer.feed.settler.poison.limits = DeadLetterPolicy(failures=1)
    await send(peer, 3, Outcome.FAILED)
    return peer


async def test_only_articles_that_arrived_before_the_age_limit_expire(peer):
    await peer.offer(3)
    set_age_of_article(peer, 1, 10)
    await configure(peer, max_age=10)
    assert (await peer.send_all(), peer.feed.counters.expired) == ([1, 2], 1)


async def test_only_dead_letters_that_arrived_before_the_age_limit_expire(failed):
    set_age_of_article(failed, 1, 10)
    await configure(failed, max_age=10)
    assert owed(failed) == failed.spilled(Kind.DEAD) == [1, 2]


async def test_only_deferrals_beyond_their_age_limit_are_dead_lettered(peer):
    peer.feed.settler.poison.limits = DeadLetterPolicy(deferral_age=10)
    set_age_of_article(peer, 1, 10)
    await send(peer, 3, Outcome.DEFERRED)
    assert (peer.spilled(Kind.DEAD), peer.spilled(Kind.DEFERRED)) == ([0], [1, 2])


async def test_size_limit_drops_only_the_excess_of_parked_articles(peer):
    peer.redis.room = 0
    await send(peer, 4, Outcome.DEFERRED)
    await configure(peer)
    assert len(peer.feed.parked) == 4
    await configure(peer, max_article_bytes=peer.feed.kept_bytes - 1)
    peer.clock.advance(MIN_DEFERRED_AGE)
    peer.feed.poll()
    assert sorted(await peer.send_all()) == [1, 2, 3]


async def test_trimming_a_redundant_entry_does_not_release_its_article_in_flight(peer):
    peer.up()
    await peer.offer(2)
    peer.take(1)
    await peer.spool.append(Kind.BACKLOG, [peer.in_flight[0].encode()])
    peer.feed.trimmer.cutoff = 1
    await peer.feed.trim()
    assert (peer.spilled(), owed(peer)) == ([], [0, 1])


async def test_purging_a_redundant_dead_letter_does_not_release_its_article_in_flight(peer):
    peer.up()
    await peer.offer(1)
    peer.take()
    await peer.spool.dead_letter([DeadLetter(peer.in_flight[0].encode(), "500 no", 1, 0)])
    assert await dead_letters.purge(peer, DeadLetterFilter()) == 0
    assert (peer.spilled(), owed(peer)) == ([], [0])


@pytest.mark.parametrize(
    ("selection", "kept"),
    [(DeadLetterFilter(frozenset({message_id(1)})), [0, 2]), (DeadLetterFilter(reason="quota"), [0, 1, 2])],
)
async def test_purge_keeps_the_dead_letters_that_are_not_selected(failed, selection, kept):
    await dead_letters.purge(failed, selection)
    assert owed(failed) == failed.spilled(Kind.DEAD) == kept


async def test_purge_is_refused_while_the_backlog_is_unavailable(failed):
    failed.backlog.error = SpillUnavailableError("the connection was lost")
    with pytest.raises(UnavailableError):
        await dead_letters.purge(failed, DeadLetterFilter())
    assert owed(failed) == [0, 1, 2]
