"""npm's bittorrent-tracker as a client and as an upstream of an announcer."""

import pytest

from support.announcer.announce_requests import announce, padded_id
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.peers import npm_tracker
from support.peers.npm_tracker import npm_announce, run_npm_tracker

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def installed():
    if reason := npm_tracker.lacking():
        missing(reason)


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_npm_client_receives_other_peers_from_the_announcer(server, scheme):
    await announce(server, port=1001)
    answer = await npm_announce(server.url(scheme), padded_id("torrent"), 1002)
    assert answer["peers"] == ["127.0.0.1:1001"]
    assert answer["incomplete"] == 2


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_peers_from_an_upstream_npm_tracker_are_returned_to_clients(server, tmp_path, scheme):
    async with run_npm_tracker(tmp_path / "npm.log") as upstream:
        url = f"{scheme}://127.0.0.1:{upstream.port}/announce"
        await npm_announce(url, padded_id("torrent"), 1003)
        server.forwarder("npm", url)
        await server.apply()
        await announce(server, peer="ours", port=1001)

        async def has_upstream_peer():
            peers = (await announce(server, peer="late", port=1002))[b"peers"]
            return bytes([127, 0, 0, 1, 3, 235]) in peers

        await eventually(has_upstream_peer)
