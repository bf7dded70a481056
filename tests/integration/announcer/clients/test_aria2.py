"""aria2 downloads from a libtorrent seeder that it finds through an announcer."""

import shutil

import pytest

from support.announcer.torrents import libtorrent
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import Running

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_aria2_downloads_from_a_seeder_found_through_the_announcer(server, torrent, tmp_path, scheme):
    if shutil.which("aria2c") is None:
        missing("needs aria2: apt-get install --no-install-recommends aria2")
    seeded, download_dir = torrent(server.url(scheme)), tmp_path / "fetched"
    with libtorrent(seeded, seeded.file.parent):
        running = Running(command(seeded, download_dir), tmp_path / "log")
        try:
            await eventually(lambda: not running.running, within=120)
        finally:
            running.kill()
    assert running.process.returncode == 0, running.tail()
    assert (download_dir / seeded.file.name).read_bytes() == seeded.file.read_bytes()


def command(torrent, download_dir):
    """Build a command that downloads and exits. aria2 uses UDP trackers only with DHT on, which finds no peers here."""
    dht = ["--enable-dht=true", f"--dht-listen-port={free_port()}", f"--dht-file-path={download_dir}.dht"]
    nowhere = ["--dht-entry-point=127.0.0.1:9"]
    quiet = ["--enable-dht6=false", "--enable-peer-exchange=false", "--bt-enable-lpd=false", "--no-conf"]
    here = [f"--listen-port={free_port()}", "--interface=127.0.0.1", f"--dir={download_dir}"]
    return ["aria2c", *dht, *nowhere, *quiet, *here, "--seed-time=0", "--bt-stop-timeout=60", torrent.path]
