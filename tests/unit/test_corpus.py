import itertools

import pytest

from support.outfeed import articles, corpus
from support.outfeed.articles import Article


@pytest.fixture(scope="module")
def corpus_articles():
    return list(corpus.articles(1000))


@pytest.mark.slow
def test_corpus_yields_the_requested_number_of_distinct_articles(corpus_articles):
    assert len({article.message_id for article in corpus_articles}) == 1000


@pytest.mark.slow
def test_article_corpus_is_deterministic(corpus_articles):
    assert list(corpus.articles(50)) == corpus_articles[:50]


def test_corpus_articles_use_crlf_and_contain_no_bare_cr_lf_or_nul(corpus_articles):
    for article in corpus_articles:
        text = article.content.replace(b"\r\n", b"")
        assert article.content.endswith(b"\r\n")
        assert not any(byte in text for byte in (b"\r", b"\n", b"\0"))


def test_corpus_article_lines_are_at_most_998_bytes(corpus_articles):
    assert max(len(line) for article in corpus_articles for line in article.content.split(b"\r\n")) <= 998


def test_corpus_message_id_header_matches_the_article_id(corpus_articles):
    assert all(b"\r\nMessage-ID: " + article.message_id + b"\r\n" in article.content for article in corpus_articles)


def test_corpus_falls_back_to_synthetic_articles_without_changelogs(monkeypatch, tmp_path):
    monkeypatch.setattr(corpus, "DOC_DIRECTORY", tmp_path)
    corpus.changelogs.cache_clear()
    assert len({article.message_id for article in corpus.articles(5)}) == 5
    corpus.changelogs.cache_clear()


def test_corpus_revisions_differ_only_in_message_id():
    first = next(corpus.entries(0))
    again = next(corpus.entries(1))
    assert again.message_id != first.message_id
    assert again.content.replace(again.message_id, first.message_id) == first.content


@pytest.mark.parametrize("size", [400, 2048, 2049, 750_000])
def test_synthetic_articles_have_the_size_asked_for(size):
    generated = list(corpus.synthetic(3, size, start=9))
    assert [len(article.content) for article in generated] == [size] * 3
    assert len({article.message_id for article in generated}) == 3


@pytest.mark.parametrize(
    ("content", "wire"),
    [
        pytest.param(b"a\r\n", b"a\r\n.\r\n", id="no dots"),
        pytest.param(b".a\r\n..\r\nb.\r\n", b"..a\r\n...\r\nb.\r\n.\r\n", id="leading dots"),
        pytest.param(b".\r\n.\r\n", b"..\r\n..\r\n.\r\n", id="lines of one dot"),
    ],
)
def test_wire_form_doubles_leading_dots(content, wire):
    assert Article(b"<a@b>", content).wire == wire
    assert articles.unstuff(wire) == content


def test_without_path_drops_path_and_xref_with_their_continuation_lines():
    content = b"Path: a!b\r\n !c\r\nFrom: x\r\nXref: h g:1\r\nSubject: s\r\n\r\nPath: stays\r\n"
    assert articles.without_path(content) == b"From: x\r\nSubject: s\r\n\r\nPath: stays\r\n"


def test_corpus_entries_can_be_iterated_lazily():
    assert len(list(itertools.islice(corpus.entries(), 3))) == 3
