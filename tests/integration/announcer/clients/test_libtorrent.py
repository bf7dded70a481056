"""Sessions of libtorrent find each other through an announcer, and transfer a file."""

from types import SimpleNamespace

import pytest

from support.announcer.announce_requests import get
from support.announcer.torrents import libtorrent
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.peers import opentracker
from support.peers.opentracker import run_opentracker

pytestmark = pytest.mark.slow


def is_downloaded(directory, torrent):
    """Return whether the file is completely downloaded."""
    file = directory / torrent.file.name
    return file.exists() and file.read_bytes() == torrent.file.read_bytes()


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_libtorrent_sessions_find_each_other_and_transfer_a_file(server, torrent, tmp_path, scheme):
    seeded = torrent(server.url(scheme))
    download_dir = tmp_path / "fetched"
    with libtorrent(seeded, seeded.file.parent):
        await eventually(lambda: has_seeders(server, seeded, 1), within=120)
        with libtorrent(seeded, download_dir):
            await eventually(lambda: is_downloaded(download_dir, seeded), within=120)
            await eventually(lambda: has_seeders(server, seeded, 2), within=120)


async def has_seeders(server, torrent, number):
    async with server.client() as client:
        (swarm,) = await client.scrape(torrent.info_hash)
    return swarm.complete == number


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_libtorrent_finds_a_seeder_known_only_to_an_upstream_tracker(server, torrent, tmp_path, scheme):
    if reason := opentracker.lacking():
        missing(reason)
    seeded = torrent(server.url())
    download_dir = tmp_path / "fetched"
    with run_opentracker([seeded.info_hash]) as (port, _):
        upstream = f"{scheme}://127.0.0.1:{port}/announce"
        server.forwarder("upstream", upstream)
        # With the usual interval, only the first response can bring the seeder in time.
        server.spec["announces"] = {"upstreamWait": "10s"}
        await server.apply()
        with libtorrent(seeded, seeded.file.parent, upstream):
            await eventually(lambda: is_seeded(port, seeded), within=120)
            with libtorrent(seeded, download_dir):
                await eventually(lambda: is_downloaded(download_dir, seeded), within=50)
    async with server.client() as client:
        (forwarder,) = await client.forwarders()
    assert forwarder.answers


async def is_seeded(port, torrent):
    """Whether the tracker on a port knows a seeder."""
    files = (await get(SimpleNamespace(port=port), "/scrape", info_hash=torrent.info_hash))[b"files"]
    return files.get(torrent.info_hash, {}).get(b"complete") == 1
