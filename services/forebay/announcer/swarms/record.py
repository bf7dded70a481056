"""Point-in-time copies of a swarm, used for snapshots."""

from array import array
from typing import NamedTuple


class PeerRecords(NamedTuple):
    """The peers of one address family, seeders first."""

    packed: bytes
    """Concatenated endpoints, 6 or 18 bytes each."""
    clients: list[bytes]
    """Each peer's id, followed by its key."""
    seen: array[float]
    """Each peer's last announce, in monotonic seconds."""
    seeders: int
    paused: frozenset[bytes]
    """Endpoints of partial seeds."""

    def since(self, before: float) -> PeerRecords:
        """Return a copy without the peers last seen before `before`."""
        if not self.seen or min(self.seen) >= before:
            return self
        width = len(self.packed) // len(self.seen)
        indexes = [index for index, seen in enumerate(self.seen) if seen >= before]
        return PeerRecords(
            b"".join([self.packed[index * width : (index + 1) * width] for index in indexes]),
            [self.clients[index] for index in indexes],
            array("d", [self.seen[index] for index in indexes]),
            sum(index < self.seeders for index in indexes),
            self.paused,
        )


class SwarmRecord(NamedTuple):
    """A swarm, without the peers learned from upstream trackers."""

    downloaded: int
    """Completed downloads."""
    families: tuple[PeerRecords, PeerRecords]
    """The IPv4 peers and the IPv6 peers."""

    @property
    def peers(self) -> int:
        """Number of peers."""
        return sum(len(peer_records.seen) for peer_records in self.families)

    def since(self, before: float) -> SwarmRecord:
        """Return a copy without the peers last seen before `before`."""
        v4, v6 = self.families
        return self._replace(families=(v4.since(before), v6.since(before)))


EMPTY = PeerRecords(b"", [], array("d"), 0, frozenset())
