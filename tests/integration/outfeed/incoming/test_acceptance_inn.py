"""Differential test: the parser accepts the odd articles that a real innd accepts, and rejects the others."""

import time

import pytest

from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming.article import ArticleLimits, parse
from forebay.outfeed.incoming.dates import DAY_MS
from support.outfeed.articles import Article, compose_article
from support.outfeed.nntp import NntpSender

pytestmark = pytest.mark.slow
DAYS = ["%a, %d %b %Y", "%a %d %b %Y", "%A, %d %B %Y", "%d %b. %y", "%d%b%Y", "(a (b)) %a (c) , %d (d) %b (e\\)) %Y"]
DAYS += ["Tag, %d %b %Y", "%d\r\n\t%b\t%Y", "%d-%b-%y", "%Y-%m-%d", "%b %d %Y", "31 Feb %Y"]
TIMES = ["%H:%M:%S", "%H:%M", "1:2:3", "%H : %M : %S", "%H:%M(c):%S", "24:00:00", "%H:60", "%H.%M.%S"]
ZONES = ["", " GMT", " +0100 CET", " MET DST", " GMT+0100", " +100", " +01:00", " -5", "Z", " +0000 (UTC", " Mars/Base"]
ZONES += [" " * 900 + "+01:00"]
HEADERS = [
    {"Distribution": ""},
    {"Distribution": "world wide"},
    {"Newsgroups": "test.feed test.other"},
    {"Newsgroups": ",test.feed,,\r\n\ttest.other,"},
    {"Newsgroups": "test.feed," + ",".join(f"test.{number}" for number in range(300))},
    {"Newsgroups": " , "},
    {"Subject": " "},
    {"Subject": ""},
    {"Subject": "bare\rCR and bare\nLF"},
    {"Subject": "nul \0"},
    {"Subject": "x" * 5000},
    {"From": "nobody"},
    {"From": None},
    {"Path": "a b!!c%d@e"},
    {"Path": None},
    {"Injection_Date": ""},
    {"Expires": "never"},
    {"Lines": "many"},
]
LINES = ["X-Note:\ttext", "X-Note:text", "X-Note:", "X-Note : text", "X Note: text", "Größe: 3", ": text", "text"]
LINES += ["Subject: again", "Distribution: a\r\nDistribution: b", "X-Fold: a\r\n \r\n b", "X-Late:\r\n text"]
BODIES = [
    b"",
    b"bare\nLF\r\n",
    b"bare\n.dot\r\n",
    b"bare\rCR\r\n",
    b"nul \0\r\n",
    b".\r\n..\r\n",
    b"\xff" * 9999 + b"\r\n",
]
IDS = ["<a@[b@c]>", "<a!#$%&'*+/=?^_`{|}~@b>", "<a@b@c>", "<a>", "<" + "x" * 246 + "@y>", "<" + "x" * 247 + "@y>"]
EDITS = [(b"Subject: ", b"Subject:\t"), (b"Path: ", b"PATH:\t"), (b"Message-ID: ", b"message-id: \t ")]
EDITS += [(b"Subject: ", b"Subject: \r\nSubject: "), (b"Path: ", b" X-First: a\r\nPath: ")]


def odd_articles() -> list[Article]:
    forms = [
        f"{day} {clock}{zone}" for day in DAYS for clock in TIMES for zone in ZONES[:: 1 if day in DAYS[:2] else 5]
    ]
    noon = time.gmtime(time.time() - 2 * 86_400)
    changes = [{"Date": time.strftime(form, noon)} for form in forms] + HEADERS
    changes += [{"extra": line.encode() + b"\r\n"} for line in LINES]
    changes += [{"body": body} for body in BODIES] + [{"Message_ID": each} for each in IDS]
    articles = [compose_article(f"odd{number}", **change) for number, change in enumerate(changes)]
    for number, edit in enumerate(EDITS):
        message_id, content = compose_article(f"edited{number}")
        articles.append(Article(message_id, content.replace(*edit)))
    return articles


def accepts(article: Article) -> bool:
    try:
        date_ms = parse(article.wire, limits=ArticleLimits(), wire=True).date_ms
    except ArticleError:
        return False
    return date_ms is not None and 0 <= time.time() * 1000 - date_ms < 4 * DAY_MS


async def test_articles_get_the_same_verdict_as_from_innd(inn):
    articles = odd_articles()
    async with NntpSender(inn.port) as sender:
        assert (await sender.command(b"MODE STREAM")).startswith(b"203")
        replies = await sender.take_this(articles)
    relayed = [reply.startswith(b"239") for reply in replies]
    assert sum(relayed) > 200
    assert len(relayed) - sum(relayed) > 100
    verdicts = zip(articles, replies, relayed, strict=True)
    assert [(reply, article.content[:300]) for article, reply, by_innd in verdicts if accepts(article) != by_innd] == []
