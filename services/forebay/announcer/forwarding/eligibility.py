"""Tracks when each torrent is next due at each forwarder.

It also tracks which forwarders know each client, because they receive its `stopped` and `completed` events.
"""

from __future__ import annotations

import math
from array import array
from collections import OrderedDict
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

from forebay.announcer.forwarding.interval import MAX_INTERVAL

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from collections.abc import Set as AbstractSet

    from forebay.announcer.forwarding.forwarders import ForwarderState

RETENTION = 2 * MAX_INTERVAL
"""Seconds to remember a client or torrent after its last announce. By then any tracker has forgotten it."""


_NO_VERSION = -1


class DueForwarders(NamedTuple):
    """The forwarders to which a torrent may be announced now."""

    forwarders: Sequence[ForwarderState] = ()
    names: frozenset[str] = frozenset()

    def without(self, names: AbstractSet[str]) -> Sequence[ForwarderState]:
        """Return the forwarders that are not in `names`."""
        # Fast path: under load, every due forwarder usually has a pending job already.
        if self.names <= names:
            return ()
        return [forwarder for forwarder in self.forwarders if forwarder.name not in names]


_NONE_DUE = DueForwarders()


class _TorrentState:
    """One torrent's due times by forwarder slot, and per client a bitmask of the slots that know it."""

    __slots__ = ("clients", "due", "recompute_at", "times", "touched", "version")

    def __init__(self) -> None:
        self.times = array("d")
        self.clients: dict[bytes, tuple[int, float]] = {}
        self.touched = 0.0
        self.due = _NONE_DUE
        """Cached result, valid until `recompute_at` or until the forwarders change."""
        self.recompute_at = 0.0
        self.version = _NO_VERSION
        """Version of the forwarder states that `due` was computed from."""

    def next_announce(self, slot: int) -> float:
        return self.times[slot] if slot < len(self.times) else 0.0

    def set_next(self, slot: int, at: float) -> None:
        if slot >= len(self.times):
            self.times.extend([0.0] * (slot + 1 - len(self.times)))
        self.times[slot] = at
        self.due, self.version = _NONE_DUE, _NO_VERSION

    def knows(self, peer_id: bytes, slot: int) -> bool:
        return bool(self.clients.get(peer_id, (0, 0.0))[0] >> slot & 1)

    def add_client(self, peer_id: bytes, slot: int, now: float) -> None:
        slots, _ = self.clients.pop(peer_id, (0, 0.0))
        self.clients[peer_id] = slots | 1 << slot, now

    def remove_client(self, peer_id: bytes, slot: int) -> None:
        slots, at = self.clients.get(peer_id, (0, 0.0))
        slots &= ~(1 << slot)
        if slots:
            self.clients[peer_id] = slots, at
        else:
            self.clients.pop(peer_id, None)

    def has_no_clients(self, slot: int) -> bool:
        return not any(slots >> slot & 1 for slots, _ in self.clients.values())

    def forget_clients(self, before: float) -> None:
        # Clients are ordered by their last announce, oldest first.
        while self.clients and self.clients[oldest := next(iter(self.clients))][1] < before:
            del self.clients[oldest]

    def forget_slot(self, slot: int) -> None:
        if slot < len(self.times):
            self.set_next(slot, 0.0)
        for peer_id in [peer_id for peer_id in self.clients if self.knows(peer_id, slot)]:
            self.remove_client(peer_id, slot)


class EligibilityTable:
    """The forwarding state of every torrent. Times are monotonic seconds."""

    def __init__(self) -> None:
        self._torrents: OrderedDict[bytes, _TorrentState] = OrderedDict()
        self._unknown = _TorrentState()
        self._version = 0

    def __len__(self) -> int:
        return len(self._torrents)

    def due(self, info_hash: bytes, forwarders: Iterable[ForwarderState], now: float) -> DueForwarders:
        """Return the unblocked forwarders that are due for a torrent or have never seen it.

        The result is cached, because it rarely changes between announces.
        """
        torrent = self._torrents.get(info_hash, self._unknown)
        if torrent.version != self._version or torrent.recompute_at <= now:
            times = [(max(each.blocked_until, torrent.next_announce(each.slot)), each) for each in forwarders]
            due = [each for at, each in times if at <= now]
            torrent.due = DueForwarders(due, frozenset([each.name for each in due]))
            torrent.recompute_at = min((at for at, _ in times if at > now), default=math.inf)
            torrent.version = self._version
        return torrent.due

    def informed(
        self, info_hash: bytes, peer_id: bytes, forwarders: Iterable[ForwarderState], now: float
    ) -> list[ForwarderState]:
        """Return the unblocked forwarders that know this client."""
        torrent = self._torrents.get(info_hash)
        if torrent is None or peer_id not in torrent.clients:
            return []
        return [
            forwarder
            for forwarder in forwarders
            if forwarder.blocked_until <= now and torrent.knows(peer_id, forwarder.slot)
        ]

    def knows(self, info_hash: bytes, peer_id: bytes, forwarder: ForwarderState) -> bool:
        """Return whether the forwarder has received an announce from this client, and no stop since."""
        torrent = self._torrents.get(info_hash)
        return torrent is not None and torrent.knows(peer_id, forwarder.slot)

    def next_announce(self, info_hash: bytes, forwarder: ForwarderState) -> float:
        """Return when the torrent is next due at the forwarder; 0 means immediately."""
        torrent = self._torrents.get(info_hash)
        return 0.0 if torrent is None else torrent.next_announce(forwarder.slot)

    def record_announce(
        self, info_hash: bytes, peer_id: bytes, forwarder: ForwarderState, next_announce: float, now: float
    ) -> None:
        """Record that the forwarder accepted an announce from this client."""
        torrent = self._touch(info_hash, now)
        torrent.set_next(forwarder.slot, next_announce)
        torrent.add_client(peer_id, forwarder.slot, now)
        torrent.forget_clients(now - RETENTION)

    def stopped(self, info_hash: bytes, peer_id: bytes, forwarder: ForwarderState, now: float) -> None:
        """Record that the forwarder accepted a stop. If it knows no other client, it becomes due immediately."""
        torrent = self._touch(info_hash, now)
        torrent.remove_client(peer_id, forwarder.slot)
        if torrent.has_no_clients(forwarder.slot):
            torrent.set_next(forwarder.slot, 0.0)

    def defer(self, info_hash: bytes, forwarder: ForwarderState, until: float, now: float) -> None:
        """Make the torrent due at the forwarder no earlier than `until`."""
        torrent = self._touch(info_hash, now)
        torrent.set_next(forwarder.slot, max(until, torrent.next_announce(forwarder.slot)))

    def make_due(self, info_hash: bytes, forwarder: ForwarderState, now: float) -> None:
        """Let the torrent's next announce go to the forwarder."""
        self._touch(info_hash, now).set_next(forwarder.slot, 0.0)

    def invalidate(self) -> None:
        """Discard cached results after a forwarder was added, removed, disabled, suspended or enabled."""
        self._version += 1

    def forget_slots(self, slots: Iterable[int]) -> None:
        """Clear the slots of removed forwarders so that they can be reused."""
        removed = list(slots)
        for torrent in self._torrents.values():
            for slot in removed:
                torrent.forget_slot(slot)

    def expire(self, now: float, limit: int = 1000) -> None:
        """Remove up to `limit` torrents that have not been announced for `RETENTION` seconds."""
        oldest = list(islice(self._torrents.items(), limit))
        for info_hash, torrent in oldest:
            if torrent.touched >= now - RETENTION:
                return
            self._expire(info_hash, torrent, now)

    def _expire(self, info_hash: bytes, torrent: _TorrentState, now: float) -> None:
        if max(torrent.times, default=0.0) <= now:
            del self._torrents[info_hash]
        else:
            self._touch(info_hash, now)

    def _touch(self, info_hash: bytes, now: float) -> _TorrentState:
        torrent = self._torrents.get(info_hash)
        if torrent is None:
            torrent = self._torrents[info_hash] = _TorrentState()
        else:
            self._torrents.move_to_end(info_hash)
        torrent.touched = now
        return torrent
