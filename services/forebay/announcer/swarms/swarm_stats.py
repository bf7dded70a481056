"""The swarm statistics and peer details that are returned to clients."""

from typing import NamedTuple


class SwarmStats(NamedTuple):
    """The counters of one swarm."""

    complete: int
    """Seeders."""
    downloaded: int
    """Completed downloads."""
    incomplete: int
    """Leechers, including partial seeds."""
    downloaders: int
    """Leechers, excluding partial seeds (BEP 21)."""


class PeerInfo(NamedTuple):
    """A peer's endpoint and id, for non-compact responses."""

    endpoint: bytes
    """A 4- or 16-byte address followed by a 2-byte port."""
    peer_id: bytes
    """20 bytes, or empty for a peer learned from an upstream tracker."""


EMPTY_STATS = SwarmStats(0, 0, 0, 0)
"""Statistics of an unknown torrent."""
