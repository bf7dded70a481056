"""Finds peers that have stopped answering, although their lease is long or their own datagrams renew it."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from forebay.protocols.conduit.session.peer import Peer

MIN_SILENCE_SECONDS = 15.0
ROUND_TRIPS = 4
CHECK_SECONDS = 1.0
PING_AFTER = 1 / 3
"""Part of the limit after which a peer is pinged."""


class SilenceCheck(NamedTuple):
    """The peers that need attention."""

    to_ping: Sequence[Peer] = ()
    silent: Sequence[Peer] = ()
    """Connected peers that have exceeded the limit."""


_NOTHING = SilenceCheck()


class SilenceDetector:
    """Limits the time for which a peer that owes an acknowledgement may answer nothing.

    A peer that withholds acknowledgements while it stores samples still answers PINGs. One that cannot hear does not.
    The limit is at least this node's own lease. A peer that hears nothing for that long gives up the session itself.
    """

    def __init__(self, own_lease: float, owing: Callable[[], Iterable[Peer]]) -> None:
        """`owing` returns the peers that are being asked for an acknowledgement."""
        self.limit = max(MIN_SILENCE_SECONDS, own_lease)
        self._owing = owing
        self._owing_since: dict[Peer, float] = {}
        self._next_check = -inf
        self._is_pinging = False

    @property
    def due(self) -> float:
        """Time of the next check. The first needs no timer, because retransmissions cause housekeeping."""
        return self._next_check if self._owing_since or self._is_pinging else inf

    def check(self, now: float) -> SilenceCheck:
        """Examine the peers, if that is due."""
        if now < self._next_check:
            return _NOTHING
        # If this process was stalled, it has neither asked nor listened.
        earlier = self._owing_since if now < self._next_check + self.limit / 2 else {}
        self._next_check = now + CHECK_SECONDS
        owing = list(self._owing())
        self._owing_since = {peer: max(peer.answered, earlier.get(peer, now)) for peer in owing if peer.connected}
        # Only an answer resumes the session of an unresponsive peer.
        to_ping = [peer for peer in owing if peer.unresponsive and now - peer.heard < self.limit]
        self._is_pinging = bool(to_ping)
        silent = []
        for peer, since in self._owing_since.items():
            if now - since >= self.limit + ROUND_TRIPS * peer.round_trip:
                silent.append(peer)
            elif now - since >= PING_AFTER * self.limit:
                to_ping.append(peer)
        return SilenceCheck(to_ping, silent)
