"""Tracks when each torrent may next be announced to each forwarder (upstream tracker).

It also tracks which forwarders know each client, because they receive its `stopped` and `completed` events.
"""

import math
from array import array
from collections import OrderedDict
from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from itertools import islice
from typing import NamedTuple

from forebay.announcer.forwarding.forwarders import ForwarderState
from forebay.announcer.forwarding.interval import MAX_INTERVAL

RETENTION = 2 * MAX_INTERVAL
"""Seconds to remember a client or torrent after its last announce. By then any tracker has forgotten it."""


_NO_VERSION = -1


class DueForwarders(NamedTuple):
    """The upstream trackers to which a torrent may be announced now, and their names."""

    forwarders: Sequence[ForwarderState] = ()
    names: frozenset[str] = frozenset()

    def without(self, names: AbstractSet[str]) -> Sequence[ForwarderState]:
        """Return the upstream trackers that are due for an announce, except those listed in `names`."""
        # Fast path: under load, every due forwarder usually has a pending job already.
        if self.names <= names:
            return ()
        return [forwarder for forwarder in self.forwarders if forwarder.name not in names]


_NONE_DUE = DueForwarders()


class _TorrentState:
    """One torrent's next announce time at each upstream tracker, and the trackers that have seen each client.

    A tracker is identified by its slot, which is its index in the list of times and its bit in each client's bitmask.
    """

    __slots__ = ("clients", "due", "recompute_at", "times", "touched", "version")

    def __init__(self) -> None:
        self.times = array("d")
        self.clients: dict[bytes, tuple[int, float]] = {}
        self.touched = 0.0
        self.due = _NONE_DUE
        """Cached list of the upstream trackers to which this torrent may be announced now.

        It is valid until `recompute_at`, or until the state of a tracker changes.
        """
        self.recompute_at = 0.0
        self.version = _NO_VERSION
        """The table's change counter when `due` was cached. If the counter differs now, `due` is stale."""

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
    """Tracks when each torrent may next be announced to each upstream tracker, and which trackers know each client.

    Times are monotonic seconds.
    """

    def __init__(self) -> None:
        self._torrents: OrderedDict[bytes, _TorrentState] = OrderedDict()
        self._unknown = _TorrentState()
        self._version = 0

    def __len__(self) -> int:
        return len(self._torrents)

    def due(self, info_hash: bytes, forwarders: Iterable[ForwarderState], now: float) -> DueForwarders:
        """Return the usable forwarders (upstream trackers) to which a torrent may be announced now.

        Their announce interval has passed, or they have never seen the torrent.

        The result is cached, because it rarely changes between announces.
        """
        torrent = self._torrents.get(info_hash, self._unknown)
        if torrent.version != self._version or torrent.recompute_at <= now:
            times = [(max(state.blocked_until, torrent.next_announce(state.slot)), state) for state in forwarders]
            due = [state for at, state in times if at <= now]
            torrent.due = DueForwarders(due, frozenset([state.name for state in due]))
            torrent.recompute_at = min((at for at, _ in times if at > now), default=math.inf)
            torrent.version = self._version
        return torrent.due

    def informed(
        self, info_hash: bytes, peer_id: bytes, forwarders: Iterable[ForwarderState], now: float
    ) -> list[ForwarderState]:
        """Return the forwarders that have received an announce from this client and are not suspended or disabled."""
        torrent = self._torrents.get(info_hash)
        if torrent is None or peer_id not in torrent.clients:
            return []
        return [
            forwarder
            for forwarder in forwarders
            if forwarder.blocked_until <= now and torrent.knows(peer_id, forwarder.slot)
        ]

    def knows(self, info_hash: bytes, peer_id: bytes, forwarder: ForwarderState) -> bool:
        """Return whether an upstream tracker has been told that this client is in the torrent's swarm.

        That is the case once the tracker has accepted an announce of the client. It ends when the tracker accepts the
        client's `stopped` event, or when the record expires.
        """
        torrent = self._torrents.get(info_hash)
        return torrent is not None and torrent.knows(peer_id, forwarder.slot)

    def next_announce(self, info_hash: bytes, forwarder: ForwarderState) -> float:
        """Return the time at which a torrent may next be announced to an upstream tracker; 0 means immediately."""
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
        """Record that an upstream tracker accepted a client's `stopped` event.

        If this was the last of our clients that the tracker knew for the torrent, the torrent's next announce may be
        forwarded without waiting for the tracker's announce interval.
        """
        torrent = self._touch(info_hash, now)
        torrent.remove_client(peer_id, forwarder.slot)
        if torrent.has_no_clients(forwarder.slot):
            torrent.set_next(forwarder.slot, 0.0)

    def defer(self, info_hash: bytes, forwarder: ForwarderState, until: float, now: float) -> None:
        """Forward no regular announce of the torrent to this upstream tracker before `until`."""
        torrent = self._touch(info_hash, now)
        torrent.set_next(forwarder.slot, max(until, torrent.next_announce(forwarder.slot)))

    def make_due(self, info_hash: bytes, forwarder: ForwarderState, now: float) -> None:
        """Allow the torrent's next announce to be forwarded to an upstream tracker without waiting for its interval."""
        self._touch(info_hash, now).set_next(forwarder.slot, 0.0)

    def invalidate(self) -> None:
        """Invalidate each torrent's cached list of the upstream trackers that may be sent an announce.

        Call this after a tracker was added, removed, disabled, suspended or enabled.
        """
        self._version += 1

    def forget_slots(self, slots: Iterable[int]) -> None:
        """Clear the per-torrent state of removed forwarders, so that their indexes (slots) can be reused."""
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
