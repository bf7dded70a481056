"""`forebay channel` as a program of newsfeeds: fed by a real innd, with its tokens and instructions."""

import asyncio
import os
import shutil
import signal
from contextlib import asynccontextmanager

import pytest

from integration.outfeed_service.waiting import ids
from support.common.commands import run_command
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.outfeed.articles import compose_article
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow
NEWSFEEDS = "ME:*,!junk::\nforebay!:*,!control,!control.*:{flags}:{script}\n"
SCRIPT = """\
#!/bin/sh
# User news may not be able to run what the tests run: so what innd says goes on to a process of theirs.
exec cat >{fifo}
"""


class ChannelHarness:
    """A FIFO that innd writes to, and the channel processes that read it."""

    def __init__(self, outfeed, inn) -> None:
        self.outfeed = outfeed
        self.inn = inn
        self.fifo = inn.directory / "fifo"
        self.journal = inn.directory / "journal"

    async def feed(self, flags, newsfeeds=NEWSFEEDS):
        """Configure innd to write to the FIFO with these newsfeeds flags."""
        script = self.inn.directory / "channel.sh"
        script.write_text(SCRIPT.format(fifo=self.fifo))
        script.chmod(0o755)
        os.mkfifo(self.fifo)
        if os.geteuid() == 0:
            shutil.chown(self.fifo, "news", "news")
        (self.inn.directory / "etc/newsfeeds").write_text(newsfeeds.format(flags=flags, script=script))
        await self.inn.ctlinnd("reload", "newsfeeds", "test")

    @property
    def environment(self):
        return {"INNCONF": str(self.inn.directory / "etc/inn.conf")}

    def journal_lines(self):
        """Return the number of lines in the journal."""
        return len(self.journal.read_bytes().splitlines()) if self.journal.exists() else 0

    @asynccontextmanager
    async def started(self, *options):
        """Run a channel process that reads the FIFO."""
        command = f'exec "$0" channel --address 127.0.0.1:{self.outfeed.grpc_port} "$@" <{self.fifo}'
        process = await asyncio.create_subprocess_exec(
            "/bin/sh", "-c", command, str(FOREBAY), "--journal", str(self.journal), *options,
            env={**os.environ, **self.environment}, stderr=asyncio.subprocess.PIPE,
        )  # fmt: skip
        try:
            yield process
        finally:
            if process.returncode is None:
                process.kill()
            await process.communicate()


@pytest.fixture
async def channels(outfeed, inn, peer):
    outfeed.peer("east", peer.port)
    await outfeed.start()
    return ChannelHarness(outfeed, inn)


async def has_received(peer, count):
    return len(peer.articles) == count


async def test_channel_forwards_articles_from_innd_by_storage_token(channels, inn, inn_sender, peer, outfeed):
    articles = list(synthetic(300, 500))
    await channels.feed("Tc,Wnm*")
    async with channels.started() as process:
        inn_sender.spool(articles)
        await inn_sender.innxmit(inn.port)
        await eventually(lambda: has_received(peer, 300))
        assert set(peer.articles) == set(ids(articles))
        assert inn.stored() == peer.articles
        # innd closes the pipe. By flush it would open another at once, and a FIFO that has a writer has no end.
        await inn.ctlinnd("drop", "forebay!")
        assert await asyncio.wait_for(process.wait(), 30) == 0
    assert channels.journal.read_bytes() == b""


async def test_channel_executes_pause_flush_and_resume_sent_through_ctlinnd(channels, inn, inn_sender, peer, outfeed):
    await channels.feed("Tx,Wnm")
    async with channels.started():
        await inn.ctlinnd("send", "forebay!", "pause east")
        await eventually(lambda: is_paused(outfeed))
        inn_sender.spool(synthetic(20, 500))
        await inn_sender.innxmit(inn.port)
        await inn.ctlinnd("send", "forebay!", "flush east")
        await eventually(lambda: has_waiting(outfeed, 20))
        assert not peer.articles
        await inn.ctlinnd("send", "forebay!", "resume east")
        await eventually(lambda: has_received(peer, 20))


async def test_channel_follows_innd_site_routing_and_imports_an_innfeed_backlog(
    outfeed, inn, inn_sender, recording_peer
):
    east, west = await recording_peer(), await recording_peer()
    outfeed.peer("east", east.port, groups=["other.*"])
    outfeed.peer("west-1", west.port)
    await outfeed.start()
    both, only_east = compose_article("both"), compose_article("east", Newsgroups="test.other")
    sites = "East:test.*:Tm:forebay!\nWest_1:test.feed:Tm:forebay!\nnorth:test.feed:Tm:forebay!\n"
    channels = ChannelHarness(outfeed, inn)
    await channels.feed("Tc,Wnm*", "ME:::\nforebay!:!*:{flags}:{script}\n" + sites)
    async with channels.started("--follow-sites"):
        inn_sender.spool([both, only_east])
        await inn_sender.innxmit(inn.port)
        await eventually(lambda: has_received(east, 2))
    await outfeed.drained("west-1")
    assert set(west.articles) == {both.message_id}
    assert "north" in (await outfeed.problems())["UnknownPeer"]

    # A real innfeed that cannot reach its peer leaves both articles in its backlog.
    await inn_sender.innfeed_backlog("West_1", free_port())
    assert await run_channel(outfeed, b"", "--backlog", inn_sender.directory / "spool/outgoing") == (0, b"")
    await eventually(lambda: has_received(west, 2))
    assert (await outfeed.counters("east")).offered == 2


async def is_paused(outfeed):
    return "paused through the API" in (await outfeed.peers())["east"].reason


async def has_waiting(outfeed, count):
    return (await outfeed.peers())["east"].backlog.entries == count


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=["SIGTERM", "SIGKILL"])
async def test_channel_stopped_during_an_outfeed_outage_loses_no_article(
    channels, inn, inn_sender, peer, outfeed, number
):
    articles = list(synthetic(50, 500))
    await channels.feed("Tx,Wmn")
    async with channels.started("--grace", "0.2") as process:
        await outfeed.stop()
        inn_sender.spool(articles)
        await inn_sender.innxmit(inn.port)
        await eventually(lambda: channels.journal_lines() == 50)
        process.send_signal(number)
        status = await asyncio.wait_for(process.wait(), 30)
        assert status == (1 if number == signal.SIGTERM else -signal.SIGKILL)
    await outfeed.start()
    async with channels.started():
        await inn.ctlinnd("flush", "")
        await eventually(lambda: has_received(peer, 50))
    assert set(peer.articles) == set(ids(articles))


@pytest.mark.parametrize("reads", [True, False], ids=["channel reads", "pipe is full"])
async def test_restart_of_innd_during_an_outage_loses_no_article(channels, inn, inn_sender, peer, outfeed, reads):
    # Long site names make few articles exceed the pipes.
    sites = "".join(f"{'s' * 100}{number}:test.*:Tm:forebay!\n" for number in range(30))
    newsfeeds = "ME:::\nforebay!:!*:{flags}:{script}\n" + sites
    articles = list(synthetic(300, 500))
    batch = inn.directory / "spool/outgoing/forebay!"
    options = "--grace", "0.2", "--batch", str(batch)
    await channels.feed("Tx,Wnm*", newsfeeds)
    async with channels.started(*options) as process:
        await outfeed.stop()
        inn_sender.spool(articles[:1])
        await inn_sender.innxmit(inn.port)
        await eventually(lambda: channels.journal_lines() == 1)
        if not reads:
            process.send_signal(signal.SIGSTOP)
        inn_sender.spool(articles[1:])
        await inn_sender.innxmit(inn.port)
        await eventually(lambda: not reads or channels.journal_lines() == 300)
        await inn.stop()
        assert batch.exists() != reads
        if not reads:
            process.send_signal(signal.SIGCONT)
        assert await asyncio.wait_for(process.wait(), 60) == 1
    await outfeed.start()
    await inn.start()
    channels.fifo.unlink()
    await channels.feed("Tx,Wnm*", newsfeeds)
    async with channels.started(*options):
        await eventually(lambda: has_received(peer, 300))
    assert not list(batch.parent.glob("forebay!*"))


async def test_reload_feeds_an_old_batch_file_and_its_cut_line_is_reported(channels, inn, inn_sender, peer, outfeed):
    inn_sender.spool(synthetic(3, 500))
    await inn_sender.innxmit(inn.port)
    stored = [each.decode() for each in inn.stored()]
    tokens = [(await inn.call("has", inn.directory, each)).strip() for each in stored]
    batch = inn.directory / "spool/outgoing/forebay!"
    batch.write_text("".join(f"{token} {name} east\n" for token, name in zip(tokens, stored, strict=True))[10:])
    await channels.feed("Tx,Wnm*")
    async with channels.started("--batch", str(batch)) as process:
        warning = (await asyncio.wait_for(process.stderr.readline(), 60)).decode()
        assert "was cut" in warning
        assert stored[0] in warning
        await eventually(lambda: has_received(peer, 2))
    words = ["forebay", "channel", "--address", outfeed.address]
    assert (await run_command(words, os.environ | channels.environment, f"{tokens[0]}\n".encode())).status == 0
    await eventually(lambda: has_received(peer, 3))


async def test_channel_offers_article_files_by_path_and_reports_missing_ones(outfeed, peer, tmp_path):
    outfeed.peer("east", peer.port)
    await outfeed.start()
    articles = list(synthetic(20, 500))
    spool = tmp_path / "spool"
    (spool / "test").mkdir(parents=True)
    for number, article in enumerate(articles):
        (spool / f"test/{number}").write_bytes(article.wire if number % 2 else article.content.replace(b"\r\n", b"\n"))
    lines = "".join(f"test/{number}\n" for number in range(20)) + "test/gone\n!flush\n"
    status, errors = await run_channel(outfeed, lines.encode(), "--articles", spool)
    assert status == 0
    assert b"test/gone" in errors
    assert (await outfeed.drained("east")).accepted == 20
    assert peer.articles == {article.message_id: article.wire for article in articles}


async def test_channel_without_options_keeps_its_input_through_an_outage(outfeed, peer, tmp_path, monkeypatch):
    outfeed.peer("east", peer.port)
    articles = list(synthetic(20, 500))
    spool = tmp_path / "old spool"
    (spool / "test").mkdir(parents=True)
    for number, article in enumerate(articles):
        (spool / f"test/{number}").write_bytes(article.wire)
    lines = "".join(f"test/{number}\n" for number in range(20)).encode()
    monkeypatch.setenv("XDG_STATE_HOME", str(spool / "test/0"))
    status, errors = await run_channel(outfeed, lines)
    assert status != 0
    assert b"Pass --journal" in errors

    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    status, errors = await run_channel(outfeed, lines, "--articles", spool, "--grace", "1s")
    assert status == 1
    assert b"20 articles were not confirmed" in errors
    await outfeed.start()

    assert (await run_channel(outfeed, b""))[0] == 0
    await outfeed.drained("east")
    assert peer.articles == {article.message_id: article.wire for article in articles}


@pytest.mark.parametrize("form", ["wire", "unix"])
async def test_channel_article_option_reads_one_article_from_stdin(outfeed, peer, form):
    outfeed.peer("east", peer.port)
    await outfeed.start()
    (article,) = synthetic(1, 500)
    data = article.wire if form == "wire" else article.content.replace(b"\r\n", b"\n")
    assert (await run_channel(outfeed, data, "--article"))[0] == 0
    await outfeed.drained("east")
    assert peer.articles == {article.message_id: article.wire}
    status, errors = await run_channel(outfeed, b"Subject: no more\n\nbody\n", "--article")
    assert status == 1
    assert b"the article was rejected" in errors


async def run_channel(outfeed, data, *options):
    """Run a channel on this input, and return its exit status and stderr."""
    words = ["forebay", "channel", "--address", outfeed.address, *options]
    result = await run_command(words, dict(os.environ), data)
    return result.status, result.err.encode()
