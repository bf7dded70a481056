"""Counts the clients that announce over both IPv4 and IPv6 with the same peer id and key (BEP 7)."""

from forebay.announcer.swarms.peer_list import PeerList


class DualStackClients:
    """Counts the clients that are in both a swarm's IPv4 and IPv6 peer lists, so that each is counted once.

    `seeders`, `leechers` and `paused` are the amounts to subtract from the sums of the two lists. After that
    subtraction, a client that seeds over either IP version still counts as a seeder.
    """

    __slots__ = ("_entries", "_v4", "_v6", "leechers", "paused", "seeders")

    def __init__(self, v4: PeerList, v6: PeerList) -> None:
        self.seeders = self.leechers = self.paused = 0
        self._v4, self._v6 = v4, v6
        self._entries: dict[bytes, tuple[bool, bool]] = {}
        """For each client with both IPv4 and IPv6 entries, how its duplicate entry is counted.

        The two flags say whether it counts as a seeder, and whether it counts as a partial seed.
        """
        for client in v4.shared_clients(v6):
            self.update(client)

    def update(self, client: bytes) -> None:
        """Update the counts of clients that are listed under both IPv4 and IPv6.

        Call it after a peer entry of `client` was added, changed or removed.
        """
        if entry := self._entries.pop(client, None):
            self._count(*entry, -1)
        v4, v6 = self._v4, self._v6
        if (index6 := v6.index_of(client)) < 0 or (index4 := v4.index_of(client)) < 0:
            return
        seeding, paused = (v4.is_seeder(index4), v6.is_seeder(index6)), (v4.is_paused(index4), v6.is_paused(index6))
        entry = self._entries[client] = all(seeding), any(paused) if any(seeding) else all(paused)
        self._count(*entry, 1)

    def _count(self, is_seeder: bool, is_paused: bool, change: int) -> None:
        self.seeders += change * is_seeder
        self.leechers += change * (not is_seeder)
        self.paused += change * is_paused
