"""A swarm: whoever announced one torrent here, by family, with those that other trackers know."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.announcer.announce import COMPLETED, PAUSED
from forebay.announcer.swarms.peerlist import PORT, PeerCounter, PeerList
from forebay.announcer.swarms.record import EMPTY, SwarmRecord
from forebay.announcer.swarms.swarm_stats import PeerInfo, SwarmStats
from forebay.announcer.swarms.upstream_peer_cache import UpstreamPeerCache

if TYPE_CHECKING:
    from forebay.announcer.announce import Announce
    from forebay.announcer.swarms.sampling import Random
    from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration

V4, V6 = 4, 16
"""Octets of an address: they stand for its family."""


class Swarm:
    """Times are monotonic seconds. A client that announces by both families counts in both."""

    __slots__ = ("_counter", "_upstream", "_v4", "_v6", "downloaded")

    def __init__(self, counter: PeerCounter) -> None:
        self.downloaded = 0
        self._counter = counter
        self._v4: PeerList | None = None
        self._v6: PeerList | None = None
        self._upstream: UpstreamPeerCache | None = None

    def __len__(self) -> int:
        """How many peers announced here."""
        return len(self._v4 or ()) + len(self._v6 or ())

    @property
    def upstream_peers(self) -> int:
        """How many peers are known by other trackers' word alone."""
        return 0 if self._upstream is None else len(self._upstream)

    def knows(self, announce: Announce) -> bool:
        """Whether this client has announced before, and has not stopped since."""
        peers = self._family(len(announce.address))
        return peers is not None and peers.find(*_peer_keys(announce)) >= 0

    def put(self, announce: Announce, now: float) -> int:
        """A client is there; its place among the peers of its family, which holds until the next change."""
        family = len(announce.address)
        peers = self._v4 if family == V4 else self._v6
        if peers is None:
            peers = self._create_family(family)
        endpoint, client = _peer_keys(announce)
        seeder = announce.left == 0
        if seeder and announce.event is COMPLETED:
            self._count_completion(peers, endpoint, client)
        if self._upstream is not None and endpoint not in peers:
            self._upstream.discard(endpoint)
        return peers.put(endpoint, client, seeder, announce.event is PAUSED and not seeder, now)

    def remove(self, announce: Announce) -> None:
        """A client has stopped, if it was there. Its port does not matter."""
        peers = self._family(len(announce.address))
        if peers is None:
            return
        index = peers.find(*_peer_keys(announce))
        if index >= 0 and peers.is_client(index, announce.peer_id):
            peers.remove(index)

    def add_upstream_peers(self, generation: CacheGeneration, now: float) -> None:
        """Another tracker told of this."""
        self._upstream = self._upstream or UpstreamPeerCache(now)
        self._upstream.add_upstream_peers(generation, self._is_local, now)

    def expire(self, before: float, limit: int, now: float) -> bool:
        """Remove peers that were last seen before a time, at most so many of a family; whether none is left of them."""
        if self._upstream is not None and self._upstream.expire(now):
            self._upstream = None
        done = [peers.expire(before, limit) for peers in (self._v4, self._v6) if peers is not None]
        return all(done)

    def record(self) -> SwarmRecord:
        """All peers that announced here, copied."""
        v4, v6 = (peers.peer_records() if peers is not None else EMPTY for peers in (self._v4, self._v6))
        return SwarmRecord(self.downloaded, (v4, v6))

    def fill(self, record: SwarmRecord) -> None:
        """Take what was recorded, nobody having been here."""
        self.downloaded = record.downloaded
        for family, peer_records in zip((V4, V6), record.families, strict=True):
            if peer_records.clients:
                self._create_family(family).fill(peer_records)

    def sizes(self) -> tuple[int, int]:
        """Seeders and leechers: those that are known here, or what another tracker said when that is more."""
        complete = incomplete = 0
        if (peers := self._v4) is not None:
            complete = peers.seeders
            incomplete = len(peers) - complete
        if (peers := self._v6) is not None:
            complete += peers.seeders
            incomplete += len(peers) - peers.seeders
        if self._upstream is not None:
            complete = max(complete, self._upstream.complete)
            incomplete = max(incomplete, self._upstream.incomplete)
        return complete, incomplete

    def stats(self) -> SwarmStats:
        """All that is told of it."""
        complete, incomplete = self.sizes()
        paused = sum(peers.paused for peers in (self._v4, self._v6) if peers is not None)
        return SwarmStats(complete, self.downloaded, incomplete, incomplete - paused)

    def compact(self, family: int, index: int, seeder: bool, count: int, random: Random) -> bytes:
        """So many peers of a family, for the one at this place; -1: for one of the other family."""
        peers = self._v4 if family == V4 else self._v6
        packed = peers.compact(count, index, seeder, random) if peers is not None else b""
        if self._upstream is None:
            return packed
        width = family + PORT
        return packed + self._upstream.draw(width, count - len(packed) // width, random)

    def peer_infos(self, family: int, index: int, seeder: bool, count: int, random: Random) -> list[PeerInfo]:
        """The same with the peers' ids."""
        peers = self._family(family)
        found = peers.peer_infos(count, index, seeder, random) if peers is not None else []
        if self._upstream is not None:
            width = family + PORT
            packed = self._upstream.draw(width, count - len(found), random)
            found += [PeerInfo(packed[at : at + width], b"") for at in range(0, len(packed), width)]
        return found

    def _family(self, family: int) -> PeerList | None:
        return self._v4 if family == V4 else self._v6

    def _create_family(self, family: int) -> PeerList:
        peers = PeerList(family + PORT, self._counter)
        if family == V4:
            self._v4 = peers
        else:
            self._v6 = peers
        return peers

    def _is_local(self, endpoint: bytes) -> bool:
        peers = self._family(len(endpoint) - PORT)
        return peers is not None and endpoint in peers

    def _count_completion(self, peers: PeerList, endpoint: bytes, client: bytes) -> None:
        """Count it once, though a client may tell it again when our answer was lost."""
        index = peers.find(endpoint, client)
        if index < 0 or not peers.is_seeder(index):
            self.downloaded += 1


def _peer_keys(announce: Announce) -> tuple[bytes, bytes]:
    """The endpoint of a client, and what it is known by."""
    return announce.address + announce.port.to_bytes(PORT), announce.peer_id + announce.key
