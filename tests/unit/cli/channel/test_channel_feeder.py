"""The INN channel feeder, with fake input and a fake outfeed."""

import asyncio
import time

import pytest

from forebay.cli.channel.channel_feeder import ChannelFeeder
from forebay.cli.channel.journal import Journal
from forebay.cli.errors import ConfigurationError, IncompleteError
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.common.fake_clock import FakeClock, settle
from support.outfeed.channel_feeder import FakeInput, FakeOutfeedClient, FakeSpool, article_lines, running


@pytest.fixture
def client():
    return FakeOutfeedClient()


@pytest.fixture
def stdin():
    return FakeInput()


@pytest.fixture
def channel(client, stdin):
    return ChannelFeeder(client, FakeSpool(), stdin)


def articles(count, first=0):
    return [b"/news/%d" % number for number in range(first, first + count)]


async def test_channel_offers_articles_in_input_order_and_exits_at_eof(channel, client, stdin):
    task = await running(channel)
    stdin.write(*article_lines(3))
    stdin.write(*article_lines(250, first=3))
    stdin.end()
    await settle(1000)
    assert client.offered == articles(253)
    assert not task.done()
    client.send_verdict(200)
    client.send_verdict(53, pb.OUTCOME_DUPLICATE)
    await task


async def test_channel_skips_and_counts_invalid_lines_and_missing_articles(channel, client, stdin):
    task = await running(channel)
    stdin.write("", "nothing here", "/news/gone <9@x>", *article_lines(2))
    stdin.end()
    await settle()
    assert client.offered == articles(2)
    client.send_verdict(1)
    client.send_verdict(1, pb.OUTCOME_REJECTED, "Newsgroups is missing")
    await task
    assert (channel.missing, channel.skipped) == (1, 2)


async def test_channel_instruction_waits_for_earlier_articles_and_blocks_later_ones(channel, client, stdin):
    task = await running(channel)
    stdin.write(*article_lines(2), "!flush west", *article_lines(1, first=2))
    await settle(100)
    assert client.offered == articles(2)
    assert client.calls == []
    client.send_verdict(2)
    await settle(100)
    assert client.calls == [("flush", "west")]
    assert client.offered == articles(3)
    client.send_verdict(1)
    stdin.end()
    await task


@pytest.mark.parametrize(
    ("line", "calls"),
    [
        ("!flush", [("flush", "east"), ("flush", "west")]),
        ("!flush west", [("flush", "west")]),
        ("!pause east", [("pause", "east")]),
        ("!resume east west", [("resume", "east"), ("resume", "west")]),
        ("!drop east", [("pause", "east")]),
        ("!begin east", [("resume", "east")]),
        ("!newgroup test.new y", []),
        ("!rmgroup test.old", []),
        ("!reload", []),
        ("!pause", []),
        ("!dance", []),
    ],
)
async def test_channel_instructions_map_to_flush_pause_and_resume_calls(channel, client, stdin, line, calls):
    task = await running(channel)
    stdin.write(line, *article_lines(1))
    stdin.end()
    await settle(100)
    client.send_verdict(1)
    await task
    assert client.calls == calls


async def test_an_instruction_that_fails_does_not_stop_the_feed(channel, client, stdin):
    client.unavailable = True
    task = await running(channel)
    stdin.write("!flush west", *article_lines(1))
    stdin.end()
    await settle(100)
    client.send_verdict(1)
    await task
    assert client.offered == articles(1)


async def test_feeder_of_a_file_reports_unconfirmed_articles_at_exit(channel, client, stdin):
    task = await running(channel, grace=0.01)
    stdin.write(*article_lines(3))
    await settle(100)
    client.send_verdict(1)
    await settle(100)
    stdin.end()
    with pytest.raises(IncompleteError, match="2 articles were not confirmed") as caught:
        await task
    assert caught.value.remedy == "Run the command again."


async def test_unconfirmed_articles_are_journaled_and_offered_first_after_a_restart(client, stdin, tmp_path):
    async with Journal(tmp_path / "j") as journal:
        task = await running(ChannelFeeder(client, FakeSpool(), stdin, journal), grace=0.01)
        stdin.write(*article_lines(3), "!flush")
        await settle(100)
        client.send_verdict(1)
        await settle(100)
        stdin.end()
        with pytest.raises(IncompleteError, match="2 articles were not confirmed"):
            await task
    assert (tmp_path / "j").read_text().splitlines() == article_lines(2, first=1)
    second, more = FakeOutfeedClient(), FakeInput()
    async with Journal(tmp_path / "j") as journal:
        task = await running(ChannelFeeder(second, FakeSpool(), more, journal))
        more.write(*article_lines(1, first=3))
        more.end()
        await settle(100)
        assert second.offered == articles(3, first=1)
        second.send_verdict(3)
        await task
    assert (tmp_path / "j").read_text() == ""


async def test_articles_stay_in_the_journal_when_the_spool_is_unreadable(client, stdin, tmp_path):
    class Broken(FakeSpool):
        async def read(self, articles):
            raise ConfigurationError("sm: no storage", "Mend it.")

    async with Journal(tmp_path / "j") as journal:
        task = await running(ChannelFeeder(client, Broken(), stdin, journal))
        stdin.write(*article_lines(3))
        stdin.end()
        with pytest.raises(ConfigurationError, match="no storage"):
            await task
    assert (tmp_path / "j").read_text().splitlines() == article_lines(3)


async def test_each_verdict_extends_the_channel_shutdown_grace_period(channel, client, stdin, monkeypatch):
    clock = FakeClock(time.monotonic())
    monkeypatch.setattr(asyncio.get_running_loop(), "time", clock.monotonic)
    task = await running(channel, grace=0.2)
    stdin.write(*article_lines(4))
    stdin.end()
    for _ in range(4):
        await settle(100)
        clock.advance(0.1)
        await settle(100)
        client.send_verdict(1)
    await task


async def test_offered_articles_are_journaled_but_instructions_are_not(client, stdin, tmp_path):
    async with Journal(tmp_path / "j") as journal:
        task = await running(ChannelFeeder(client, FakeSpool(), stdin, journal))
        stdin.write(*article_lines(3), "!pause west")
        await settle(100)
        assert client.offered
        assert (tmp_path / "j").read_text().splitlines() == article_lines(3)
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_oversized_journal_is_compacted_to_its_unconfirmed_lines(client, stdin, tmp_path, monkeypatch):
    monkeypatch.setattr("forebay.cli.channel.journal.COMPACT_BYTES", 50)
    async with Journal(tmp_path / "j") as journal:
        task = await running(ChannelFeeder(client, FakeSpool(), stdin, journal))
        stdin.write(*article_lines(10))
        await settle(100)
        client.send_verdict(8)
        await settle(100)
        assert (tmp_path / "j").read_text().splitlines() == article_lines(2, first=8)
        client.send_verdict(2)
        stdin.end()
        await task
