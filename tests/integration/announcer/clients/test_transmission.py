"""transmission announces to an announcer. It never connects to peers on loopback, so no file is transferred."""

import json
import shutil

import pytest

from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import Running

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_transmission_announce_adds_a_peer_to_the_swarm(server, torrent, tmp_path, scheme):
    if shutil.which("transmission-daemon") is None:
        missing("needs transmission: apt-get install --no-install-recommends transmission-daemon")
    seeded, directory = torrent(server.url(scheme)), tmp_path / "transmission"
    write_settings(directory, seeded)
    running = Running(["transmission-daemon", "-f", "-g", directory], tmp_path / "log")
    try:
        await eventually(lambda: has_one_peer(server, seeded), within=120)
    finally:
        running.stop()


async def has_one_peer(server, torrent):
    async with server.client() as client:
        (swarm,) = await client.scrape(torrent.info_hash)
    return swarm.complete + swarm.incomplete == 1


def write_settings(directory, torrent):
    """Write settings that disable external traffic and seed the torrents in `watch`."""
    watch = directory / "watch"
    watch.mkdir(parents=True)
    shutil.copy(torrent.path, watch)
    config = {
        "bind-address-ipv4": "127.0.0.1", "bind-address-ipv6": "::1", "peer-port": free_port(),
        "dht-enabled": False, "lpd-enabled": False, "pex-enabled": False, "utp-enabled": False,
        "port-forwarding-enabled": False, "rpc-bind-address": "127.0.0.1", "rpc-port": free_port(),
        "watch-dir": str(watch), "watch-dir-enabled": True, "download-dir": str(torrent.file.parent),
        "scrape-paused-torrents-enabled": False, "start-added-torrents": True,
    }  # fmt: skip
    (directory / "settings.json").write_text(json.dumps(config))
