"""The journals of a channel without `--journal`. The input, the spool and the Outfeed are fakes."""

import shutil
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from forebay.cli.channel import journaled_input
from forebay.cli.channel.channel_feeder import ChannelFeeder
from forebay.cli.channel.default_journals import DefaultJournals, PortableLines
from forebay.cli.channel.journal import Journal
from forebay.cli.channel.lines import UnendedLine, read_line
from forebay.cli.errors import ConfigurationError
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.outfeed.channel_feeder import FakeInput, FakeOutfeedClient, FakeSpool, article_lines, running

ADDRESS = "127.0.0.1:7119"
TOKEN = f"@{'0' * 36}@"


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    return tmp_path / "state"


@pytest.fixture
def open_journal():
    with ExitStack() as stack:
        yield lambda address=ADDRESS: stack.enter_context(closing(DefaultJournals(address).open_first_free()))


def test_channel_takes_the_first_free_journal_of_its_address(open_journal, state):
    with closing(DefaultJournals(ADDRESS).open_first_free()):
        second = open_journal()
    journals = [open_journal(), second, open_journal(), open_journal("unix:/run/hub")]

    assert [str(journal.path.relative_to(state / "forebay/channel")) for journal in journals] == [
        *(f"127.0.0.1%3A7119/{number}.journal" for number in range(3)),
        "unix%3A%2Frun%2Fhub/0.journal",
    ]


@pytest.mark.parametrize("value", ["", "relative"])
def test_state_directory_is_in_the_home_by_default(open_journal, monkeypatch, tmp_path, value):
    monkeypatch.setenv("XDG_STATE_HOME", value)
    assert open_journal().path.is_relative_to(tmp_path / "home/.local/state/forebay/channel")


def test_unwritable_state_directory_is_an_error(open_journal, state):
    state.touch()
    with pytest.raises(ConfigurationError, match=f"cannot keep a journal in {state}") as raised:
        open_journal()
    assert "--journal" in raised.value.remedy


def test_lines_of_unused_journals_are_moved_and_others_stay(open_journal, monkeypatch):
    journals = DefaultJournals(ADDRESS)
    own, busy = open_journal(), open_journal()
    busy.add(["busy"])
    with closing(journals.open_first_free()) as left:
        left.add(article_lines(20_000))

    with monkeypatch.context() as failing:
        failing.setattr(Journal, "add", lambda *_: Path("/dev/full").write_text("line"))
        with pytest.raises(OSError, match="No space left"):
            journals.move_into(own)
    journals.move_into(own)

    assert own.path.read_text().splitlines() == article_lines(20_000)
    assert (busy.path.read_text(), left.path.read_text()) == ("busy\n", "")


async def test_running_channel_offers_what_another_leaves_later(open_journal, monkeypatch):
    monkeypatch.setattr(journaled_input, "TAKEOVER_SECONDS", 0.001)
    journals, client, stdin = DefaultJournals(ADDRESS), FakeOutfeedClient(), FakeInput()
    with closing(journals.open_first_free()) as predecessor:
        predecessor.add(article_lines(2))
        own = open_journal()
        task = await running(ChannelFeeder(client, FakeSpool(), stdin, own, others=journals))
        assert client.offered == []

    await eventually(lambda: client.offered == [b"/news/0", b"/news/1"])
    client.send_verdict(2)
    stdin.end()
    await task

    assert own.path.read_text() == predecessor.path.read_text() == ""


async def test_recorded_journal_is_offered_as_its_own_channel_would_have(open_journal, state):
    shutil.copytree(CHECKOUT / "tests/data/channel-journals-v1", state)
    client, stdin = FakeOutfeedClient(), FakeInput()
    stdin.end()

    task = await running(ChannelFeeder(client, FakeSpool(), stdin, open_journal(), others=DefaultJournals(ADDRESS)))
    await eventually(lambda: len(client.offered) == 2)
    client.send_verdict(2)
    await task

    addressed, routed = client.offered
    assert (list(addressed.peers), type(routed)) == (["east", "west"], bytes)
    assert read_line(routed.decode()).path == Path("/var/spool/old news/misc/test/2")


@pytest.mark.parametrize(
    ("line", "follow_sites", "stored"),
    [
        (f"{TOKEN} <1@x> east west", True, f"{TOKEN} <1@x> east west"),
        (f"{TOKEN} <1@x> east west", False, f"{TOKEN} <1@x>"),
        ("/news/1", False, "/news/1"),
        ("misc/100% <1@x> east", True, "file:///old%20news/misc/100%25 <1@x> east"),
        ("!flush east", False, "!flush east"),
        ("no path", False, "no path"),
    ],
)
async def test_stored_line_does_not_depend_on_the_options_of_its_reader(line, follow_sites, stored):
    stdin = FakeInput()
    stdin.write(line, UnendedLine(line))

    lines = await PortableLines(stdin, Path("/old news"), follow_sites=follow_sites).take()

    assert [(each, type(each)) for each in lines] == [(stored, str), (stored, UnendedLine)]
