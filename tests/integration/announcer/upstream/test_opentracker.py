"""Announces to a real opentracker, over HTTP and UDP."""

import asyncio

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamResponse
from forebay.announcer.upstream import udp_channel
from forebay.announcer.upstream.udp_messages import connection_id
from forebay.announcer.upstream.upstreams import UpstreamClient
from forebay.common.clock import SystemClock
from support.announcer.dispatcher_harness import announce, padded_id, spec
from support.common.prerequisites import missing
from support.peers.opentracker import lacking, run_opentracker

pytestmark = pytest.mark.slow

UNKNOWN = "unknown"


@pytest.fixture(scope="module")
def opentracker():
    """The port of a tracker that serves the torrents of this module."""
    if reason := lacking():
        missing(reason)
    torrents = [
        padded_id(f"{scheme}-{test}") for scheme in ("http", "udp") for test in ("peers", "stop", "seed", "renewal")
    ]
    with run_opentracker(torrents) as (port, _):
        yield port


@pytest.fixture
async def upstreams():
    upstreams = UpstreamClient(SystemClock())
    yield upstreams
    await upstreams.close()


@pytest.fixture(params=["http", "udp"])
def tracker(request, opentracker):
    return spec(request.param, f"{request.param}://127.0.0.1:{opentracker}/announce")


async def test_opentracker_returns_a_previously_announced_peer(upstreams, tracker):
    torrent = f"{tracker.name}-peers"
    for port in (7001, 7002):
        answer = await upstreams.announce(tracker, announce(torrent, f"peer{port}", Event.STARTED, port=port))
    assert isinstance(answer, UpstreamResponse)
    assert bytes([127, 0, 0, 1]) + (7001).to_bytes(2) in _peers(answer)
    assert 300 <= answer.interval <= 10_800


async def test_stopped_event_removes_the_peer_from_opentracker(upstreams, tracker):
    torrent = f"{tracker.name}-stop"
    for event in (Event.STARTED, Event.STOPPED):
        await upstreams.announce(tracker, announce(torrent, "first", event, port=7001))
    answer = await upstreams.announce(tracker, announce(torrent, "second", Event.STARTED, port=7002))
    assert bytes([127, 0, 0, 1]) + (7001).to_bytes(2) not in _peers(answer)


async def test_opentracker_reports_seeder_and_leecher_counts(upstreams, tracker):
    torrent = f"{tracker.name}-seed"
    await upstreams.announce(tracker, announce(torrent, "seeder", Event.STARTED, port=7001, left=0))
    answer = await upstreams.announce(tracker, announce(torrent, "leecher", Event.STARTED, port=7002, left=None))
    assert (answer.complete, answer.incomplete) == (1, 1)


async def test_announce_of_a_torrent_unknown_to_opentracker_is_refused(upstreams, tracker):
    failed = await upstreams.announce(tracker, announce(UNKNOWN))
    assert failed.cause is FailureCause.FAILURE_REASON


async def test_connection_id_that_opentracker_refuses_is_renewed(upstreams, opentracker, monkeypatch):
    tracker = spec("udp", f"udp://127.0.0.1:{opentracker}/announce")
    wrong = [12345]
    monkeypatch.setattr(udp_channel, "connection_id", lambda reply: wrong.pop() if wrong else connection_id(reply))
    answer = await asyncio.wait_for(upstreams.announce(tracker, announce("udp-renewal")), 60)
    assert isinstance(answer, UpstreamResponse)


def _peers(answer):
    return [answer.peers[at : at + 6] for at in range(0, len(answer.peers), 6)]
