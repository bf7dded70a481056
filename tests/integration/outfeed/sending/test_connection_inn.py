"""The connection against a real INN."""

import pytest

from forebay.outfeed.sending.feed import Outcome
from integration.outfeed.sending.polled import polled_connection, wait_closed, wait_settled
from support.outfeed.articles import without_path
from support.outfeed.recording_feed import RecordingFeed, article, tokens

pytestmark = pytest.mark.slow

# On asyncio's own loop: a program that uvloop starts inherits the far ends of its own pipes and passes them on. innd,
# which stays behind when the script that started it ends, would keep them open, and the script never seems to end.

COUNT = 100


@pytest.fixture
def feed():
    return RecordingFeed(tokens(COUNT))


async def test_articles_reach_innd_byte_for_byte(inn, feed):
    async with polled_connection(feed, inn.port):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}
    assert {message_id: without_path(wire) for message_id, wire in inn.stored().items()} == {
        token.message_id: without_path(article(token.message_id)) for token in tokens(COUNT)
    }


async def test_innd_refuses_articles_offered_a_second_time(inn, feed):
    async with polled_connection(feed, inn.port):
        await wait_settled(feed, COUNT)
    again = RecordingFeed(tokens(COUNT))
    async with polled_connection(again, inn.port):
        assert set((await wait_settled(again, COUNT)).values()) == {Outcome.REFUSED}


async def test_large_articles_are_stored_by_innd(inn):
    feed = RecordingFeed(tokens(5, size=900_000), size=900_000)
    async with polled_connection(feed, inn.port):
        assert set((await wait_settled(feed, 5)).values()) == {Outcome.ACCEPTED}
    assert {len(wire) > 900_000 for wire in inn.stored().values()} == {True}


async def test_articles_of_unknown_groups_are_rejected(inn, feed):
    whole = feed.bodies
    feed.bodies = lambda ids: [body.replace(b"test.feed", b"no.such.group") for body in whole(ids)]
    async with polled_connection(feed, inn.port):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.REJECTED}


async def test_articles_offered_to_a_paused_innd_are_deferred(inn, feed):
    await inn.pause()
    async with polled_connection(feed, inn.port):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.DEFERRED}


async def test_throttled_innd_greets_with_400_and_gets_no_articles(inn, feed):
    await inn.throttle()
    async with polled_connection(feed, inn.port):
        assert (await wait_closed(feed)).startswith("greeted with: 400 ")
    assert len(feed.waiting) == COUNT


async def test_no_article_is_lost_when_innd_is_throttled_during_a_feed(inn, feed):
    async with polled_connection(feed, inn.port) as connection:
        await wait_settled(feed, COUNT)
        await inn.throttle()
        feed.waiting = tokens(COUNT, first=COUNT)
        connection.wake()
        await wait_settled(feed, 2 * COUNT)
    message_ids = [*feed.outcomes, *feed.returned, *(token.message_id for token in feed.waiting)]
    assert sorted(message_ids) == sorted(token.message_id for token in tokens(2 * COUNT))
