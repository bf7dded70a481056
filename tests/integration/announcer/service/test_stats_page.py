"""The /stats page of a running announcer."""

from urllib.parse import quote_from_bytes

import aiohttp
import pytest
from yarl import URL

from support.announcer.announce_requests import announce, padded_id
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

KEY = "0123456789abcdef"


@pytest.fixture
async def server(make_announcer, tracker):
    server = make_announcer()
    server.forwarder("answers", tracker.url(f"/announce?passkey={KEY}"))
    server.forwarder("rejects", tracker.url(f"/never?passkey={KEY}"))
    server.forwarder("asks-again", tracker.url("/retry-in-number"))
    server.forwarder("rests", tracker.url("/429"))
    server.forwarder("off", tracker.url(f"/{KEY}/announce"), pause=True)
    await server.start()
    return server


async def get_page(server, query=""):
    """Status, media type and text of the page."""
    url = f"http://127.0.0.1:{server.health_port}/stats{query}"
    async with aiohttp.ClientSession() as http, http.get(url) as response:
        return response.status, response.content_type, await response.text()


async def wait_for_stats(server, ready):
    """Poll the JSON stats until `ready` accepts them."""

    async def poll():
        url = URL(f"http://127.0.0.1:{server.health_port}/stats?format=json")
        async with aiohttp.ClientSession() as http, http.get(url) as response:
            stats = await response.json()
        return stats if ready(stats) else None

    return await eventually(poll)


async def test_json_stats_report_forwarders_jobs_swarms_and_frontends(server, tracker):
    await announce(server, peer="seeder", left=0)
    await announce(server, port=0)
    stats = await wait_for_stats(
        server, lambda stats: stats["pending_jobs"] == 1 and stats["scheduled_announces"] and stats["hash_peer_stats"]
    )
    forwarders = {each["name"]: each for each in stats["forwarders"]}
    assert {name: each["condition"] for name, each in forwarders.items()} == {
        "answers": "ENABLED", "rejects": "DISABLED", "asks-again": "ENABLED", "rests": "SUSPENDED", "off": "PAUSED",
    }  # fmt: skip
    assert stats["disabled_forwarders"] == [{"name": "rejects", "cause": "RETRY_NEVER", "reason": "overloaded"}]
    assert forwarders["answers"]["sample_count"] == 1
    assert forwarders["answers"]["tracker"] == f"http://127.0.0.1:{tracker.port}"
    (job,) = stats["scheduled_announces"]
    assert (job["info_hash"], job["forwarder"]) == (padded_id("torrent").hex(), "asks-again")
    assert 0 < job["time_to_exec"] <= 300
    assert stats["hash_peer_stats"][padded_id("torrent").hex()]["local_unique"] == 1
    assert stats["fronts"]["http"] == {"announces": 1, "scrapes": 0, "failures": 1, "ignored": 0}


async def test_html_stats_page_shows_failures_and_hides_passkeys(server):
    await announce(server)
    await wait_for_stats(server, lambda stats: stats["disabled_forwarders"])
    status, kind, text = await get_page(server)
    assert (status, kind) == (200, "text/html")
    assert '<meta http-equiv="refresh"' in text
    assert "overloaded" in text
    assert KEY not in text
    assert KEY not in (await get_page(server, "?format=json"))[2]


async def test_unknown_stats_format_returns_400_and_unknown_path_404(server):
    assert (await get_page(server, "?format=xml"))[:2] == (400, "text/plain")
    url = URL(f"http://127.0.0.1:{server.port}/{quote_from_bytes(b'stat')}", encoded=True)
    async with aiohttp.ClientSession() as http, http.get(url) as response:
        assert response.status == 404


async def test_port_of_the_tracker_shows_only_totals(server, tracker):
    await announce(server)
    await wait_for_stats(server, lambda stats: stats["hash_peer_stats"])
    async with aiohttp.request("GET", f"http://127.0.0.1:{server.port}/stats?format=json") as response:
        stats = await response.json()
    assert stats["tracked_hashes"] == 1
    assert padded_id("torrent").hex() not in str(stats)
    assert f"127.0.0.1:{tracker.port}" not in str(stats)
