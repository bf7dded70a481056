"""The connection against a peer that gives the answers a real server seldom gives."""

import asyncio
import socket
from collections import Counter

import pytest
import uvloop

from forebay.outfeed.sending.connection import Connection, ConnectionSettings
from forebay.outfeed.sending.feed import Outcome
from integration.outfeed.sending.polled import polled_connection, wait_closed, wait_settled
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.recording_feed import RecordingFeed, tokens

pytestmark = pytest.mark.slow

new_event_loop = uvloop.new_event_loop
"""The loop that the services use."""

COUNT = 100
IDS = [token.message_id for token in tokens(COUNT)]


@pytest.fixture
def feed():
    return RecordingFeed(tokens(COUNT))


async def stored_ids(peer):
    """Stop the peer and return the message-ids that it stored."""
    await peer.stop()
    return peer.have


async def test_all_articles_reach_the_peer_in_order(fake_peer, feed):
    peer = await fake_peer("ok")
    async with polled_connection(feed, peer.port, window=7):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}
    await peer.stop()
    assert [message_id for message_id, _ in peer.replies("TAKETHIS")] == IDS


async def test_articles_that_the_peer_already_has_are_settled_as_refused(fake_peer, feed):
    peer = await fake_peer("ok")
    async with polled_connection(feed, peer.port):
        await wait_settled(feed, COUNT)
    again = RecordingFeed(tokens(COUNT))
    async with polled_connection(again, peer.port):
        assert set((await wait_settled(again, COUNT)).values()) == {Outcome.REFUSED}


async def test_one_poison_article_does_not_stop_the_others(fake_peer, feed):
    peer = await fake_peer("501", "--match", "<3@")
    async with polled_connection(feed, peer.port):
        outcomes = await wait_settled(feed, COUNT)
    assert [message_id for message_id, outcome in outcomes.items() if outcome is Outcome.FAILED] == [b"<3@t>"]
    assert await stored_ids(peer) == set(IDS) - {b"<3@t>"}


async def test_articles_answered_with_431_are_settled_as_deferred(fake_peer, feed):
    peer = await fake_peer("431", "--after", 10)
    async with polled_connection(feed, peer.port):
        outcomes = await wait_settled(feed, COUNT)
    assert Counter(outcomes.values()) == {Outcome.DEFERRED: 10, Outcome.ACCEPTED: COUNT - 10}
    assert await stored_ids(peer) == set(IDS[10:])


@pytest.mark.parametrize(("mode", "outcome"), [("403", Outcome.DEFERRED), ("take431", Outcome.REJECTED)])
async def test_error_reply_to_takethis_affects_only_that_article(fake_peer, feed, mode, outcome):
    peer = await fake_peer(mode, "--match", "<7@")
    async with polled_connection(feed, peer.port):
        outcomes = await wait_settled(feed, COUNT)
    assert outcomes.pop(b"<7@t>") is outcome
    assert set(outcomes.values()) == {Outcome.ACCEPTED}
    assert await stored_ids(peer) == set(IDS) - {b"<7@t>"}


async def test_a_peer_that_does_not_stream_is_fed_by_ihave(fake_peer, feed):
    peer = await fake_peer("nostream")
    async with polled_connection(feed, peer.port) as connection:
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}
        assert not connection.streams
    assert await stored_ids(peer) == set(IDS)
    assert len(peer.replies("IHAVE")) >= COUNT
    assert not peer.replies("CHECK")


async def test_ihave_is_used_when_streaming_is_disabled(fake_peer, feed):
    peer = await fake_peer("ok")
    async with polled_connection(feed, peer.port, streaming=False):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}
    assert await stored_ids(peer) == set(IDS)
    assert not peer.replies("CHECK")
    assert not peer.replies("MODE")


async def test_ihave_answered_with_436_is_settled_as_deferred(fake_peer, feed):
    peer = await fake_peer("431", "--after", 10)
    async with polled_connection(feed, peer.port, streaming=False):
        outcomes = await wait_settled(feed, COUNT)
    assert Counter(outcomes.values()) == {Outcome.DEFERRED: 10, Outcome.ACCEPTED: COUNT - 10}


async def test_slow_peer_does_not_time_out_while_it_keeps_replying(fake_peer):
    peer = await fake_peer("slow", "--delay", 0.05)
    feed = RecordingFeed(tokens(20))
    connection = Connection(feed, ConnectionSettings(response_timeout=1))
    loop = asyncio.get_running_loop()
    # Each article waits a second for its answer. Polls are timed from the latest answer, so a stall is no silence.
    feed.on_settle = lambda: loop.call_soon(connection.poll, loop.time() + 0.9)
    await connection.connect("127.0.0.1", peer.port)
    try:
        assert list((await wait_settled(feed, 20)).values()) == [Outcome.ACCEPTED] * 20
    finally:
        connection.close("end of test")


async def test_connection_times_out_when_the_peer_sends_no_greeting(fake_peer, feed):
    peer = await fake_peer("slow", "--delay", 30)
    async with polled_connection(feed, peer.port, connect_timeout=1):
        assert await wait_closed(feed) == "no greeting within 1 s"


@pytest.mark.parametrize(
    ("mode", "reason"),
    [
        ("close", "the peer closed the connection"),
        ("400", "greeted with: 400 come back later"),
        ("502", "greeted with: 502 no permission"),
    ],
)
async def test_missing_or_negative_greeting_closes_the_connection_without_sending(fake_peer, feed, mode, reason):
    peer = await fake_peer(mode)
    async with polled_connection(feed, peer.port):
        assert await wait_closed(feed) == reason
    assert len(feed.waiting) == COUNT
    assert not feed.settled


async def test_articles_requeued_by_a_dropped_connection_are_sent_on_the_next(fake_peer):
    peer = await fake_peer("drop", "--after", 50)
    waiting, seen = tokens(COUNT), set()
    while waiting:
        feed = RecordingFeed(waiting)
        async with polled_connection(feed, peer.port, window=20):
            await wait_settled(feed, len(waiting))
        assert feed.settled
        assert seen.isdisjoint(feed.outcomes)
        seen |= feed.outcomes.keys()
        waiting = feed.requeued + feed.waiting
        assert waiting == sorted(waiting, key=lambda token: token.seq)
    assert seen == await stored_ids(peer) == set(IDS)


async def test_graceful_close_settles_in_flight_articles_and_sends_quit(fake_peer, feed):
    peer = await fake_peer("ok")
    async with polled_connection(feed, peer.port, window=10) as connection:
        await feed.is_up.wait()
        connection.close("shutting down", 30)
        assert await wait_closed(feed) == "shutting down"
    await eventually(lambda: peer.replies("QUIT") == [(b"", "205")])
    assert not feed.requeued
    assert len(await stored_ids(peer)) + len(feed.waiting) == COUNT


async def test_large_articles_are_accepted_by_the_peer(fake_peer):
    peer = await fake_peer("ok")
    feed = RecordingFeed(tokens(20, size=900_000), size=900_000)
    async with polled_connection(feed, peer.port):
        assert set((await wait_settled(feed, 20)).values()) == {Outcome.ACCEPTED}


async def test_refused_connection_is_reported_as_the_close_reason(feed):
    port = free_port()
    async with polled_connection(feed, port):
        reason = await wait_closed(feed)
    assert reason == f"cannot connect to 127.0.0.1 port {port}: [Errno 111] Connection refused"


@pytest.fixture
def unresponsive_port():
    """A port where connections stay half open."""
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        server.listen(0)
        with socket.create_connection(server.getsockname()):
            yield server.getsockname()[1]


async def test_connect_times_out_when_the_peer_does_not_accept(feed, unresponsive_port):
    async with polled_connection(feed, unresponsive_port, connect_timeout=0.2):
        assert await wait_closed(feed) == f"no connection to 127.0.0.1 port {unresponsive_port} within 0.2 s"


async def test_canceled_connect_is_reported_as_the_close_reason(feed, unresponsive_port):
    connecting = asyncio.create_task(Connection(feed, ConnectionSettings()).connect("127.0.0.1", unresponsive_port))
    await asyncio.sleep(0)
    connecting.cancel()
    assert await wait_closed(feed) == "connecting was cancelled"
    assert connecting.cancelled()
