"""The swarm statistics and peer details that are returned to clients."""

from typing import NamedTuple


class SwarmStats(NamedTuple):
    """The counters of one swarm."""

    complete: int
    """Number of seeders."""
    downloaded: int
    """Completed downloads."""
    incomplete: int
    """Leechers, including partial seeds."""
    downloaders: int
    """Leechers, excluding partial seeds (BEP 21)."""


PeerInfo = tuple[bytes, bytes]
"""A peer's endpoint (a 4- or 16-byte address, then a 2-byte port) and its id, which is empty for an upstream peer.

It is a plain tuple, because a named one takes several times as long to create.
"""

EMPTY_STATS = SwarmStats(0, 0, 0, 0)
"""Statistics of an unknown torrent."""
