"""Reading articles from an INN spool by storage token and by path."""

from pathlib import Path

import pytest

from forebay.cli.channel import channel_feeder
from forebay.cli.channel.lines import InnArticleRef
from forebay.cli.channel.news_spool import NewsSpool, normalize_article
from forebay.cli.errors import ConfigurationError, InputError
from support.outfeed.articles import Article

ARTICLE = Article(b"<1@x>", b"Subject: dots\r\n\r\n.a\r\n..b\r\nlast\r\n")
SM = """\
#!/bin/sh
[ "$1 $2" = "-R -q" ] || exit 2
shift 2
echo "$@" >>{calls}
for token; do cat {directory}/$token 2>/dev/null; done
"""


def token(number):
    return f"@{number:036X}@"


@pytest.fixture
def spool(tmp_path):
    """Return a spool with a fake `sm` that prints files named after tokens."""
    sm = tmp_path / "sm"
    sm.write_text(SM.format(directory=tmp_path, calls=tmp_path / "calls"))
    sm.chmod(0o755)
    return NewsSpool(sm, tmp_path)


def article_refs(*locations):
    return [InnArticleRef(location, location) for location in locations]


@pytest.mark.parametrize(
    ("data", "content"),
    [
        pytest.param(ARTICLE.wire, ARTICLE.content, id="wire form"),
        pytest.param(ARTICLE.content, ARTICLE.content, id="CRLF without an end"),
        pytest.param(ARTICLE.content.replace(b"\r\n", b"\n"), ARTICLE.content, id="line ends of Unix"),
        pytest.param(b"..a: b\r\n\r\nc\r\n.\r\n", b".a: b\r\n\r\nc\r\n", id="a dot at the head"),
        pytest.param(b"", b"", id="nothing"),
    ],
)
def test_spooled_articles_are_normalized_to_rfc_5536_format(data, content):
    assert normalize_article(data) == content


async def test_several_tokens_are_read_with_one_sm_call(spool, tmp_path):
    (tmp_path / token(1)).write_bytes(ARTICLE.wire)
    (tmp_path / token(2)).write_bytes(b"Subject: two\r\n\r\n.\r\n")
    assert await spool.read(article_refs(token(1), token(2))) == [ARTICLE.content, b"Subject: two\r\n\r\n"]
    assert (tmp_path / "calls").read_text().splitlines() == [f"{token(1)} {token(2)}"]


async def test_missing_articles_are_returned_as_none_at_their_positions(spool, tmp_path):
    (tmp_path / token(1)).write_bytes(ARTICLE.wire)
    (tmp_path / token(3)).write_bytes(b"Subject: three\r\n\r\n.\r\n")
    (tmp_path / "one").mkdir()
    (tmp_path / "one/file").write_bytes(ARTICLE.wire)
    found = await spool.read(article_refs(token(1), "one/file", token(2), "one/gone", token(3)))
    assert found == [ARTICLE.content, ARTICLE.content, None, None, b"Subject: three\r\n\r\n"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "max_starts"), [("{0} <{1}@x>", 1), ("{0}", 13), ("{0} <wrong@x>", 13)], ids=["IDs", "none", "wrong"]
)
async def test_a_missing_article_does_not_end_batching(spool, tmp_path, line, max_starts):
    expected = [None if number == 20 else b"Message-ID: <%d@x>\r\n\r\nText.\r\n" % number for number in range(40)]
    for number, article in enumerate(expected):
        if article:
            (tmp_path / token(number)).write_bytes(article + b".\r\n")
    assert await spool.read([InnArticleRef(token(n), line.format(token(n), n)) for n in range(40)]) == expected
    assert len((tmp_path / "calls").read_text().splitlines()) <= max_starts


async def test_articles_after_one_that_crashes_sm_are_read(spool, tmp_path):
    (tmp_path / "sm").write_text(SM.format(directory=tmp_path, calls="/dev/null").replace("2>/dev/null", "|| kill $$"))
    (tmp_path / token(2)).write_bytes(ARTICLE.wire)
    assert await spool.read(article_refs(token(1), token(2))) == [None, ARTICLE.content]


async def test_reading_an_endless_article_file_fails_at_the_size_limit(spool):
    (found,) = await spool.read(article_refs("/dev/zero"))
    assert "over the limit of 16 MiB" in found.strerror


async def test_a_single_article_is_read_only_up_to_the_limit(monkeypatch):
    monkeypatch.setattr(channel_feeder, "STANDARD_INPUT", Path("/dev/zero"))
    with pytest.raises(InputError, match="over the limit of 16 MiB"):
        await channel_feeder.offer_article(channel_feeder.ChannelTarget("127.0.0.1:1", None, 0))


async def test_missing_sm_program_error_suggests_the_sm_option(tmp_path):
    with pytest.raises(ConfigurationError, match="No such file") as caught:
        await NewsSpool(tmp_path / "sm").read(article_refs(token(1)))
    assert "--sm" in caught.value.remedy


def failing_sm(directory, problem):
    """Create a fake `sm` that fails with an error message."""
    sm = directory / "sm"
    sm.write_text(f"#!/bin/sh\necho 'sm: {problem}' >&2\nexit 1\n")
    sm.chmod(0o755)
    return sm


@pytest.mark.parametrize("problem", ["cannot initialize storage manager: x", "open of /etc/news/inn.conf failed: x"])
async def test_unreadable_spool_is_not_mistaken_for_missing_articles(tmp_path, problem):
    with pytest.raises(ConfigurationError, match=problem) as caught:
        await NewsSpool(failing_sm(tmp_path, problem)).read(article_refs(token(1)))
    assert "INNCONF" in caught.value.remedy


async def test_article_that_sm_cannot_read_is_returned_as_none(tmp_path):
    sm = failing_sm(tmp_path, "tradspool: could not read it")
    assert await NewsSpool(sm).read(article_refs(token(1))) == [None]
