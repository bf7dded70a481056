"""The channel's input during an outage, with a fake outfeed and a simulated full disk."""

import asyncio
import errno

import pytest
from structlog.testing import capture_logs

from forebay.cli.channel import journaled_input
from forebay.cli.channel.batch_files import BatchFiles
from forebay.cli.channel.channel_feeder import ChannelFeeder
from forebay.cli.channel.journal import Journal
from forebay.cli.channel.journaled_input import JournaledInput
from forebay.cli.channel.lines import UnendedLine
from forebay.cli.errors import IncompleteError
from support.common.fake_clock import settle
from support.outfeed.channel_feeder import FakeInput, FakeOutfeedClient, FakeSpool, article_lines, running

LINE = f"@{'0' * 36}@ <1@x> east"
OTHER = f"@{'1' * 36}@ <2@x> east"


class FullJournal(Journal):
    """A journal whose disk is full while `is_full` is set."""

    is_full = False

    def add(self, lines):
        self.check()
        super().add(lines)

    def _replace(self, head):
        self.check()
        super()._replace(head)

    def check(self):
        if self.is_full:
            raise OSError(errno.ENOSPC, "No space left on device")


@pytest.fixture
async def journal(tmp_path, monkeypatch):
    monkeypatch.setattr(journaled_input, "RETRY_SECONDS", 0.001)
    monkeypatch.setattr(journaled_input, "BATCH_RETRY_SECONDS", 0.001)
    async with FullJournal(tmp_path / "j") as journal:
        yield journal


@pytest.fixture
def stdin():
    return FakeInput()


async def take_all(lines):
    found = []
    while some := await lines.take():
        found += some
    await lines.close([])
    return found


async def test_input_goes_to_the_journal_while_nothing_is_taken(journal, stdin):
    lines = JournaledInput(stdin, journal)
    for first in range(0, 20_000, 1000):
        stdin.write(*article_lines(1000, first))
    await settle()
    assert stdin.queue.empty()
    taken = await lines.take()
    assert len(taken) < 5000
    assert await lines.close(taken[1:]) == (19_999, True)
    assert journal.path.read_text().splitlines() == article_lines(19_999, 1)


async def test_commands_keep_their_places_among_the_journaled_lines(journal, stdin, monkeypatch):
    monkeypatch.setattr(journaled_input, "MAX_INSTRUCTIONS", 2)
    lines = JournaledInput(stdin, journal)
    batches = [["!a", "one", "two", "!b"], ["!c", "three"], ["four", "!d"]]
    for batch in batches:
        stdin.write(*batch)
    stdin.end()
    await settle()
    assert journal.added == 2
    assert await take_all(lines) == [line for batch in batches for line in batch]


async def test_full_disk_holds_the_input_back_and_still_passes_it_on_in_order(journal, stdin):
    lines = JournaledInput(stdin, journal)
    stdin.write("one")
    await settle()
    journal.is_full = True
    for line in "two", "three", "four":
        stdin.write(line)
    await settle()
    assert stdin.queue.qsize() == 2
    stdin.end()
    assert await take_all(lines) == ["one", "two", "three", "four"]


@pytest.mark.parametrize("interrupted", [False, True])
async def test_channel_stays_until_a_full_disk_takes_its_lines_unless_it_is_interrupted(journal, stdin, interrupted):
    journal.is_full = True
    feeder = ChannelFeeder(FakeOutfeedClient(), FakeSpool(), stdin, journal)
    task = await running(feeder, grace=0.001)
    stdin.write(*article_lines(3))
    stdin.end()
    assert not (await asyncio.wait([task], timeout=0.05))[0]
    if interrupted:
        feeder.interrupt()
    else:
        journal.is_full = False
    with pytest.raises(IncompleteError, match="3 articles were not confirmed") as caught:
        await task
    assert ("Free disk space" in caught.value.remedy) == interrupted
    assert journal.path.read_text().splitlines() == ([] if interrupted else article_lines(3))


@pytest.mark.parametrize(("count", "offered"), [(3, 3), (4, 0)])
async def test_interrupted_channel_leaves_a_long_journal_to_the_next(journal, stdin, monkeypatch, count, offered):
    monkeypatch.setattr(journaled_input, "MAX_LINES_AFTER_STOP", 3)
    journal.add(article_lines(count))
    lines = JournaledInput(stdin, journal)
    lines.stop()
    assert await take_all(lines) == article_lines(offered)
    assert journal.path.read_text().splitlines() == article_lines(count - offered)


async def test_journal_that_has_filled_the_disk_is_emptied_when_its_articles_are_confirmed(journal, stdin):
    client = FakeOutfeedClient()
    task = await running(ChannelFeeder(client, FakeSpool(), stdin, journal))
    stdin.write(*article_lines(3))
    await settle()
    journal.is_full = True
    stdin.write(*article_lines(1, 3))
    await settle()
    client.send_verdict(2)
    await settle()
    assert article_lines(1, 2)[0] in journal.path.read_text()
    client.send_verdict(2)
    await settle()
    assert not journal.path.read_text()
    stdin.end()
    await task


@pytest.mark.parametrize("at", [10, 42, len(LINE)])
async def test_line_that_innd_cut_is_joined_with_its_rest_in_the_batch_file(journal, stdin, tmp_path, at):
    batch = tmp_path / "forebay!"
    stdin.write(UnendedLine(LINE[:at]))
    stdin.end()
    assert await take_all(JournaledInput(stdin, journal, BatchFiles(batch))) == []
    batch.write_text(f"{LINE[at:]}\n!pause east\n{OTHER}\n")
    assert await take_all(JournaledInput(stdin, journal, BatchFiles(batch))) == [LINE, OTHER]
    assert sorted(path.name for path in tmp_path.iterdir()) == ["j", "j.lock"]


@pytest.mark.parametrize("content", [None, "", f"{OTHER}\n"], ids=["no file", "empty", "another line"])
async def test_cut_line_without_a_rest_is_reported_and_offered(journal, stdin, tmp_path, content):
    journal.beside("cut").write_text(LINE[:42])
    if content is not None:
        (tmp_path / "batch").write_text(content)
    stdin.end()
    with capture_logs() as logs:
        found = await take_all(JournaledInput(stdin, journal, BatchFiles(tmp_path / "batch")))
    assert found == [LINE[:42], *(content or "").splitlines()]
    assert [entry["line"] for entry in logs] == [LINE[:42]]


async def test_cut_line_is_reported_at_once_without_a_batch_file(journal, stdin):
    stdin.write(UnendedLine(LINE[:10]))
    stdin.end()
    with capture_logs() as logs:
        assert await take_all(JournaledInput(stdin, journal)) == [LINE[:10]]
    assert "may have been cut" in logs[0]["event"]


async def test_batch_files_stay_until_the_journal_has_their_lines(journal, stdin, tmp_path):
    batch = tmp_path / "batch"
    batch.write_text(f"{LINE}\n")
    BatchFiles(batch)  # A channel that was killed before it had the journal.
    batch.write_text(f"{OTHER}\n")
    journal.is_full = True
    lines = JournaledInput(stdin, journal, BatchFiles(batch))
    await settle()
    assert len(list(tmp_path.glob("batch*"))) == 2
    journal.is_full = False
    assert await lines.take() == [LINE, OTHER]
    assert not list(tmp_path.glob("batch*"))
    await lines.close([])
