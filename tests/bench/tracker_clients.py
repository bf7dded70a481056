"""Populations of announcing clients, and their HTTP, UDP and gRPC requests."""

import hashlib
import random
import struct
from collections.abc import Iterator
from dataclasses import dataclass

from forebay.pb.announcer.v1 import announcer_pb2 as pb
from support.announcer.client_programs import PROGRAMS, ClientProgram

NUMWANT = 50
SEEDERS = 0.75
"""Fraction of the clients that are seeders."""
FIRST_PORT = 1025
_PROGRAMS = list(PROGRAMS.values())
_ANNOUNCE = struct.Struct(">8sII20s20sQQQIIIiH")


@dataclass(frozen=True)
class ClientPopulation:
    """Torrents with the same number of clients each."""

    swarms: int
    peers: int
    """Clients of each torrent, at most 64,000."""

    def torrents(self) -> list[bytes]:
        """Return the info hashes."""
        return [torrent(number) for number in range(self.swarms)]

    def some(self, limit: int, seed: int) -> list[tuple[int, int]]:
        """Return up to `limit` clients in random order."""
        number = self.swarms * self.peers
        chosen = random.Random(seed).sample(range(number), min(limit, number))
        return [(each % self.swarms, each // self.swarms) for each in chosen]

    def __str__(self) -> str:
        torrents = "1 torrent" if self.swarms == 1 else f"{self.swarms:,} torrents"
        return f"{torrents} with {self.peers:,} clients"


def torrent(number: int) -> bytes:
    """Return a torrent's info hash."""
    return hashlib.sha1(b"torrent %d" % number, usedforsecurity=False).digest()


def peer_id(number: int) -> bytes:
    """Return a client's peer ID."""
    return b"-BN0100-%012x" % number


def left(peer: int) -> int:
    """Return the bytes that a client has left to download."""
    return 0 if peer % 4 < 4 * SEEDERS else 1 << 30


def program(swarm: int, peer: int) -> ClientProgram:
    """Return the program with which a client announces over HTTP. All are equally common."""
    return _PROGRAMS[(swarm + peer) % len(_PROGRAMS)]


def target(swarm: int, peer: int) -> str:
    """Build an HTTP request target."""
    fields = {"port": FIRST_PORT + peer, "left": left(peer), "numwant": NUMWANT}
    return f"/announce?{program(swarm, peer).query(torrent(swarm), swarm << 16 | peer, **fields)}"


def packet(connection_id: bytes, swarm: int, peer: int) -> bytes:
    """Build a 98-byte UDP announce."""
    return _ANNOUNCE.pack(
        connection_id, 1, peer, torrent(swarm), peer_id(peer), 0, left(peer), 0, 0, 0, peer, NUMWANT, FIRST_PORT + peer
    )


def announces(population: ClientPopulation, size: int, numwant: int = 0) -> Iterator[list[pb.ClientAnnounce]]:
    """Yield the gRPC announces of all clients, in pages of `size`."""
    for peer in range(population.peers):
        for first in range(0, population.swarms, size):
            swarms = range(first, min(first + size, population.swarms))
            yield [client_announce(swarm, peer, numwant) for swarm in swarms]


def client_announce(swarm: int, peer: int, numwant: int) -> pb.ClientAnnounce:
    """Build a client's gRPC announce. Each client has a distinct address."""
    return pb.ClientAnnounce(
        info_hash=torrent(swarm),
        peer_id=peer_id(swarm << 16 | peer),
        ip=f"10.{swarm >> 16}.{swarm >> 8 & 255}.{swarm & 255}",
        port=FIRST_PORT + peer,
        left=left(peer),
        key=peer.to_bytes(4),
        numwant=numwant,
    )
