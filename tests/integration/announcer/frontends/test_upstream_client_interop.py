"""The frontends interoperate with the announcer's own upstream clients."""

import pytest

from forebay.announcer.announce import Event
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.outcome import UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.http_upstream import HttpUpstream
from forebay.announcer.upstream.udp_upstream import UdpUpstream
from support.announcer.swarms import announce

pytestmark = pytest.mark.slow


@pytest.fixture(params=["http", "udp"])
async def send_announce(request, http, udp, clock):
    """Return a function that announces to a frontend over HTTP or UDP and returns the outcome."""
    upstream = HttpUpstream(clock) if request.param == "http" else UdpUpstream(clock)
    port = http.port if request.param == "http" else udp.port
    spec = ForwarderSpec("ours", f"{request.param}://127.0.0.1:{port}/announce?pk=a%2Bb")

    async def tell(**fields):
        return await upstream.announce(spec, announce(**fields))

    yield tell
    await upstream.close()


async def test_upstream_client_joins_and_leaves_a_swarm_through_the_frontend(send_announce):
    first = await send_announce(host=1, port=1001, left=0, key=b"1A2B3C4D", event=Event.STARTED)
    assert isinstance(first, UpstreamResponse)
    assert (first.interval, first.peers, first.complete, first.incomplete) == (1800, b"", 1, 0)
    second = await send_announce(host=2, port=1002, left=None)
    assert (second.peers, second.complete, second.incomplete) == (bytes([127, 0, 0, 1]) + (1001).to_bytes(2), 1, 1)
    await send_announce(host=1, port=1001, key=b"1A2B3C4D", event=Event.STOPPED)
    third = await send_announce(host=2, port=1002, left=None)
    assert (third.peers, third.complete, third.incomplete) == (b"", 0, 1)


async def test_upstream_client_receives_the_frontend_failure_reason(send_announce, announce_handler):
    class Refusal:
        retry_after = 300.0

    announce_handler._forward = lambda announce, knows, now: Refusal
    outcome = await send_announce(host=1, port=1001)
    assert isinstance(outcome, UpstreamFailure)
    assert outcome.reason.startswith("the tracker is busy")
