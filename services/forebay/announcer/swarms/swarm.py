"""One torrent's swarm: its local IPv4 and IPv6 peers, and those learned from upstream trackers."""

from forebay.announcer.announce import COMPLETED, PAUSED, Announce
from forebay.announcer.swarms.dual_stack import DualStackClients
from forebay.announcer.swarms.peer_list import PORT, PeerCounter, PeerList
from forebay.announcer.swarms.record import EMPTY, SwarmRecord
from forebay.announcer.swarms.sampling import Random
from forebay.announcer.swarms.swarm_stats import PeerInfo, SwarmStats
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration, UpstreamPeerCache

V4, V6 = 4, 16
"""Address families, identified by their address length in bytes."""


class Swarm:
    """The peers of one torrent. A dual-stack client is listed in both families and counts once.

    Times are monotonic seconds.
    """

    __slots__ = ("_counter", "_dual_stack", "_upstream", "_v4", "_v6", "downloaded")

    def __init__(self, counter: PeerCounter) -> None:
        self.downloaded = 0
        self._counter = counter
        self._v4: PeerList | None = None
        self._v6: PeerList | None = None
        self._upstream: UpstreamPeerCache | None = None
        self._dual_stack: DualStackClients | None = None
        """Counts the clients that announce over both IPv4 and IPv6. None until the swarm has a peer list for each."""

    def __len__(self) -> int:
        """Return the number of peer entries of the clients that announce directly to this tracker.

        A client that announces over both IPv4 and IPv6 counts twice.
        """
        return len(self._v4 or ()) + len(self._v6 or ())

    @property
    def clients(self) -> int:
        """Number of clients that announce directly to this tracker. A dual-stack client counts once."""
        twice = self._dual_stack
        return len(self) - (twice.seeders + twice.leechers if twice else 0)

    @property
    def has_upstream_peers(self) -> bool:
        """Whether any peer is known only from upstream trackers."""
        return self._upstream is not None and self._upstream.has_peers

    @property
    def has_upstream_response(self) -> bool:
        """Whether a response of an upstream tracker is cached, with or without peers."""
        return self._upstream is not None

    @property
    def upstream_peers(self) -> int:
        """Number of peers known only from upstream trackers."""
        return 0 if self._upstream is None else len(self._upstream)

    def knows(self, announce: Announce) -> bool:
        """Return whether this client has announced and has not stopped since."""
        return self.index_of(announce) >= 0

    def index_of(self, announce: Announce) -> int:
        """Return a client's index in the list of its family; -1 if it is unknown."""
        peers = self._family(len(announce.address))
        return -1 if peers is None else peers.find(*_peer_keys(announce))

    def twin_index(self, announce: Announce) -> int:
        """Return a client's index in the peer list of the other IP address family; -1 if it is not there."""
        peers = self._v6 if len(announce.address) == V4 else self._v4
        return -1 if peers is None else peers.index_of(announce.peer_id + announce.key)

    def put(self, announce: Announce, now: float) -> int:
        """Add or update the announcing client, and return its index in the IPv4 or IPv6 peer list.

        The index is valid until that list next changes.
        """
        family = len(announce.address)
        peers = self._v4 if family == V4 else self._v6
        if peers is None:
            peers = self._create_family(family)
        endpoint, client = _peer_keys(announce)
        seeder = announce.left == 0
        if seeder and announce.event is COMPLETED:
            self._count_completion(peers, announce)
        if self._upstream is not None and endpoint not in peers:
            self._upstream.discard(endpoint)
        paused = announce.event is PAUSED and not seeder
        if self._dual_stack is None:
            return peers.put(endpoint, client, seeder, paused, now)
        displaced = peers.client_at(endpoint)
        index = peers.put(endpoint, client, seeder, paused, now)
        self._dual_stack.update(client)
        if displaced is not None and displaced != client:
            self._dual_stack.update(displaced)
        return index

    def refresh(
        self, endpoint: bytes, client: bytes, seeder: bool, count: int, now: float, random: Random
    ) -> tuple[int, int, bytes] | None:
        """Update the last-seen time of a known, unchanged client, and return the data for its response.

        The result has the seeder count, the leecher count and a compact peer list. It is None for a new or changed
        client, and for a partial seed.
        """
        peers = self._v4 if len(endpoint) == V4 + PORT else self._v6
        if peers is None or (packed := peers.refresh(endpoint, client, seeder, count, now, random)) is None:
            return None
        if self._upstream is not None:
            packed += self._upstream.draw(len(endpoint), count - len(packed) // len(endpoint), random)
        elif self._dual_stack is None:
            return peers.seeders, peers.leechers, packed
        return *self.sizes(), packed

    def has_port(self, port: int) -> bool:
        """Return whether any local client has this port."""
        return any(peers is not None and peers.has_port(port) for peers in (self._v4, self._v6))

    def remove(self, announce: Announce) -> None:
        """Remove a stopped client, if present. Its port need not match."""
        peers = self._family(len(announce.address))
        if peers is None:
            return
        index = peers.find(*_peer_keys(announce))
        if index >= 0 and peers.is_client(index, announce.peer_id):
            client = peers.client(index)
            peers.remove(index)
            if self._dual_stack is not None:
                self._dual_stack.update(client)

    def add_upstream_peers(self, generation: CacheGeneration, now: float) -> None:
        """Cache the peers and counts from an upstream response."""
        if self._upstream is None:
            self._upstream = UpstreamPeerCache(now)
        self._upstream.add_upstream_peers(generation, self._is_local, now)

    def expire(self, before: float, limit: int, now: float) -> bool:
        """Remove the peers that last announced before `before`, at most `limit` per IP address family.

        Expired peers from upstream trackers are dropped too. Returns False if more expired peers may remain.
        """
        if self._upstream is not None and self._upstream.expire(now):
            self._upstream = None
        recount = self._dual_stack.update if self._dual_stack else None
        done = [peers.expire(before, limit, recount) for peers in (self._v4, self._v6) if peers is not None]
        return all(done)

    def record(self) -> SwarmRecord:
        """Return a copy of the swarm for a snapshot, without the peers learned from upstream trackers."""
        v4, v6 = (peers.peer_records() if peers is not None else EMPTY for peers in (self._v4, self._v6))
        return SwarmRecord(self.downloaded, (v4, v6))

    def fill(self, record: SwarmRecord) -> None:
        """Load the peers and the download count from a snapshot into this empty swarm."""
        self.downloaded = record.downloaded
        for family, peer_records in zip((V4, V6), record.families, strict=True):
            if peer_records.clients:
                self._create_family(family).fill(peer_records)
        self._find_dual_stack()

    def sizes(self) -> tuple[int, int]:
        """Return the swarm's numbers of seeders and leechers.

        Each is the higher of this tracker's own count and the count that upstream trackers report.
        """
        complete = incomplete = 0
        if (peers := self._v4) is not None:
            complete = peers.seeders
            incomplete = peers.leechers
        if (peers := self._v6) is not None:
            complete += peers.seeders
            incomplete += peers.leechers
            if (twice := self._dual_stack) is not None:
                complete -= twice.seeders
                incomplete -= twice.leechers
        if self._upstream is not None:
            complete = max(complete, self._upstream.complete)
            incomplete = max(incomplete, self._upstream.incomplete)
        return complete, incomplete

    def stats(self) -> SwarmStats:
        """Return the statistics for a scrape."""
        complete, incomplete = self.sizes()
        paused = sum(peers.paused for peers in (self._v4, self._v6) if peers is not None)
        paused -= self._dual_stack.paused if self._dual_stack else 0
        return SwarmStats(complete, self.downloaded, incomplete, incomplete - paused)

    def compact(self, family: int, index: int, seeder: bool, count: int, random: Random) -> bytes:
        """Return a compact list of up to `count` peers of one IP address family, for an announce response.

        `index` is the announcing client's index in that family's peer list, or -1 if it is not in that list. Peers from
        upstream trackers fill any places that the local peers leave.
        """
        peers = self._v4 if family == V4 else self._v6
        packed = peers.compact(count, index, seeder, random) if peers is not None else b""
        if self._upstream is None:
            return packed
        width = family + PORT
        return packed + self._upstream.draw(width, count - len(packed) // width, random)

    def fill_up(
        self, family: int, own: bytes, client: bytes, seeder: bool, count: int, random: Random
    ) -> tuple[bytes, bytes]:
        """Top up a compact peer list with peers of the other address family, to at most `count` in total.

        `own` has the peers of the client's own family. Returns the IPv4 peers and the IPv6 peers.
        """
        twins = self._v6 if family == V4 else self._v4
        others = b""
        if (twins is not None or self._upstream is not None) and (room := count - len(own) // (family + PORT)):
            index = -1 if twins is None else twins.index_of(client)
            others = self.compact(V6 if family == V4 else V4, index, seeder, room, random)
        return (own, others) if family == V4 else (others, own)

    def peer_infos(self, family: int, index: int, seeder: bool, count: int, random: Random) -> list[PeerInfo]:
        """Return up to `count` (endpoint, peer ID) pairs of one IP address family, to answer the client at `index`.

        Peers from upstream trackers fill any places that the local peers leave, and have an empty peer ID.
        """
        peers = self._family(family)
        found = peers.peer_infos(count, index, seeder, random) if peers is not None else []
        if self._upstream is not None:
            width = family + PORT
            packed = self._upstream.draw(width, count - len(found), random)
            found += [(packed[at : at + width], b"") for at in range(0, len(packed), width)]
        return found

    def _family(self, family: int) -> PeerList | None:
        return self._v4 if family == V4 else self._v6

    def _create_family(self, family: int) -> PeerList:
        peers = PeerList(family + PORT, self._counter)
        if family == V4:
            self._v4 = peers
        else:
            self._v6 = peers
        self._find_dual_stack()
        return peers

    def _find_dual_stack(self) -> None:
        if self._v4 is not None and self._v6 is not None:
            self._dual_stack = DualStackClients(self._v4, self._v6)

    def _is_local(self, endpoint: bytes) -> bool:
        peers = self._family(len(endpoint) - PORT)
        return peers is not None and endpoint in peers

    def _count_completion(self, peers: PeerList, announce: Announce) -> None:
        """Count a completed download once, even if the client repeats the event or sends it over both families."""
        other = self._v6 if peers is self._v4 else self._v4
        entries = (peers, self.index_of(announce)), (other, self.twin_index(announce))
        if not any(found is not None and index >= 0 and found.is_seeder(index) for found, index in entries):
            self.downloaded += 1


def _peer_keys(announce: Announce) -> tuple[bytes, bytes]:
    """Return a client's endpoint and its identity (peer id plus key)."""
    return announce.address + announce.port.to_bytes(PORT), announce.peer_id + announce.key
