"""The NNTP listener's limits and statistics per feeder, remembered rejections and batching, over real sockets."""

import asyncio
import socket
from contextlib import asynccontextmanager

import pytest
import uvloop

from forebay.outfeed.incoming import listener as module
from forebay.outfeed.incoming.access import ListenerAccess
from forebay.outfeed.incoming.intake import IntakeResult, Verdict
from forebay.outfeed.incoming.listener import Listener, ListenerSettings
from forebay.outfeed.pages.status_data import feeder_stats
from forebay.outfeed.pages.status_page import status_html
from forebay.runtime.security.secret import Secret
from support.common.eventually import eventually
from support.outfeed.nntp import NntpSender
from support.outfeed.recording_intake import RecordingIntake, articles, takethis

pytestmark = pytest.mark.slow
new_event_loop = uvloop.new_event_loop


@asynccontextmanager
async def serving(intake=None, **settings):
    listener = Listener(intake or RecordingIntake(), ListenerSettings(port=0, **settings))
    await listener.start()
    try:
        yield listener
    finally:
        await listener.drain("end of test")


async def greeting(port, source):
    reader, writer = await asyncio.open_connection("127.0.0.1", port, local_addr=(source, 0))
    line = await reader.readline()
    writer.close()
    return line[:3]


async def log_in(sender, user):
    await sender.command(b"AUTHINFO USER " + user)
    return (await sender.command(b"AUTHINFO PASS secret"))[:3]


async def test_address_at_its_connection_limit_does_not_block_other_addresses():
    async with serving(connections_per_feeder=1) as listener:
        async with NntpSender(listener.port):
            assert [await greeting(listener.port, source) for source in ("127.0.0.1", "127.0.0.2")] == [b"400", b"200"]
        assert "127.0.0.1 already has 1 connection:" in listener.refusal
        await eventually(lambda: not listener.connected)
        assert await greeting(listener.port, "127.0.0.1") == b"200"


@pytest.mark.quick
async def test_users_at_one_address_have_separate_connection_limits():
    access = ListenerAccess(passwords=dict.fromkeys(("east", "west"), Secret("secret")))
    async with serving(connections_per_feeder=1, access=access) as listener, NntpSender(listener.port) as first:
        assert await log_in(first, b"east") == b"281"
        for user, reply in ((b"east", b"400"), (b"west", b"281")):
            async with NntpSender(listener.port) as other:
                assert await log_in(other, user) == reply
        assert {each.name: each.refused_connections for each in listener.feeders}["east"] == 1


async def test_feeder_stats_count_connections_outcomes_and_bytes():
    (article,) = articles(1)
    check = b"CHECK " + article.message_id
    async with serving() as listener, NntpSender(listener.port) as sender:
        await sender.take_this([article] * 3)
        await sender.command(check)
        stats = feeder_stats(listener.feeders)
    outcomes = {"accepted": 1, "refused": 1, "rejected": 2, "deferred": 0}
    received = len(takethis([article] * 3) + check) + 2
    assert stats == [
        {"name": "127.0.0.1", "connections": 1, "refused_connections": 0, **outcomes, "received_bytes": received}
    ]
    assert "127.0.0.1" in status_html("hub", [], stats)


async def test_a_rejected_article_is_not_requested_again_until_the_settings_change():
    invalid, oversized = articles(1)[0], articles(2, 2000)[1]
    intake = RecordingIntake()
    intake.judge = lambda _: IntakeResult(Verdict.REJECTED, "header Date is missing", invalid.message_id)
    async with serving(intake, max_article_bytes=1000) as listener, NntpSender(listener.port) as sender:
        await sender.take_this([invalid, oversized])
        for article in (invalid, oversized):
            replies = [await sender.command(verb + article.message_id) for verb in (b"CHECK ", b"IHAVE ", b"STAT ")]
            assert [reply[:3] for reply in replies] == [b"438", b"435", b"430"]
        listener.apply(listener.settings)
        assert (await sender.command(b"CHECK " + invalid.message_id)).startswith(b"238")


async def test_articles_that_arrive_during_a_commit_share_the_next_one():
    intake, offered = RecordingIntake(), articles(6)
    intake.open.clear()
    async with serving(intake) as listener, NntpSender(listener.port) as sender:
        for count, article in enumerate(offered, 1):
            sender.writer.write(takethis([article]))
            await eventually(lambda count=count: listener.counts.bytes_read == len(takethis(offered[:count])))
        intake.open.set()
        assert [await sender.line() for _ in offered] == [b"239 " + article.message_id for article in offered]
    assert intake.batches == [1, 5]


async def test_stalled_connection_is_closed_when_the_memory_limit_is_reached(monkeypatch):
    monkeypatch.setattr(module, "MAX_BUFFERED_BYTES", 15_000)
    first, second = articles(2, 10_000)
    async with serving() as listener, NntpSender(listener.port) as stalled, NntpSender(listener.port) as active:
        stalled.writer.write(takethis([first])[:-5])
        await eventually(lambda: listener.counts.bytes_read == len(takethis([first])) - 5)
        await asyncio.sleep(0.01)  # the event loop's clock counts milliseconds
        active.writer.write(takethis([second])[:-5])
        await eventually(lambda: listener.refusal)
        assert (await stalled.line()).startswith(b"400")
        active.writer.write(takethis([second])[-5:])
        assert await active.line() == b"239 " + second.message_id
        assert await active.take_this([first]) == [b"239 " + first.message_id]


async def test_a_closed_connection_returns_its_share_of_the_memory_limit(monkeypatch):
    monkeypatch.setattr(module, "MAX_BUFFERED_BYTES", 15_000)
    partial = takethis(articles(1, 10_000))[:-5]
    async with serving() as listener:
        for _ in range(2):
            async with NntpSender(listener.port) as sender:
                sender.writer.write(partial)
            await eventually(lambda: not listener.connected)
        assert (listener.counts.bytes_read, listener.refusal) == (2 * len(partial), "")


async def test_reading_pauses_while_all_connections_together_await_too_many_verdicts(monkeypatch):
    monkeypatch.setattr(module, "MAX_TOTAL_PENDING_BYTES", 1)
    intake, offered = RecordingIntake(), articles(2)
    intake.open.clear()
    async with serving(intake) as listener, NntpSender(listener.port) as sender:
        sender.writer.write(takethis(offered[:1]))
        await eventually(lambda: intake.batches)
        sender.writer.write(takethis(offered[1:]))
        async with NntpSender(listener.port) as other:
            await other.command(b"DATE")
        bytes_read = listener.counts.bytes_read
        intake.open.set()
        assert [await sender.line() for _ in offered] == [b"239 " + article.message_id for article in offered]
    assert bytes_read == len(takethis(offered[:1]) + b"DATE\r\n")


async def test_a_feeder_that_reads_no_replies_does_not_block_a_shutdown(monkeypatch):
    monkeypatch.setattr(module, "CLOSE_SECONDS", 0.05)
    monkeypatch.setattr("forebay.outfeed.incoming.nntp_server.HELP", b"x" * (16 << 20))
    async with serving() as listener:
        with socket.create_connection(("127.0.0.1", listener.port)) as feeder:
            feeder.sendall(b"HELP\r\n")
            await eventually(lambda: listener.counts.bytes_read)
            async with asyncio.timeout(30):
                await listener.drain("shutting down")
        assert not listener.connected
