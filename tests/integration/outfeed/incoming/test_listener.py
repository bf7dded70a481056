"""The NNTP listener over real sockets."""

import asyncio
import random
import socket
import struct
from collections.abc import AsyncIterator, Awaitable, Callable

import pytest
import uvloop

from forebay.outfeed.incoming.gathered_input import GATHER_BYTES
from forebay.outfeed.incoming.intake import IntakeResult
from forebay.outfeed.incoming.listener import MAX_PENDING_BYTES, Listener, ListenerSettings
from support.common.eventually import eventually
from support.outfeed.nntp import NntpSender
from support.outfeed.recording_intake import RecordingIntake, articles, takethis

pytestmark = pytest.mark.slow

new_event_loop = uvloop.new_event_loop


@pytest.fixture
def intake():
    return RecordingIntake()


Serve = Callable[..., Awaitable[Listener]]


@pytest.fixture
async def serve(intake) -> AsyncIterator[Serve]:
    """Start a listener with these settings."""
    started: list[Listener] = []

    async def start(**settings: object) -> Listener:
        listener = Listener(intake, ListenerSettings(port=0, **settings))
        await listener.start()
        started.append(listener)
        return listener

    yield start
    intake.open.set()
    for listener in started:
        await listener.drain("end of test")


async def test_articles_and_checks_are_answered_in_the_order_of_the_commands(serve, intake):
    listener = await serve()
    offered = articles(500)
    commands = [b"CHECK " + article.message_id + b"\r\n" + takethis([article]) for article in offered]
    async with NntpSender(listener.port) as sender:
        sender.writer.write(b"".join(commands))
        replies = [await sender.line() for _ in range(1000)]
    expected = [code + article.message_id for article in offered for code in (b"238 ", b"239 ")]
    assert replies == expected
    assert intake.stored == {article.message_id: article.wire for article in offered}


async def test_pipelined_articles_reach_the_intake_in_batches(serve, intake):
    listener = await serve()
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis(articles(300)))
        assert [(await sender.line())[:3] for _ in range(300)] == [b"239"] * 300
    assert len(intake.batches) < 30


async def test_window_that_arrives_in_parts_is_committed_once_it_is_complete(serve, intake, monkeypatch):
    monkeypatch.setattr("forebay.outfeed.incoming.listener.GATHER_SECONDS", 600)
    listener = await serve()
    offered = articles(40)
    async with NntpSender(listener.port) as sender, asyncio.timeout(30):
        sender.writer.write(takethis(offered[:20]))
        assert [(await sender.line())[:3] for _ in range(20)] == [b"239"] * 20
        for first in range(20, 40, 4):
            before = listener.counts.bytes_read
            sender.writer.write(takethis(offered[first : first + 4]))
            await eventually(lambda before=before: listener.counts.bytes_read > before)
        assert [(await sender.line())[:3] for _ in range(20)] == [b"239"] * 20
    assert intake.batches == [20, 20]


async def test_window_that_stays_incomplete_is_answered(serve):
    listener = await serve()
    offered = articles(23)
    async with NntpSender(listener.port) as sender:
        for window in (offered[:20], offered[20:]):
            sender.writer.write(takethis(window))
            assert [(await sender.line())[:3] for _ in window] == [b"239"] * len(window)


async def test_check_waits_only_for_the_articles_before_it(serve, intake):
    listener = await serve()
    intake.open.clear()
    async with NntpSender(listener.port) as sender, NntpSender(listener.port) as other, asyncio.timeout(30):
        sender.writer.write(b"CHECK <before@b>\r\n" + takethis(articles(1)) + b"CHECK <after@b>\r\n")
        assert await sender.line() == b"238 <before@b>"
        other.writer.write(b"CHECK <other@b>\r\n")
        assert await other.line() == b"238 <other@b>"
        assert listener.counts.answers[b"238"] == 2
        intake.open.set()
        assert [await sender.line() for _ in range(2)] == [b"239 <0@forebay.example>", b"238 <after@b>"]


async def test_listener_keeps_reading_while_verdicts_are_pending(serve, intake):
    listener = await serve()
    intake.open.clear()
    first, second = articles(2, GATHER_BYTES)
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis([first]))
        await eventually(lambda: len(intake.batches) == 1)
        sender.writer.write(takethis([second]) + b"DATE\r\n" + b" " * GATHER_BYTES)
        await eventually(lambda: len(intake.batches) == 2)
        intake.open.set()
        assert [(await sender.line())[:3] for _ in range(3)] == [b"239", b"239", b"111"]


async def test_input_that_waits_for_a_commit_is_acknowledged_at_once(serve, intake, monkeypatch):
    acknowledged = []
    monkeypatch.setattr("forebay.outfeed.incoming.listener.acknowledge_now", acknowledged.append)
    listener = await serve()
    intake.open.clear()
    first, second = articles(2)
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis([first]))
        await eventually(lambda: intake.batches == [1])
        sender.writer.write(takethis([second]))
        await eventually(lambda: acknowledged)
        intake.open.set()
        assert [(await sender.line())[:3] for _ in range(2)] == [b"239"] * 2


async def test_listener_pauses_reading_when_too_many_bytes_await_verdicts(serve, intake):
    listener = await serve()
    intake.open.clear()
    large = articles(40, MAX_PENDING_BYTES // 10)
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis(large))
        await eventually(lambda: sum(intake.batches) >= 10)
        await asyncio.sleep(0.2)
        assert sum(intake.batches) < 20
        intake.open.set()
        assert [(await sender.line())[:3] for _ in large] == [b"239"] * len(large)


async def test_listener_pauses_reading_when_the_sender_reads_no_replies(serve):
    listener = await serve()
    reader, writer = await asyncio.open_connection("127.0.0.1", listener.port, limit=1)
    writer.write(b"HELP\r\n" * 1_000_000)
    await eventually(lambda: listener.counts.bytes_read > 100_000)
    counted = -1
    while counted != listener.counts.bytes_read:
        counted = listener.counts.bytes_read
        await asyncio.sleep(0.2)
    assert counted < 5_900_000
    writer.transport.abort()
    assert reader
    await eventually(lambda: listener.connected == 0)


async def test_ihave_accepts_a_new_article_and_refuses_a_duplicate(serve, intake):
    listener = await serve()
    (article,) = articles(1)
    async with NntpSender(listener.port) as sender:
        assert (await sender.command(b"IHAVE " + article.message_id)).startswith(b"335")
        sender.writer.write(article.wire)
        assert (await sender.line()).startswith(b"235")
        assert (await sender.command(b"IHAVE " + article.message_id)).startswith(b"435")
        assert (await sender.command(b"STAT " + article.message_id)).startswith(b"223")
    assert intake.stored == {article.message_id: article.wire}


async def test_truncated_article_is_discarded_and_other_connections_stay_open(serve, intake):
    listener = await serve()
    whole, truncated = articles(2)
    async with NntpSender(listener.port) as other:
        async with NntpSender(listener.port) as sender:
            sender.writer.write(takethis([whole]) + takethis([truncated])[:-3])
            assert (await sender.line()).startswith(b"239")
        await eventually(lambda: listener.connected == 1)
        assert (await other.command(b"DATE")).startswith(b"111")
    assert set(intake.stored) == {whole.message_id}
    assert listener.counts.truncated == 1


async def test_connection_stays_usable_after_an_oversized_article(serve, intake):
    listener = await serve(max_article_bytes=1000)
    large, small = articles(1, 500_000)[0], articles(2)[1]
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis([large, small]))
        assert b"over the limit of 1000" in await sender.line()
        assert (await sender.line()).startswith(b"239")
    assert set(intake.stored) == {small.message_id}


async def test_changed_size_limit_applies_to_open_connections(serve):
    listener = await serve(max_article_bytes=1000)
    async with NntpSender(listener.port) as sender:
        listener.apply(ListenerSettings(max_article_bytes=1_000_000))
        sender.writer.write(takethis(articles(1, 500_000)))
        assert (await sender.line()).startswith(b"239")


async def test_full_intake_closes_the_connection_with_400(serve, intake):
    listener = await serve()
    intake.full = "the disk is full"
    async with NntpSender(listener.port) as sender:
        sender.writer.write(b"DATE\r\n" + takethis(articles(2)))
        assert (await sender.line()).startswith(b"111")
        assert await sender.reader.read() == b"400 the disk is full\r\n"


async def test_intake_exception_closes_the_connection_without_leaking_details(serve, intake, monkeypatch):
    def fail(article: bytes) -> IntakeResult:
        raise ValueError("secret")

    monkeypatch.setattr(intake, "judge", fail)
    listener = await serve()
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis(articles(1)))
        assert await sender.reader.read() == b"400 internal error\r\n"


async def test_quit_is_answered_after_all_earlier_commands(serve, intake):
    listener = await serve()
    intake.open.clear()
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis(articles(2)) + b"QUIT\r\nDATE\r\n")
        await eventually(lambda: sum(intake.batches) == 2)
        intake.open.set()
        replies = (await sender.reader.read()).splitlines()
    assert [reply[:3] for reply in replies] == [b"239", b"239", b"205"]


async def test_idle_connection_is_closed_with_400(serve):
    listener = await serve(idle_seconds=0.05)
    async with NntpSender(listener.port) as sender:
        assert await sender.reader.read() == b"400 no command for 0.05 s\r\n"


async def test_more_connections_than_allowed_are_refused(serve):
    listener = await serve(connections=1)
    async with NntpSender(listener.port) as sender:
        reader, writer = await asyncio.open_connection("127.0.0.1", listener.port)
        assert (await reader.read()).startswith(b"400 too many connections")
        writer.close()
        await writer.wait_closed()
        assert (await sender.command(b"DATE")).startswith(b"111")
    assert listener.counts.refused_connections == 1


async def test_drain_answers_received_articles_then_closes_with_400(serve, intake):
    listener = await serve()
    intake.open.clear()
    (article, truncated) = articles(2)
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis([article]) + takethis([truncated])[:-3])
        await eventually(lambda: intake.batches == [1])
        draining = asyncio.create_task(listener.drain("going down"))
        await asyncio.sleep(0)
        intake.open.set()
        await draining
        assert await sender.reader.read() == b"239 " + article.message_id + b"\r\n400 going down\r\n"
    with pytest.raises(OSError, match="Connect"):
        await asyncio.open_connection("127.0.0.1", listener.port)


async def test_drain_waits_for_pending_articles_of_closed_connections(serve, intake):
    listener = await serve()
    intake.open.clear()
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis(articles(1)))
        await eventually(lambda: intake.batches == [1])
        # A reset: after an orderly close, the connection would stay open for the answer.
        sender.writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    await eventually(lambda: listener.connected == 0)
    draining = asyncio.create_task(listener.drain("going down"))
    await asyncio.sleep(0.01)
    assert not draining.done()
    intake.open.set()
    await draining
    assert len(intake.stored) == 1


async def test_cancelled_drain_lets_pending_articles_be_stored(serve, intake):
    listener = await serve()
    intake.open.clear()
    async with NntpSender(listener.port) as sender:
        sender.writer.write(takethis(articles(1)))
        await eventually(lambda: intake.batches == [1])
        draining = asyncio.create_task(listener.drain("going down"))
        await asyncio.sleep(0)
        draining.cancel()
        await asyncio.wait([draining])
        intake.open.set()
        await eventually(lambda: len(intake.stored) == 1)


async def test_listener_counts_replies_by_status_code(serve):
    listener = await serve()
    async with NntpSender(listener.port) as sender:
        await sender.take_this(articles(3))
        await sender.command(b"DATE")
    assert listener.counts.answers == {b"239": 3, b"111": 1}
    assert listener.counts.connections == 1


@pytest.mark.parametrize("seed", range(5))
async def test_replies_do_not_depend_on_how_the_input_is_chunked(serve, intake, seed):
    listener = await serve()
    rng = random.Random(seed)
    text = b"CHECK <x>\r\n" + takethis(articles(30, 3000)) + b"MODE STREAM\r\nFOO\r\n" + takethis(articles(31)[30:])
    async with NntpSender(listener.port) as sender:
        at = 0
        while at < len(text):
            size = rng.choice((1, 3, 50, 5000))
            sender.writer.write(text[at : at + size])
            await asyncio.sleep(0)
            at += size
        codes = [(await sender.line())[:3] for _ in range(34)]
    assert codes == [b"438"] + [b"239"] * 30 + [b"203", b"500", b"239"]
    assert len(intake.stored) == 31
