"""All that a swarm holds, at one moment, for whoever writes it down."""

from array import array
from typing import NamedTuple


class PeerRecords(NamedTuple):
    """The peers of one family, in the order in which they stand: seeders first."""

    packed: bytes
    """Their endpoints, 6 or 18 octets each."""
    clients: list[bytes]
    """Their peer ids, each with its key behind it."""
    seen: "array[float]"
    """When each was seen last, in monotonic seconds."""
    seeders: int
    paused: frozenset[bytes]
    """Endpoints of partial seeds."""

    def since(self, before: float) -> "PeerRecords":
        """Without those that were last seen before a time."""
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
    """A swarm. What other trackers told of it is left out: they are asked again."""

    downloaded: int
    """How often it was completed."""
    families: tuple[PeerRecords, PeerRecords]
    """IPv4 and IPv6."""

    @property
    def peers(self) -> int:
        """How many peers there are."""
        return sum(len(peer_records.seen) for peer_records in self.families)

    def since(self, before: float) -> "SwarmRecord":
        """Without peers that were last seen before a time."""
        v4, v6 = self.families
        return self._replace(families=(v4.since(before), v6.since(before)))


EMPTY = PeerRecords(b"", [], array("d"), 0, frozenset())
"""Nobody."""
