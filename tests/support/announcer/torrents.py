"""Test torrents, and libtorrent processes that seed and download them on loopback."""

import random
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from hashlib import sha1
from pathlib import Path

from forebay.announcer.wire.bencode import encode
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import Running

SIZE = 300_000
PIECE = 16_384
DEBIAN_PYTHON = "/usr/bin/python3"
PEER = Path(__file__).parents[1] / "peers/scripts/libtorrent_peer.py"


@dataclass(frozen=True)
class Torrent:
    """A torrent with its file, which is complete."""

    file: Path
    """The content file."""
    path: Path
    """The .torrent file."""
    info_hash: bytes


def make_torrent(directory: Path, name: str, tracker: str) -> Torrent:
    """Create a file of random bytes and its torrent."""
    content = random.Random(name).randbytes(SIZE)
    file = directory / name
    file.write_bytes(content)
    pieces = b"".join(_hash(content[start : start + PIECE]) for start in range(0, SIZE, PIECE))
    info = {b"length": SIZE, b"name": name.encode(), b"piece length": PIECE, b"pieces": pieces}
    path = directory / f"{name}.torrent"
    path.write_bytes(encode({b"announce": tracker.encode(), b"info": info}))
    return Torrent(file, path, _hash(encode(info)))


def _hash(data: bytes) -> bytes:
    return sha1(data, usedforsecurity=False).digest()


@contextmanager
def libtorrent(torrent: Torrent, directory: Path, *trackers: str):
    """Seed or download a torrent in a directory. `trackers` override the torrent's own."""
    if subprocess.run(["env", DEBIAN_PYTHON, "-c", "import libtorrent"], capture_output=True, check=False).returncode:
        missing("needs libtorrent: apt-get install --no-install-recommends python3-libtorrent")
    running = Running([DEBIAN_PYTHON, PEER, torrent.path, directory, free_port(), *trackers], Path(f"{directory}.log"))
    try:
        yield
    finally:
        has_lasted = running.running
        running.kill()
        assert has_lasted, running.tail()
