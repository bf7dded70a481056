"""One torrent's swarm: its local IPv4 and IPv6 peers, and those learned from upstream trackers."""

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
"""Address families, identified by their address length in bytes."""


class Swarm:
    """The peers of one torrent. A dual-stack client counts once per family. Times are monotonic seconds."""

    __slots__ = ("_counter", "_upstream", "_v4", "_v6", "downloaded")

    def __init__(self, counter: PeerCounter) -> None:
        self.downloaded = 0
        self._counter = counter
        self._v4: PeerList | None = None
        self._v6: PeerList | None = None
        self._upstream: UpstreamPeerCache | None = None

    def __len__(self) -> int:
        """Return the number of local peers."""
        return len(self._v4 or ()) + len(self._v6 or ())

    @property
    def upstream_peers(self) -> int:
        """Number of peers known only from upstream trackers."""
        return 0 if self._upstream is None else len(self._upstream)

    def knows(self, announce: Announce) -> bool:
        """Return whether this client has announced and has not stopped since."""
        peers = self._family(len(announce.address))
        return peers is not None and peers.find(*_peer_keys(announce)) >= 0

    def put(self, announce: Announce, now: float) -> int:
        """Add or refresh a client, and return its index in its family's list, valid until the next change."""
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
        """Remove a stopped client, if present. Its port need not match."""
        peers = self._family(len(announce.address))
        if peers is None:
            return
        index = peers.find(*_peer_keys(announce))
        if index >= 0 and peers.is_client(index, announce.peer_id):
            peers.remove(index)

    def add_upstream_peers(self, generation: CacheGeneration, now: float) -> None:
        """Cache the peers and counts from an upstream response."""
        self._upstream = self._upstream or UpstreamPeerCache(now)
        self._upstream.add_upstream_peers(generation, self._is_local, now)

    def expire(self, before: float, limit: int, now: float) -> bool:
        """Remove up to `limit` peers per family last seen before `before`. Returns True if none such remain."""
        if self._upstream is not None and self._upstream.expire(now):
            self._upstream = None
        done = [peers.expire(before, limit) for peers in (self._v4, self._v6) if peers is not None]
        return all(done)

    def record(self) -> SwarmRecord:
        """Return a copy of the local peers."""
        v4, v6 = (peers.peer_records() if peers is not None else EMPTY for peers in (self._v4, self._v6))
        return SwarmRecord(self.downloaded, (v4, v6))

    def fill(self, record: SwarmRecord) -> None:
        """Load a record into an empty swarm."""
        self.downloaded = record.downloaded
        for family, peer_records in zip((V4, V6), record.families, strict=True):
            if peer_records.clients:
                self._create_family(family).fill(peer_records)

    def sizes(self) -> tuple[int, int]:
        """Return the numbers of seeders and leechers: the local or the upstream count, whichever is higher."""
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
        """Return the statistics for a scrape."""
        complete, incomplete = self.sizes()
        paused = sum(peers.paused for peers in (self._v4, self._v6) if peers is not None)
        return SwarmStats(complete, self.downloaded, incomplete, incomplete - paused)

    def compact(self, family: int, index: int, seeder: bool, count: int, random: Random) -> bytes:
        """Return up to `count` compact peers of a family for the peer at `index` (-1 if it is of the other family)."""
        peers = self._v4 if family == V4 else self._v6
        packed = peers.compact(count, index, seeder, random) if peers is not None else b""
        if self._upstream is None:
            return packed
        width = family + PORT
        return packed + self._upstream.draw(width, count - len(packed) // width, random)

    def peer_infos(self, family: int, index: int, seeder: bool, count: int, random: Random) -> list[PeerInfo]:
        """Select peers like `compact`, but include their peer ids."""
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
        """Count a completed download once, even if the client repeats the event after a lost response."""
        index = peers.find(endpoint, client)
        if index < 0 or not peers.is_seeder(index):
            self.downloaded += 1


def _peer_keys(announce: Announce) -> tuple[bytes, bytes]:
    """Return a client's endpoint and its identity (peer id plus key)."""
    return announce.address + announce.port.to_bytes(PORT), announce.peer_id + announce.key
