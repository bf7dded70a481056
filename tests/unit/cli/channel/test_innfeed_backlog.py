"""innfeed's backlog files, as lines for the channel."""

import os
from contextlib import nullcontext

import pytest

from forebay.cli.channel import innfeed_backlog
from forebay.cli.channel.channel_feeder import ChannelTarget
from forebay.cli.channel.innfeed_backlog import backlog_files, take_over
from forebay.cli.channel.news_spool import NewsSpool
from forebay.cli.errors import IncompleteError, InputError
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.outfeed.channel_feeder import FakeOutfeedClient, FakeSpool


async def lines_in(directory):
    return [line for file in backlog_files(directory) for line in await file.take()]


async def test_backlog_files_are_read_in_innfeed_order_from_the_checkpoint(tmp_path):
    sent = "50".ljust(40) + "\n/1 <1@x>\n"
    files = {
        "east.example.output": "/4 <4@x>\r\n\r\n",
        "east.example": "/3 <3@x> ignored\n",
        "east.example.input": sent + "/2 <2@x>\n",
        "west.output": "",
        "west.lock": "999999999\n",
        "innfeed-dropped.A000123": "/0 <0@x> north south\n",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert await lines_in(tmp_path) == ["/0 <0@x> north south", *(f"/{n} <{n}@x> east.example" for n in (2, 3, 4))]


async def test_a_checkpoint_beyond_the_file_is_ignored(tmp_path):
    (tmp_path / "east.input").write_text("5000   \n/1 <1@x>\n")
    assert await lines_in(tmp_path) == ["/1 <1@x> east"]


def test_the_files_of_a_running_innfeed_are_refused(tmp_path):
    (tmp_path / "east.lock").write_text(f"{os.getpid()}\n")
    with pytest.raises(InputError, match=r"east\.lock belongs to a running process"):
        backlog_files(tmp_path)


async def test_backlog_takeover_offers_the_rest_before_failing_for_unqueued_articles(tmp_path, monkeypatch):
    client = FakeOutfeedClient()
    monkeypatch.setattr(innfeed_backlog.OutfeedClient, "connect", lambda *_: nullcontext(client))
    (tmp_path / "a.output").write_text("/1 <1@x>\n")
    (tmp_path / "west.output").write_text("/2 <2@x>\n/gone <3@x>\n")
    with pytest.raises(IncompleteError, match=r"there is no Peerfeed a; west\.output: not all articles were queued"):
        await take_over(ChannelTarget("", None, 0.2), FakeSpool(), tmp_path)
    assert [(article, article.peers) for article in client.offered] == [(b"/2", ("west",))]


@pytest.fixture
def accepting(monkeypatch):
    """Connect to an outfeed with the peers east and west that accepts every article."""

    class Accepting(FakeOutfeedClient):
        async def offer(self, articles, settings):
            async for _ in articles:
                yield pb.Verdict(count=1, outcome=pb.OUTCOME_ACCEPTED)

    monkeypatch.setattr(innfeed_backlog.OutfeedClient, "connect", lambda *_: nullcontext(Accepting()))


async def test_an_unreadable_article_fails_the_command_and_an_expired_one_does_not(tmp_path, accepting):
    (tmp_path / "west.output").write_text("a/1 <1@x>\na/2 <2@x>\n")
    (tmp_path / "a").mkdir()
    (tmp_path / "a/2").write_text("Subject: two\n\n")
    arguments = ChannelTarget("", None, 5), NewsSpool(directory=tmp_path), tmp_path
    await take_over(*arguments)
    (tmp_path / "a/1").mkdir()
    with pytest.raises(IncompleteError, match="not all articles were queued"):
        await take_over(*arguments)


async def test_a_spool_that_has_none_of_the_articles_fails_the_command(tmp_path, accepting):
    (tmp_path / "west.output").write_text("a/1 <1@x>\na/2 <2@x>\n")
    with pytest.raises(IncompleteError, match=r"none of the articles is in the spool.*--articles"):
        await take_over(ChannelTarget("", None, 5), NewsSpool(directory=tmp_path / "typo"), tmp_path)


async def test_a_dropped_article_for_a_site_without_a_peerfeed_fails_the_command(tmp_path, accepting):
    dropped = tmp_path / "innfeed-dropped.A000123"
    dropped.write_text("/1 <1@x> East west\n")
    await take_over(ChannelTarget("", None, 5), FakeSpool(), tmp_path)
    dropped.write_text("/1 <1@x> East North_1\n")
    with pytest.raises(IncompleteError, match="A000123: there is no Peerfeed north-1"):
        await take_over(ChannelTarget("", None, 5), FakeSpool(), tmp_path)
