"""Caches the peers and peer counts that upstream trackers report for a swarm.

The cache has two generations. New data joins the current one, which replaces the previous one after `LIFETIME`. A peer
that is no longer reported therefore stays for one to two lifetimes.
"""

from collections.abc import Callable, Container
from typing import NamedTuple

from forebay.announcer.swarms.sampling import Random, draw

LIFETIME = 3600.0
"""Seconds after which the cache of upstream peers drops its older set of peers and starts a new one.

Few trackers use a longer announce interval.
"""
MAX_PEERS = 100
"""Maximum upstream peers per IP address family in each of the cache's two sets (current and previous).

The limit keeps upstream responses from exhausting memory.
"""


class CacheGeneration(NamedTuple):
    """Peers, seeder count and leecher count that upstream trackers have reported for a torrent.

    They come from one response, or from all responses during one `LIFETIME` period.
    """

    peers: bytes = b""
    """IPv4 peers, 6 bytes each."""
    peers6: bytes = b""
    """IPv6 peers, 18 bytes each."""
    complete: int = 0
    """Number of seeders that upstream trackers report."""
    incomplete: int = 0
    """Number of leechers that upstream trackers report."""


EMPTY_GENERATION = CacheGeneration()


class UpstreamPeerCache:
    """One swarm's upstream peers, without duplicates. Times are monotonic seconds."""

    __slots__ = ("_current", "_previous", "_rotated_at")

    def __init__(self, now: float) -> None:
        self._previous = self._current = EMPTY_GENERATION
        self._rotated_at = now

    def __len__(self) -> int:
        """Return the number of peers."""
        return sum(len(part.peers) // 6 + len(part.peers6) // 18 for part in (self._previous, self._current))

    @property
    def has_peers(self) -> bool:
        """Whether it has any peer. This is faster than `len`."""
        current, previous = self._current, self._previous
        return bool(current.peers or previous.peers or current.peers6 or previous.peers6)

    @property
    def complete(self) -> int:
        """The highest number of seeders that upstream trackers have recently reported."""
        return max(self._previous.complete, self._current.complete)

    @property
    def incomplete(self) -> int:
        """The highest number of leechers that upstream trackers have recently reported."""
        return max(self._previous.incomplete, self._current.incomplete)

    def add_upstream_peers(self, generation: CacheGeneration, is_local: Callable[[bytes], bool], now: float) -> None:
        """Add the peers and counts from an upstream tracker's response to the cache.

        Peers for which `is_local` is true are skipped, because they announce to this tracker directly.
        """
        self.expire(now)
        remote, remote6 = _remote_only(generation.peers, 6, is_local), _remote_only(generation.peers6, 18, is_local)
        previous, current = self._previous, self._current
        # Newest first, so that truncation drops the oldest.
        peers = (remote | _split(current.peers, 6)).keys()
        peers6 = (remote6 | _split(current.peers6, 18)).keys()
        self._current = CacheGeneration(
            b"".join(peers)[: MAX_PEERS * 6],
            b"".join(peers6)[: MAX_PEERS * 18],
            max(generation.complete, current.complete),
            max(generation.incomplete, current.incomplete),
        )
        self._previous = previous._replace(
            peers=_without(previous.peers, 6, peers), peers6=_without(previous.peers6, 18, peers6)
        )

    def expire(self, now: float) -> bool:
        """Drop the cached peers that have expired, and return whether the cache is now empty.

        After each `LIFETIME`, the current set of peers replaces the previous set.
        """
        if self._rotated_at + LIFETIME <= now:
            self._previous = self._current if now < self._rotated_at + 2 * LIFETIME else EMPTY_GENERATION
            self._current, self._rotated_at = EMPTY_GENERATION, now
        return self._current == self._previous == EMPTY_GENERATION

    def discard(self, endpoint: bytes) -> None:
        """Remove a peer that now announces to this tracker directly."""
        self._previous, self._current = _discard(self._previous, endpoint), _discard(self._current, endpoint)

    def draw(self, width: int, count: int, random: Random) -> bytes:
        """Return up to `count` random compact endpoints of `width` bytes each."""
        packed = (
            self._current.peers + self._previous.peers if width == 6 else self._current.peers6 + self._previous.peers6
        )
        if not packed or not count:
            return b""
        spans = draw(0, len(packed) // width, -1, count, random)
        return b"".join([packed[start * width : stop * width] for start, stop in spans])


def _split(packed: bytes, width: int) -> dict[bytes, None]:
    return {packed[at : at + width]: None for at in range(0, len(packed), width)}


def _remote_only(packed: bytes, width: int, is_local: Callable[[bytes], bool]) -> dict[bytes, None]:
    return {endpoint: None for endpoint in _split(packed, width) if not is_local(endpoint)}


def _without(packed: bytes, width: int, excluded: Container[bytes]) -> bytes:
    return b"".join([endpoint for endpoint in _split(packed, width) if endpoint not in excluded])


def _discard(generation: CacheGeneration, endpoint: bytes) -> CacheGeneration:
    if len(endpoint) == 6:
        return generation._replace(peers=_without(generation.peers, 6, (endpoint,)))
    return generation._replace(peers6=_without(generation.peers6, 18, (endpoint,)))
