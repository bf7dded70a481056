"""Finds peers that have stopped answering, although their lease is long or never ends."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from forebay.protocols.conduit.session.peer import Peer

MIN_SILENCE_SECONDS = 15.0
ROUND_TRIPS = 4
CHECK_SECONDS = 1.0


class SilenceDetector:
    """Limits the time for which a peer that owes an acknowledgement may send nothing at all.

    The limit is at least this node's own lease. A peer that hears nothing for that long gives up the session itself.
    """

    def __init__(self, own_lease: float, owing: Callable[[], Iterable[Peer]]) -> None:
        """`owing` returns the peers that are being asked for an acknowledgement."""
        self.limit = max(MIN_SILENCE_SECONDS, own_lease)
        self._owing = owing
        self._owing_since: dict[Peer, float] = {}
        self._next_check = -inf

    @property
    def due(self) -> float:
        """Time of the next check. The first needs no timer, because retransmissions cause housekeeping."""
        return self._next_check if self._owing_since else inf

    def silent(self, now: float) -> list[Peer]:
        """Return the connected peers that have exceeded the limit."""
        if now < self._next_check:
            return []
        # If this process was stalled, it has neither asked nor listened.
        earlier = self._owing_since if now < self._next_check + self.limit / 2 else {}
        self._next_check = now + CHECK_SECONDS
        watched = [peer for peer in self._owing() if peer.connected and peer.lease > self.limit]
        self._owing_since = {peer: max(peer.heard, earlier.get(peer, now)) for peer in watched}
        return [peer for peer in watched if now - self._owing_since[peer] >= self.limit + ROUND_TRIPS * peer.round_trip]
