"""The tracker's stats as JSON and as an HTML page."""

import json
from html.parser import HTMLParser
from http import HTTPStatus

import pytest

from forebay.announcer.forwarding.outcome import FailureCause, UpstreamResponse
from forebay.announcer.forwarding.status import forwarder_statuses
from forebay.announcer.frontends.announce_handler import RequestCounters
from forebay.announcer.frontends.stats_page import MAX_FORWARDERS, StatsPage, TrackerStatus, stats_json
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from forebay.api.v1alpha1 import AnnouncerSpec
from forebay.runtime.monitoring.status_page import REFRESH_SECONDS
from support.announcer.dispatcher_harness import DispatcherHarness, failure, padded_id, spec
from support.announcer.swarms import NOW, announce, endpoint, swarm_table
from support.common.fake_clock import FakeClock

KEY = "0123456789abcdef"
RETRACKERS_KEYS = {
    "config", "pending_jobs", "tracked_hashes", "disabled_forwarders", "active_forwarders", "forwarders",
    "hash_peer_stats", "queue_depth", "queue_capacity", "queue_fill_pct", "active_workers", "max_workers",
    "dropped_full", "rate_limited", "throttled_forwarders", "scheduled_announces",
}  # fmt: skip


class StatusSource:
    """A dispatcher and a swarm table, with a count of status reads."""

    def __init__(self, harness=None):
        self.harness = harness or DispatcherHarness()
        self.table = swarm_table()
        self.paused = []
        self.spec = AnnouncerSpec()
        self.reads = 0

    def read_status(self):
        self.reads += 1
        return TrackerStatus(
            spec=self.spec,
            queue=self.harness.status(workers=10),
            spilled=3,
            forwarders=forwarder_statuses(self.harness.core, self.harness.now),
            paused=self.paused,
            peers=self.table.peers,
            swarms=len(self.table),
            largest=list(self.table),
            request_counters={"http": RequestCounters(announces=12_345, failures=1), "udp": RequestCounters(ignored=7)},
            connections=4,
        )

    @property
    def stats_json(self):
        return stats_json(self.read_status())


class TableParser(HTMLParser):
    """Cells of all rows, by the captions of their tables."""

    def __init__(self, page):
        super().__init__()
        self.tags, self.attributes, self.tables = [], [], {}
        self.caption = self.cells = None
        self.feed(page.body.decode())

    def handle_starttag(self, tag, attrs):
        self.tags.append(tag)
        self.attributes.append((tag, dict(attrs)))
        if tag == "caption":
            self.caption = ""
        elif tag == "tr":
            self.cells = []
        elif tag in ("td", "th") and self.cells is not None:
            self.cells.append("")

    def handle_endtag(self, tag):
        if tag == "caption":
            self.rows = self.tables.setdefault(self.caption, [])
        elif tag == "tr":
            self.rows.append(self.cells)
            self.cells = None

    def handle_data(self, data):
        if self.caption == "" and self.tags[-1] == "caption":
            self.caption += data
        elif self.cells:
            self.cells[-1] += data


def html(source, clock=None):
    return TableParser(StatsPage(source.read_status, clock or FakeClock(), has_details=True)(b""))


def with_forwarders(*specs):
    source = StatusSource(DispatcherHarness(forwarders=0))
    source.harness.specs = list(specs)
    source.harness.configure()
    return source


# JSON stats


def test_json_stats_include_all_retracker_keys():
    assert StatusSource().stats_json.keys() >= RETRACKERS_KEYS


def test_stats_are_json_serializable():
    json.dumps(StatusSource().stats_json)


def test_a_disabled_forwarder_is_listed_with_its_reason():
    source = StatusSource(DispatcherHarness(forwarders=2))
    source.harness.handle_announce()
    job = source.harness.take()
    source.harness.done(job, failure(FailureCause.RETRY_NEVER, reason="go away"))
    stats = source.stats_json
    assert stats["disabled_forwarders"] == [{"name": job.forwarder, "cause": "RETRY_NEVER", "reason": "go away"}]
    assert stats["active_forwarders"] == 1
    assert stats["forwarders"][0]["condition"] == "DISABLED"


def test_json_stats_report_a_forwarders_response_time_and_interval():
    source = StatusSource()
    source.harness.handle_announce()
    job = source.harness.take()
    source.harness.now += 0.25
    source.harness.done(job, UpstreamResponse(interval=900.0))
    source.harness.now += 7
    assert source.stats_json["forwarders"] == [
        {
            "name": "f0",
            "tracker": "http://tracker.example",
            "protocol": "http",
            "condition": "ENABLED",
            "cause": "",
            "reason": "",
            "suspended_seconds": 0.0,
            "failures": 0,
            "avg_response_time_ms": 250.0,
            "last_interval_seconds": 900.0,
            "sample_count": 1,
            "seconds_since_last_announce": 7.0,
            "has_stats": True,
            "warning": "",
            "last_error": "",
            "last_error_cause": "",
            "seconds_since_last_error": None,
            "errors": 0,
            "isolated": False,
            "held_jobs": 0,
        }
    ]


def test_paused_forwarder_is_listed_as_paused_not_disabled():
    source = with_forwarders()
    source.paused = [spec("off", f"udp://t.example:1/{KEY}")]
    (stats,) = source.stats_json["forwarders"]
    assert (stats["condition"], stats["reason"], stats["tracker"]) == (
        "PAUSED",
        "spec.pause is true",
        "udp://t.example:1",
    )
    assert (source.stats_json["paused_forwarders"], source.stats_json["disabled_forwarders"]) == (1, [])


def test_forwarder_list_is_capped_with_disabled_forwarders_first():
    source = with_forwarders(*(spec(f"f{number:04}") for number in range(MAX_FORWARDERS + 10)))
    source.harness.core.forwarders.get("f0505").disable(FailureCause.REJECTED, "no")
    source.paused = [spec("off")]
    stats = source.stats_json
    assert len(stats["forwarders"]) == MAX_FORWARDERS
    assert [each["name"] for each in stats["forwarders"][:2]] == ["f0505", "f0000"]
    assert stats["active_forwarders"] == MAX_FORWARDERS + 9


def test_json_stats_list_the_next_ten_scheduled_announces():
    source = StatusSource()
    for number in range(12):
        source.harness.handle_announce(f"t{number}")
        source.harness.work(failure(FailureCause.FAILURE_REASON, 500.0 - number))
    stats = source.stats_json["scheduled_announces"]
    assert len(stats) == 10
    assert stats[0] == {"info_hash": padded_id("t11").hex(), "forwarder": "f0", "time_to_exec": 489.0}


def test_swarm_stats_count_local_and_upstream_peers_separately():
    source = StatusSource()
    source.table.announce(announce(1, left=0), 1.0)
    source.table.announce(announce(2), 1.0)
    source.table.add_upstream_peers(
        padded_id("torrent"), CacheGeneration(endpoint(7) + endpoint(8) + endpoint(9), complete=3), 1.0
    )
    assert source.stats_json["hash_peer_stats"] == {
        padded_id("torrent").hex(): {
            "local_unique": 2,
            "forwarder_unique": 3,
            "complete": 3,
            "incomplete": 1,
            "downloaded": 0,
        }
    }
    assert (source.stats_json["tracked_hashes"], source.stats_json["peers"]) == (1, 2)


# The page


def test_format_json_returns_the_stats_as_json():
    source = StatusSource()
    page = StatsPage(source.read_status, FakeClock(), has_details=True)(b"format=json")
    assert (page.status, page.content_type) == (HTTPStatus.OK, b"application/json")
    assert json.loads(page.body) == source.stats_json


def test_unknown_format_gets_400_naming_the_valid_formats():
    page = StatsPage(StatusSource().read_status, FakeClock(), has_details=True)(b"format=<xml>")
    assert page == (b"format must be html or json\n", b"text/plain", HTTPStatus.BAD_REQUEST)


@pytest.mark.quick("other=1")
@pytest.mark.parametrize("query", [b"", b"format=html", b"other=1", b"%ff&&=", b"format"])
def test_stats_page_defaults_to_html(query):
    page = StatsPage(StatusSource().read_status, FakeClock(), has_details=True)(query)
    assert page.content_type == b"text/html; charset=utf-8"
    assert page.body.startswith(b"<!DOCTYPE html>")


def test_the_page_refreshes_itself_and_needs_no_scripts():
    parsed = html(StatusSource())
    assert ("meta", {"http-equiv": "refresh", "content": str(REFRESH_SECONDS)}) in parsed.attributes
    assert "script" not in parsed.tags
    assert not any(name.startswith("on") for _, attributes in parsed.attributes for name in attributes)


def test_stats_page_renders_all_six_tables():
    parsed = html(StatusSource())
    assert list(parsed.tables) == ["Queue", "Forwarders", "Scheduled next", "Swarms", "Requests", "Largest swarms"]
    queue = dict(parsed.tables["Queue"])
    assert (queue["maximum workers"], queue["fill"], queue["overflow jobs in Redis"]) == ("20", "0 %", "3")
    assert parsed.tables["Requests"][1:] == [["http", "12,345", "0", "1", "0"], ["udp", "0", "0", "0", "7"]]


def test_stats_page_has_rows_for_forwarders_and_scheduled_jobs():
    source = StatusSource(DispatcherHarness(forwarders=1))
    source.harness.handle_announce()
    source.harness.work(failure(FailureCause.TOO_MANY_REQUESTS, reason="HTTP 429"))
    forwarder = html(source).tables["Forwarders"][1]
    assert forwarder[:4] == ["f0", "http://tracker.example", "suspended", "HTTP 429, 300 s remaining"]
    source = StatusSource()
    source.harness.handle_announce()
    source.harness.work(failure(wait=90.0))
    assert html(source).tables["Scheduled next"][1] == [padded_id("torrent").hex(), "f0", "90"]


def test_tracker_failure_reason_is_html_escaped():
    source = with_forwarders(spec("one", "http://t.example/<b>"))
    source.harness.core.forwarders.get("one").disable(FailureCause.FAILURE_REASON, "<script>alert('x')</script>&amp;")
    page = StatsPage(source.read_status, FakeClock(), has_details=True)(b"")
    assert b"<script" not in page.body
    assert b'<td class="state failed">disabled</td>' in page.body
    assert b'<p class="callout failed">Forwarder one is disabled: &lt;script' in page.body
    assert html(source).tables["Forwarders"][1][3] == "<script>alert('x')</script>&amp;"


@pytest.mark.parametrize("query", [b"", b"format=json"])
def test_stats_page_hides_url_passkeys(query):
    source = with_forwarders(spec("one", f"http://me:{KEY}@t.example/{KEY}/announce?passkey={KEY}"))
    source.paused = [spec("off", f"https://t.example/announce?passkey={KEY}")]
    page = StatsPage(source.read_status, FakeClock(), has_details=True)(query)
    assert b"http://t.example" in page.body
    assert KEY.encode() not in page.body


def test_stats_page_is_cached_for_one_second():
    source, clock = StatusSource(), FakeClock()
    page = StatsPage(source.read_status, clock, has_details=True)
    first = page(b"")
    assert page(b"format=html") is first
    page(b"format=json")
    clock.advance(0.99)
    page(b"")
    assert source.reads == 1
    clock.advance(0.01)
    assert page(b"") is not first
    assert source.reads == 2


@pytest.mark.parametrize("query", [b"", b"format=json"])
def test_public_page_has_totals_but_names_no_torrent_and_no_upstream_tracker(query):
    source = StatusSource(DispatcherHarness(forwarders=2))
    source.harness.handle_announce("secret")
    source.harness.work(failure(wait=120.0))
    source.harness.core.forwarders.get("f1").disable(FailureCause.FAILURE_REASON, "unknown passkey")
    source.table.announce(announce(torrent="secret"), 1000.0)
    full = StatsPage(source.read_status, FakeClock(), has_details=True)(query).body.decode()
    public = StatsPage(source.read_status, FakeClock())(query).body.decode()
    for detail in (padded_id("secret").hex(), "tracker.example", "unknown passkey", "f0"):
        assert (detail in full, detail in public.partition("</style>")[2 if query == b"" else 0]) == (True, False)
    assert ('"tracked_hashes": 1' if query else "torrents") in public


def test_a_refusal_is_shown_as_the_last_error_of_a_working_forwarder():
    source = StatusSource()
    source.harness.handle_announce()
    source.harness.work(failure(FailureCause.FAILURE_REASON, reason="passkey expired"))
    source.harness.now += 3
    (stats,) = source.stats_json["forwarders"]
    assert (stats["condition"], stats["last_error"]) == ("ENABLED", "passkey expired")
    assert stats["seconds_since_last_error"] == 3


async def test_stats_omit_a_torrent_as_soon_as_it_is_denied(make_tracker):
    tracker = make_tracker()
    for torrent in ("denied", "other"):
        tracker.handler.register(announce(torrent=torrent), NOW)
    tracker.largest.scan()
    denying = AnnouncerSpec(torrents={"mode": "deny", "infoHashes": [padded_id("denied").hex()]})
    tracker.configure(denying, (), ())
    assert [info_hash for info_hash, _ in tracker.status().largest] == [padded_id("other")]
