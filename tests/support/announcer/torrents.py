"""Test torrents, and libtorrent sessions that seed and download them on loopback."""

import random
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from support.common.ports import free_port
from support.common.prerequisites import missing

try:
    import libtorrent
except ModuleNotFoundError:
    libtorrent = None

SIZE = 300_000


@dataclass(frozen=True)
class Torrent:
    """A torrent with its file, which is complete."""

    file: Path
    """The content file."""
    path: Path
    """The .torrent file."""
    info_hash: bytes

    @property
    def info(self):
        return libtorrent.torrent_info(str(self.path))


def make_torrent(directory: Path, name: str, tracker: str) -> Torrent:
    """Create a file of random bytes and its torrent."""
    if libtorrent is None:
        missing("needs libtorrent, which has wheels only up to Python 3.13")
    file = directory / name
    file.write_bytes(random.Random(name).randbytes(SIZE))
    files = libtorrent.list_files(str(file))
    creator = libtorrent.create_torrent(files, 16_384, libtorrent.create_torrent.v1_only)
    creator.add_tracker(tracker)
    libtorrent.set_piece_hashes(creator, str(directory))
    path = directory / f"{name}.torrent"
    path.write_bytes(libtorrent.bencode(creator.generate()))
    return Torrent(file, path, libtorrent.torrent_info(str(path)).info_hash().to_bytes())


@contextmanager
def session():
    """Run a loopback-only libtorrent session that discovers peers only through trackers."""
    port = free_port()
    client = libtorrent.session(
        {
            "listen_interfaces": f"127.0.0.1:{port}",
            "enable_dht": False,
            "enable_lsd": False,
            "enable_upnp": False,
            "enable_natpmp": False,
            "allow_multiple_connections_per_ip": True,
            "min_announce_interval": 1,
            # libtorrent reuses connection IDs across trackers with the same address, and then stalls.
            "udp_tracker_token_expiry": 1,
            "tracker_completion_timeout": 6,
            "tracker_receive_timeout": 3,
            "alert_mask": 0,
        }
    )
    client.port = port
    try:
        yield client
    finally:
        client.pause()


def add(session, torrent: Torrent, directory: Path, tracker: str = ""):
    """Seed or download a torrent in a directory. `tracker` overrides the torrent's tracker."""
    params = libtorrent.add_torrent_params()
    params.ti = torrent.info
    params.save_path = str(directory)
    if tracker:
        params.trackers = [tracker]
    handle = session.add_torrent(params)
    if tracker:
        handle.replace_trackers([libtorrent.announce_entry(tracker)])
    return handle
