"""Articles are checked, brought into wire form, and never rewritten."""

import re
import time
from unittest.mock import patch

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from forebay.outfeed.article_ref import message_key
from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming import article as module
from forebay.outfeed.incoming.article import Article, ArticleLimits, message_id_problem, parse
from support.outfeed.articles import stuff, unstuff

LIMITS = ArticleLimits()
HEADERS = {
    "Path": b"news.example!not-for-mail",
    "From": b"Someone <someone@forebay.example>",
    "Newsgroups": b"test.feed",
    "Subject": b"Water",
    "Date": b"Sat, 06 Mar 2004 21:39:44 -0800",
    "Message-ID": b"<one@forebay.example>",
}


def plain(body: bytes = b"Text.\r\n", **changes: bytes | None) -> bytes:
    """Build an article with headers changed, added or (None) omitted. Underscores in names become dashes."""
    headers = {**HEADERS, **{name.replace("_", "-"): value for name, value in changes.items()}}
    lines = [name.encode() + b": " + value + b"\r\n" for name, value in headers.items() if value is not None]
    return b"".join(lines) + b"\r\n" + body


def with_line(line: bytes) -> bytes:
    return plain().replace(b"Subject: Water\r\n", b"Subject: Water\r\n" + line + b"\r\n")


def read(content: bytes, *, wire: bool = False, limits: ArticleLimits = LIMITS) -> Article:
    return parse(content, limits=limits, wire=wire)


def reason(content: bytes, *, wire: bool = False, limits: ArticleLimits = LIMITS) -> str:
    with pytest.raises(ArticleError) as refused:
        read(content, wire=wire, limits=limits)
    return refused.value.reason


def test_parse_extracts_the_headers_needed_for_routing_and_history():
    article = read(plain(Newsgroups=b"test.feed,\r\n test.other , test.feed", Distribution=b"world, local"))
    assert article.message_id == b"<one@forebay.example>"
    assert article.key == message_key(b"<one@forebay.example>")
    assert article.groups == (b"test.feed", b"test.other")
    assert article.distributions == (b"world", b"local")
    assert article.path == b"news.example!not-for-mail"
    assert article.date_ms == 1_078_637_984_000


def test_header_lists_split_at_whitespace_and_the_first_distribution_wins():
    article = read(plain(Newsgroups=b"a b,\tc", Distribution=b"world wide\r\nDistribution: local"))
    assert (article.groups, article.distributions) == ((b"a", b"b", b"c"), (b"world", b"wide"))


def test_plain_content_becomes_wire_form():
    content = plain(b".\r\n..dots\r\ntext.\r\n")
    article = read(content)
    assert article.wire == stuff(content)
    assert article.size == len(article.wire)


def test_wire_format_input_is_not_copied():
    wire = stuff(plain(b".signature\r\n"))
    assert read(wire, wire=True).wire is wire


def test_a_header_that_begins_with_a_dot_is_unstuffed_before_it_is_read():
    content = b".Odd: name\r\n" + plain()
    assert read(content).wire.startswith(b"..Odd: ")
    assert read(stuff(content), wire=True).wire == read(content).wire


def test_header_names_may_be_written_in_any_case():
    assert read(plain().replace(b"Message-ID:", b"MESSAGE-id:")).message_id == b"<one@forebay.example>"


def test_injection_date_takes_precedence_over_date():
    assert read(plain(Injection_Date=b"1 Jan 1970 00:00:01 GMT")).date_ms == 1000


def test_article_with_an_invalid_date_is_parsed_without_a_date():
    assert read(plain(Date=b"yesterday")).date_ms is None


def test_identical_newsgroups_headers_share_one_cached_tuple():
    assert read(plain()).groups is read(plain()).groups


def try_parse(content: bytes, wire: bool, limits: ArticleLimits = LIMITS) -> tuple[Article | None, str]:
    try:
        return read(content, wire=wire, limits=limits), ""
    except ArticleError as error:
        return None, error.reason


@pytest.mark.parametrize(
    "content",
    [
        pytest.param(plain(b""), id="empty body"),
        pytest.param(plain(Subject=b"bare\rCR"), id="bare CR"),
        pytest.param(plain(b"bare\rCR\r\n"), id="bare CR in the body"),
        pytest.param(plain(Subject="Größe".encode()), id="UTF-8"),
        pytest.param(plain(Subject="Größe".encode("latin-1")), id="Latin-1"),
        pytest.param(plain(Subject=b"\r\n folded"), id="body on the continuation line alone"),
        pytest.param(plain(Subject=b"folded\r\n \t \r\n on"), id="continuation line of white space"),
        pytest.param(with_line(b"X-Empty: "), id="empty header that matters to nobody"),
        pytest.param(with_line(b"X-Twice: 1\r\nX-Twice: 2"), id="repeated header that matters to nobody"),
        pytest.param(with_line(b"^@#*+=: odd"), id="odd name"),
        pytest.param(with_line(b"X-Long: " + b"x" * 2000), id="long line"),
        pytest.param(plain(b"bare\nLF\n.and a dot\r\n", Subject=b"bare\nLF"), id="bare LF"),
        pytest.param(plain(Subject=b" \r\n \t"), id="Subject of white space"),
        pytest.param(plain(Distribution=b""), id="empty Distribution"),
        pytest.param(with_line("Größe:\tx".encode()), id="name not ASCII, tab after the colon"),
    ],
)
def test_parse_accepts_unusual_articles_unchanged(content):
    assert unstuff(read(content).wire) == content


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        pytest.param(b"", "article is empty", id="empty"),
        pytest.param(b"\r\n", "article is empty", id="only a blank line"),
        pytest.param(b"\r\nText.\r\n", "no headers", id="no headers"),
        pytest.param(plain().replace(b"\r\n\r\nText.", b""), "no blank line", id="no separator"),
        pytest.param(plain()[:-2], "last line does not end in CRLF", id="unended line"),
        pytest.param(plain(b"nul \0\r\n"), "NUL", id="NUL in the body"),
        pytest.param(plain(Subject=b"nul \0"), "NUL", id="NUL in a header"),
        pytest.param(plain(b"bare\n.\r\nQUIT\r\n"), "bare LF", id="lone dot after a bare LF"),
        pytest.param(plain(Message_ID=None), "Message-ID is missing", id="no message-id"),
        pytest.param(plain(From=None), "From is missing", id="no From"),
        pytest.param(plain(Date=None), "Date is missing", id="no Date"),
        pytest.param(plain(Newsgroups=None), "Newsgroups is missing", id="no Newsgroups"),
        pytest.param(plain(Subject=None), "Subject is missing", id="no Subject"),
        pytest.param(plain(Path=None), "Path is missing", id="no Path"),
        pytest.param(plain(From=b""), "From is empty", id="empty From"),
        pytest.param(plain(Newsgroups=b" , "), "Newsgroups lists no group", id="no group"),
        pytest.param(plain(Message_ID=b"<" + b"x" * 240 + b"@forebay.example>"), "over the limit of 250", id="long id"),
        pytest.param(plain(Message_ID=b"one@forebay.example"), "Message-ID has a syntax error", id="no brackets"),
        pytest.param(with_line(b"Subject: again"), "Subject appears more than once", id="two subjects"),
        pytest.param(with_line(b"DATE: again"), "Date appears more than once", id="two dates"),
        pytest.param(with_line(b"no colon here"), "without a colon: no colon here", id="no colon"),
        pytest.param(with_line(b"Test:<-he: re"), "header Test has no space after its colon", id="no space"),
        pytest.param(with_line(b"Test:"), "header Test has no space after its colon", id="ends at the colon"),
        pytest.param(with_line(b"Test : <-here"), "header Test has white space before its colon", id="space before"),
        pytest.param(with_line(b"Two words: x"), "name contains white space: Two words", id="space in the name"),
        pytest.param(b" folded\r\n" + plain(), "first header line is a continuation line", id="begins folded"),
    ],
)
def test_parse_rejects_malformed_articles_with_the_reason(content, expected):
    assert expected in reason(content)


def test_rejection_reason_names_the_exceeded_limit():
    content = plain(Newsgroups=b"a,b,c")
    assert "over the limit of 190" in reason(content, limits=ArticleLimits(max_article_bytes=190))
    assert "headers of" in reason(content, limits=ArticleLimits(max_header_bytes=100))
    assert "3 groups, over the limit of 2" in reason(content, limits=ArticleLimits(groups=2))


def test_article_exactly_at_the_limits_is_accepted():
    wire = stuff(plain())
    headers = wire.index(b"\r\n\r\n")
    read(wire, wire=True, limits=ArticleLimits(max_article_bytes=len(wire), max_header_bytes=headers, groups=1))


@pytest.mark.parametrize(
    "wire",
    [
        pytest.param(plain(), id="no terminator"),
        pytest.param(plain(b"") + b".\r\nQUIT\r\n.\r\n", id="terminator before the end"),
        pytest.param(b".\r\n", id="only the terminator"),
        pytest.param(b".\r\n" + stuff(plain()), id="terminator first"),
        pytest.param(b"", id="nothing"),
    ],
)
def test_wire_article_with_a_missing_or_early_terminator_is_rejected(wire):
    assert "terminating dot" in reason(wire, wire=True)


@pytest.mark.parametrize("end", [b"\n.\r\n", b"\r\n.\n"])
def test_article_terminator_with_a_bare_lf_is_rejected(end):
    assert reason(plain(b"Text.") + end, wire=True)


def test_rejection_reason_is_short_printable_ascii():
    message = reason(with_line(b"\xff\x1b[31m\rred" + b"x" * 1000))
    assert message.isascii()
    assert message.isprintable()
    assert len(message) < 120


@pytest.mark.parametrize("good", [b"<a@b>", b"<a!#$%@[::1]>", b"<" + b"x" * 246 + b"@y>"])
def test_valid_message_ids_pass_the_syntax_check(good):
    assert message_id_problem(good) == ""


@pytest.mark.parametrize("bad", [b"", b"<a>", b"a@b", b"<a@b", b"<a b@c>", b"<a@b>x", b"<a@b@c>", b"<\xff@b>", b"<a@>"])
def test_malformed_message_ids_fail_the_syntax_check(bad):
    assert message_id_problem(bad) == "Message-ID has a syntax error"


END = b".\r\n"
HEAD = plain(b"").removesuffix(b"\r\n")
# Bare CR, folds of white space and lines over 998 bytes pass, as they do through INN.
UNUSUAL = {
    "folded, with blanks at both ends": plain(Organization=b" \tThe mill\r\n by the weir "),
    "tab in a crossposted subject": plain(Subject=b"High\twater", Newsgroups=b"a.b,c.d", Xref=b"other a.b:1 c.d:2"),
    "bare CR and an empty fold": plain(b"one\rtwo\r\n", From=b"Some\rone\r\n \r\n <someone@forebay.example>"),
    "odd and repeated names": with_line(b"X-^@#*+=: 1\r\nX-Twice: 1\r\nX-Twice: 2\r\nX-Late: \r\n value"),
    "malformed Xref": plain(Xref=b"other a.b:-4 c.d:many :"),
    "long header": plain(Summary=b"w" * 1001),
    "long continuation": plain(Summary=b"w\r\n " + b"w" * 1001),
    "long body line": plain(b"w" * 1001 + b"\r\n"),
    "dots": b"..Dotted: name\r\n" + plain(b"..\r\n .\r\nlone\r.\r\n...\r\n"),
}
MALFORMED = [
    (plain(Message_ID=None, Subject=b"a\rb") + END, "Message-ID is missing"),
    (plain(Subject=None) + END, "Subject is missing"),
    (b"\r\n" + END, "article is empty"),
    (plain(From=b"") + END, "From is empty"),
    (with_line(b"Level:high: yes") + END, "header Level has no space after its colon"),
    (with_line(b"Level : high") + END, "header Level has white space before its colon"),
    (with_line(b"Level:") + END, "header Level has no space after its colon"),
    (HEAD + END, "no blank line"),
    (b"\r\nOnly a body.\r\n" + END, "no headers"),
    (plain(b"a\0b\r\n") + END, "NUL"),
    (plain(Subject=b"a\0b") + END, "NUL"),
    (b"..From: a@b.example\r\n" + plain(From=None) + END, "From is missing"),
    (plain(b".\nQUIT\r\n") + END, "bare LF"),
    (HEAD, "terminating dot"),
    (HEAD[:-50], "terminating dot"),
]


@pytest.mark.parametrize("case", UNUSUAL)
def test_unusual_wire_articles_pass_unchanged(case):
    wire = UNUSUAL[case] + END
    assert read(wire, wire=True).wire == wire


@pytest.mark.parametrize(("wire", "expected"), MALFORMED, ids=[expected for _, expected in MALFORMED])
def test_malformed_wire_articles_are_rejected_with_the_reason(wire, expected):
    assert expected in reason(wire, wire=True)


PIECES = st.sampled_from(
    [
        b"\r\n",
        b"\n",
        b"\r",
        b".",
        b"\0",
        b" ",
        b"\t",
        b":",
        b": ",
        b"<a@b>",
        b"Message-ID: ",
        b"From: x\r\n",
        b"\xff",
        b"a",
    ]
)
CONTENTS = st.one_of(
    st.binary(max_size=300),
    st.lists(PIECES, max_size=60).map(b"".join),
    st.lists(PIECES, max_size=20).map(lambda pieces: plain().replace(b"Water", b"".join(pieces))),
)


@given(CONTENTS, st.booleans())
@example(stuff(plain()), True)
def test_parse_of_any_input_raises_article_error_or_preserves_the_content(content, wire):
    article, refused = try_parse(content, wire)
    assert refused.isascii()
    assert refused.isprintable()
    if article:
        assert article.wire == content if wire else unstuff(article.wire) == content
        assert article.wire.index(b"\r\n.\r\n") == len(article.wire) - 5


LINES = st.tuples(
    st.sampled_from([*HEADERS, "DATE", "Message-Id", "Distribution", "Injection-Date", "Control", "X", ".X", "", " "]),
    st.sampled_from([b": ", b": ", b":\t", b":"]),
    st.sampled_from([*HEADERS.values(), b"", b" ", b"a\r\n b", b"a\rb", b"a\nb", b"<a@b> ", b"<a@%b>" % (b"b" * 247)]),
).map(lambda parts: parts[0].encode() + parts[1] + parts[2])


@given(st.permutations(plain().split(b"\r\n")[:6]), st.integers(0, 1), st.lists(LINES, max_size=2), st.integers(0, 6))
@example(plain().split(b"\r\n")[:6], 0, [b"Date: 1 Jan 2020 00:00 GMT"], 6)
@example(plain().split(b"\r\n")[:6], 1, [b"Message-ID: <a@%b>" % (b"b" * 247)], 5)
@example(plain().split(b"\r\n")[:6], 0, [b"X: a\r\n b", b"Control: cancel <a@b>"], 3)
def test_the_one_pass_parser_agrees_with_the_general_one(lines, omitted, added, at):
    kept = lines[: 6 - omitted]
    content = b"\r\n".join([*kept[:at], *added, *kept[at:], b"", b"Text.", b""])
    result = try_parse(content, False)
    with patch.object(module, "_USUAL_HEADERS", re.compile(b"(?!)")):
        assert try_parse(content, False) == result


def test_conventional_headers_are_parsed_in_one_pass():
    with patch.object(module, "_parse_unusual", side_effect=AssertionError):
        assert read(plain(References=b"<a@b>\r\n <c@d>", Distribution=b"world")).distributions == (b"world",)


@given(CONTENTS)
def test_plain_and_wire_format_parse_to_the_same_result(content):
    if content.endswith(b"\r\n"):
        assert try_parse(content, False)[0] == try_parse(stuff(content), True)[0]


@pytest.mark.quick(" ")
@pytest.mark.parametrize(
    "piece",
    [b"\r\n ", b" ", b"a", b":", b"\r", b"\r\n\t\r", b"Message-ID: \r\n", b"a,", b"\r\n.", b"(", b"X: \r\n \r\n"],
)
def test_parse_is_fast_on_long_repetitive_headers(piece):
    large = plain(Subject=piece * 20_000, Date=piece * 20_000)
    started = time.thread_time()
    try_parse(large, False, ArticleLimits(max_header_bytes=1_000_000))
    assert time.thread_time() - started < 2
