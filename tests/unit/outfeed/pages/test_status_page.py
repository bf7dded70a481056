"""The `/status` page: innfeed's statistics, as script-free HTML and as JSON."""

import json
from html.parser import HTMLParser

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from forebay.outfeed.pages.status_page import CACHE_SECONDS, TOP_REFUSALS, StatusPage
from forebay.outfeed.sending.feed import Outcome
from support.common.manifests import peer_options

pytestmark = pytest.mark.slow


class ParsedPage(HTMLParser):
    """The tags, attributes and tables of an HTML page."""

    def __init__(self, text):
        super().__init__()
        self.tags, self.tables, self.attributes = [], {}, []
        self._caption, self._row, self._open = "", None, ""
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        self.tags.append(tag)
        self.attributes += [(tag, *each) for each in attrs]
        self._open = tag
        if tag == "tr":
            self._row = []
            self.tables[self._caption].append(self._row)
        elif tag in ("td", "th"):
            self._row.append("")

    def handle_endtag(self, tag):
        self._open = ""

    def handle_data(self, data):
        if self._open == "caption":
            self._caption = data
            self.tables[data] = []
        elif self._open in ("td", "th"):
            self._row[-1] += data

    def rows(self, caption):
        """Return the rows of a table as dictionaries."""
        head, *rows = self.tables[caption]
        return [dict(zip(head, row, strict=True)) for row in rows]


@pytest.fixture
async def page(harness):
    return StatusPage("hub", lambda: harness.peers, harness.clock)


async def render(page, query=""):
    return (await page.answer(make_mocked_request("GET", f"/status{query}"))).text


@pytest.fixture
async def active_peer(harness, fake_connections):
    """A peer with one article of each outcome, and one in flight."""
    await harness.add("west")
    fake_connections.last.open()
    await harness.offer("one", "two", "three", "four", "five", "six")
    feed = fake_connections.last.feed
    outcomes = [Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.DEFERRED, Outcome.MISSING]
    for outcome in outcomes:
        feed.settle(outcome, feed.take(1), f"439 {outcome.value} <7@b.example>")
    feed.take(1)
    fake_connections.last.unanswered = 1


async def test_status_page_without_peers_has_an_empty_peer_table(page):
    assert ParsedPage(await render(page)).rows("Peers") == []


async def test_status_page_auto_refreshes_without_scripts_or_external_resources(page, active_peer):
    text = await render(page)
    parsed = ParsedPage(text)
    assert "script" not in parsed.tags
    assert not [each for each in parsed.attributes if each[1] in ("src", "onclick", "onload")]
    assert {value for tag, name, value in parsed.attributes if name == "href"} == {"?format=json"}
    assert ("meta", "http-equiv", "refresh") in parsed.attributes
    assert "prefers-color-scheme: dark" in text


async def test_html_status_page_shows_peer_statistics(page, active_peer):
    parsed = ParsedPage(await render(page))
    (peer,) = parsed.rows("Peers")
    assert (peer["peer"], peer["state"], peer["accepted"], peer["accept %"]) == ("west", "connected", "1", "33.3")
    assert (peer["active"], peer["idle"], peer["sleeping"], peer["waiting"]) == ("1", "0", "0", "2")
    (articles,) = parsed.rows("Articles")
    names = ("offered", "refused", "rejected", "deferred", "missing", "in flight", "deferrals")
    assert [articles[name] for name in names] == ["6", "1", "1", "1", "1", "1", "1"]


async def test_json_status_page_has_exact_peer_statistics(harness, page, active_peer):
    document = json.loads(await render(page, "?format=json"))
    (peer,) = document["peers"]
    assert (document["outfeed"], peer["name"], peer["offered"], peer["missing"]) == ("hub", "west", 6, 1)
    assert peer["accepted_bytes"] == harness.peers["west"].feed.counters.bytes_accepted
    assert peer["connections"] == {"active": 1, "idle": 0, "sleeping": 0, "most": peer["connections"]["most"]}
    assert list(peer["queue"]["looks"]) == ["empty", "below 25 %", "below 50 %", "below 75 %", "below 100 %", "full"]
    assert {"outcome": "put_off", "text": "439 deferred <id>", "articles": 1} in peer["refusals"]


async def test_status_page_shows_backlog_limits_and_dropped_articles(harness, page, fake_connections):
    await harness.apply(peer_options("west", backlog={"maxBytes": "5MB", "maxAge": "2h"}))
    counters = harness.peers["west"].feed.counters
    counters.dropped["limit-bytes"] = 7
    parsed = ParsedPage(await render(page))
    (spooled,) = parsed.rows("Spooled to the backlog")
    assert (spooled["max bytes"], spooled["max age, s"]) == ("5,000,000", "7,200.0")
    assert parsed.rows("Dropped") == [{"peer": "west", "articles": "7", "reason": "limit-bytes"}]
    (peer,) = json.loads(await render(page, "?format=json"))["peers"]
    assert (peer["dropped"], peer["dropped_by_reason"]) == (7, {"limit-bytes": 7})


@pytest.mark.parametrize(("secured", "compresses"), [(True, False), (False, True)], ids=["tls", "compressed"])
async def test_status_page_shows_whether_connections_use_tls_or_compression(
    harness, page, fake_connections, secured, compresses
):
    await harness.add("west")
    fake_connections.last.open()
    fake_connections.last.is_secured, fake_connections.last.compresses = secured, compresses
    (peer,) = ParsedPage(await render(page)).rows("Peers")
    assert (peer["TLS"], peer["compressed"]) == ("yes" if secured else "no", "yes" if compresses else "no")


async def test_status_page_escapes_html_in_peer_replies(harness, page, fake_connections):
    await harness.add("west")
    fake_connections.last.open()
    await harness.offer("one")
    fake_connections.last.feed.settle(
        Outcome.REJECTED, fake_connections.last.feed.take(1), "439 <script>alert(1)</script>"
    )
    text = await render(page)
    assert "<script" not in text
    (row,) = ParsedPage(text).rows("Refusals")
    assert row["text"] == "439 <script>alert(#)</script>"


async def test_html_status_page_limits_the_number_of_refusal_texts(harness, page, fake_connections):
    await harness.add("west")
    for letter in "abcdefghijklmnopq":
        harness.peers["west"].feed.settler.replies.add(Outcome.REJECTED, f"439 {letter}", 1)
    text = await render(page)
    assert len(ParsedPage(text).rows("Refusals")) == TOP_REFUSALS


async def test_status_page_shows_an_unreachable_peer_as_backing_off_with_the_error(harness, page, fake_connections):
    await harness.add("west")
    fake_connections.last.end("no route")
    parsed = ParsedPage(await render(page))
    (peer,) = parsed.rows("Peers")
    assert (peer["state"], peer["sleeping"]) == ("backing off", peer["max"])
    assert parsed.rows("Errors") == [{"peer": "west", "state reason": "no route", "last error": "no route"}]


async def test_status_page_can_be_filtered_by_peer(harness, page, fake_connections):
    await harness.add("east", "west")
    assert [each["peer"] for each in ParsedPage(await render(page, "?peer=west")).rows("Peers")] == ["west"]
    with pytest.raises(web.HTTPNotFound, match="Not Found"):
        await render(page, "?peer=north")


async def test_status_page_rejects_an_unknown_format(page):
    with pytest.raises(web.HTTPBadRequest):
        await render(page, "?format=xml")


async def test_status_page_caches_peer_data_between_requests(harness):
    samples = []
    page = StatusPage("hub", lambda: samples.append(1) or (), harness.clock)
    await render(page)
    await render(page, "?format=json")
    assert len(samples) == 1
    harness.clock.advance(CACHE_SECONDS)
    await render(page)
    assert len(samples) == 2
