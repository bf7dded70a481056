"""The peers of one address family in one swarm.

Endpoints are stored in one byte array in compact wire format, seeders first, so a response is built by slicing. A peer
is identified by its endpoint, since that is what other peers connect to. If a known client announces from a new
endpoint, its entry moves there.
"""

from array import array
from collections.abc import Callable
from itertools import islice
from struct import iter_unpack

from forebay.announcer.swarms.record import PeerRecords
from forebay.announcer.swarms.sampling import Random, draw
from forebay.announcer.swarms.swarm_stats import PeerInfo

PEER_ID = 20
"""Bytes of a peer id."""
PORT = 2
"""Bytes of the port that follows the address in an endpoint."""


class PeerCounter:
    """The total number of peers in all peer lists that share this counter."""

    __slots__ = ("peers",)

    def __init__(self) -> None:
        self.peers = 0


class PeerList:
    """The peers of one torrent in one IP address family.

    Each peer has an endpoint (its packed address and port, 6 or 18 bytes) and a client identity (its peer ID plus its
    key). Times are monotonic seconds.
    """

    __slots__ = (
        "_client_endpoints",
        "_clients",
        "_counter",
        "_endpoints",
        "_indexes",
        "_paused",
        "_seen",
        "_width",
        "leechers",
        "seeders",
    )

    def __init__(self, width: int, counter: PeerCounter) -> None:
        """Create an empty list whose endpoints are `width` bytes long."""
        self.seeders = self.leechers = 0
        self._counter = counter
        self._width = width
        self._endpoints = bytearray()
        self._clients: list[bytes] = []
        self._seen = array("d")
        self._indexes: dict[bytes, int] = {}
        self._client_endpoints: dict[bytes, bytes] = {}
        self._paused: set[bytes] | None = None

    def __len__(self) -> int:
        return len(self._clients)

    @property
    def paused(self) -> int:
        """Number of partial seeds."""
        return len(self._paused) if self._paused else 0

    def __contains__(self, endpoint: bytes) -> bool:
        return endpoint in self._indexes

    def find(self, endpoint: bytes, client: bytes) -> int:
        """Return the index of the peer at this endpoint (address and port), or else of this client's old entry.

        Returns -1 if there is neither. Peer IDs are public, so anyone could claim one. An entry at another endpoint
        therefore matches only if its IP address is the same, or if the client also sent a `key`.
        """
        index = self._indexes.get(endpoint, -1)
        if index >= 0 or (previous := self._client_endpoints.get(client)) is None:
            return index
        same_client = len(client) > PEER_ID or previous[:-PORT] == endpoint[:-PORT]
        return self._indexes[previous] if same_client else -1

    def index_of(self, client: bytes) -> int:
        """Return the index of a client, whatever its endpoint; -1 if it is unknown."""
        endpoint = self._client_endpoints.get(client)
        return -1 if endpoint is None else self._indexes[endpoint]

    def client_at(self, endpoint: bytes) -> bytes | None:
        """Return the identity (peer ID plus key) of the client at a packed address and port, or None."""
        index = self._indexes.get(endpoint)
        return None if index is None else self._clients[index]

    def client(self, index: int) -> bytes:
        """Return the identity (peer ID plus key) of the client at `index`."""
        return self._clients[index]

    def shared_clients(self, other: PeerList) -> set[bytes]:
        """Return the identities (peer ID plus key) of the clients that are in both this list and `other`."""
        return self._client_endpoints.keys() & other._client_endpoints.keys()

    def is_paused(self, index: int) -> bool:
        """Return whether the peer at `index` is a partial seed."""
        return self._paused is not None and self._endpoint(index) in self._paused

    def is_seeder(self, index: int) -> bool:
        """Return whether the peer at `index` is a seeder."""
        return index < self.seeders

    def is_client(self, index: int, peer_id: bytes) -> bool:
        """Return whether the peer at `index` has this peer id."""
        return self._clients[index].startswith(peer_id)

    def put(self, endpoint: bytes, client: bytes, seeder: bool, paused: bool, now: float) -> int:
        """Add or refresh a peer, and return its index, valid until the next change. `paused` marks a partial seed."""
        index = self._indexes.get(endpoint, -1)
        if index < 0:
            index = self._insert(endpoint, client)
        elif self._clients[index] != client:
            self._replace_client(index, endpoint, client)
        self._seen[index] = now
        if paused or self._paused:
            self._pause(endpoint, paused)
        return index if (index < self.seeders) == seeder else self._toggle_seeder(index)

    def refresh(
        self, endpoint: bytes, client: bytes, seeder: bool, count: int, now: float, random: Random
    ) -> bytes | None:
        """Update the last-seen time of a known, unchanged peer, and return the compact peer list to send to it.

        This is a fast path for the most common announce. It returns None, and changes nothing, for a new or changed
        peer or a partial seed.

        Most swarms are so small that all suitable peers fit in the response, so no random selection is needed. A seeder
        then gets the leechers in their stored order. This differs from `compact`, whose list starts at a random
        leecher.
        """
        index, seeders, clients = self._indexes.get(endpoint), self.seeders, self._clients
        if index is None or clients[index] != client or (index < seeders) != seeder:
            return None
        if self._paused and endpoint in self._paused:
            return None
        self._seen[index] = now
        packed, width = self._endpoints, self._width
        if seeder:
            if self.leechers <= count:
                return bytes(packed[seeders * width :])
        elif len(clients) <= count + 1:
            return bytes(packed[(index + 1) * width :] + packed[: index * width])
        return self.compact(count, index, seeder, random)

    def has_port(self, port: int) -> bool:
        """Return whether any peer has this port."""
        packed, width, wanted = self._endpoints, self._width, port.to_bytes(PORT)
        at = packed.find(wanted)
        while at >= 0 and at % width != width - PORT:
            at = packed.find(wanted, at + 1)
        return at >= 0

    def remove(self, index: int) -> None:
        """Remove the peer at `index`. This can change the indexes of other peers, because they move to fill the gap."""
        if index < self.seeders:
            index = self._toggle_seeder(index)
        last = len(self._clients) - 1
        self._swap(index, last)
        endpoint, client = self._endpoint(last), self._clients.pop()
        self._seen.pop()
        del self._endpoints[-self._width :]
        del self._indexes[endpoint]
        self.leechers -= 1
        self._counter.peers -= 1
        self._forget_client(client, endpoint)
        self._pause(endpoint, False)

    def expire(self, before: float, limit: int, on_removed: Callable[[bytes], None] | None = None) -> bool:
        """Remove up to `limit` peers last seen before `before`. Returns False if more expired peers may remain.

        `on_removed` is called for each removed peer with its identity (peer ID plus key).
        """
        if not self._seen or min(self._seen) >= before:
            return True
        old = (self._endpoint(index) for index, seen in enumerate(self._seen) if seen < before)
        expired = list(islice(old, limit))
        for endpoint in expired:
            index = self._indexes[endpoint]
            client = self._clients[index]
            self.remove(index)
            if on_removed is not None:
                on_removed(client)
        return len(expired) < limit

    def compact(self, count: int, index: int, seeder: bool, random: Random) -> bytes:
        """Return a compact list of up to `count` random peers, to answer the peer at `index`.

        `index` is -1 if that peer is not in this list. A seeder gets only leechers.
        """
        spans = draw(self.seeders if seeder else 0, len(self._clients), index, count, random)
        packed, width = self._endpoints, self._width
        if len(spans) == 1:
            start, stop = spans[0]
            return bytes(packed[start * width : stop * width])
        return b"".join([packed[start * width : stop * width] for start, stop in spans])

    def peer_infos(self, count: int, index: int, seeder: bool, random: Random) -> list[PeerInfo]:
        """Return up to `count` (endpoint, peer ID) pairs to answer the peer at `index`. A seeder gets only leechers."""
        spans = draw(self.seeders if seeder else 0, len(self._clients), index, count, random)
        width = self._width
        found: list[PeerInfo] = []
        for start, stop in spans:
            endpoints = iter_unpack(f"{width}s", self._endpoints[start * width : stop * width])
            peers = zip(endpoints, self._clients[start:stop], strict=True)
            found += [(endpoint, client[:PEER_ID]) for (endpoint,), client in peers]
        return found

    def peer_records(self) -> PeerRecords:
        """Return a copy of all peers."""
        paused = frozenset(self._paused or ())
        return PeerRecords(bytes(self._endpoints), self._clients.copy(), self._seen[:], self.seeders, paused)

    def fill(self, peer_records: PeerRecords) -> None:
        """Load recorded peers into an empty list."""
        packed, clients, width = peer_records.packed, peer_records.clients, self._width
        endpoints = [packed[at : at + width] for at in range(0, len(packed), width)]
        self._endpoints, self._clients, self._seen = bytearray(packed), clients, peer_records.seen
        self._indexes = {endpoint: index for index, endpoint in enumerate(endpoints)}
        self._client_endpoints = dict(zip(clients, endpoints, strict=True))
        self._paused = set(peer_records.paused & self._indexes.keys()) or None
        self.seeders, self.leechers = peer_records.seeders, len(clients) - peer_records.seeders
        self._counter.peers += len(clients)

    def _endpoint(self, index: int) -> bytes:
        start = index * self._width
        return bytes(self._endpoints[start : start + self._width])

    def _insert(self, endpoint: bytes, client: bytes) -> int:
        index = self.find(endpoint, client)
        if index >= 0:
            self._move(index, endpoint, client)
            return index
        self._endpoints += endpoint
        self._clients.append(client)
        self._seen.append(0.0)
        self._indexes[endpoint] = index = len(self._clients) - 1
        self._client_endpoints[client] = endpoint
        self.leechers += 1
        self._counter.peers += 1
        return index

    def _move(self, index: int, endpoint: bytes, client: bytes) -> None:
        """Record that the client at `index` now announces from another address or port."""
        old = self._client_endpoints[client]
        self._pause(old, False)
        del self._indexes[old]
        self._indexes[endpoint] = index
        self._client_endpoints[client] = endpoint
        self._endpoints[index * self._width : (index + 1) * self._width] = endpoint

    def _replace_client(self, index: int, endpoint: bytes, client: bytes) -> None:
        """Record that a different client now uses a peer's address and port.

        Usually it is the same program after a restart.
        """
        self._forget_client(self._clients[index], endpoint)
        self._clients[index] = client
        self._client_endpoints[client] = endpoint

    def _forget_client(self, client: bytes, endpoint: bytes) -> None:
        # The client may since have been registered under another endpoint as well.
        if self._client_endpoints.get(client) == endpoint:
            del self._client_endpoints[client]

    def _pause(self, endpoint: bytes, paused: bool) -> None:
        if paused:
            self._paused = self._paused or set()
            self._paused.add(endpoint)
        elif self._paused:
            self._paused.discard(endpoint)

    def _toggle_seeder(self, index: int) -> int:
        """Move a peer across the boundary between seeders and leechers, and return its new index."""
        if index < self.seeders:
            self.seeders -= 1
            boundary = self.seeders
        else:
            boundary = self.seeders
            self.seeders += 1
        self.leechers = len(self._clients) - self.seeders
        self._swap(index, boundary)
        return boundary

    def _swap(self, one: int, other: int) -> None:
        if one == other:
            return
        first, second = self._endpoint(one), self._endpoint(other)
        width, packed, clients, seen = self._width, self._endpoints, self._clients, self._seen
        packed[one * width : (one + 1) * width], packed[other * width : (other + 1) * width] = second, first
        clients[one], clients[other] = clients[other], clients[one]
        seen[one], seen[other] = seen[other], seen[one]
        self._indexes[first], self._indexes[second] = other, one
