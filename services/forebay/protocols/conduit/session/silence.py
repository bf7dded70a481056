"""Finds peers that no longer answer this node's requests for acknowledgements.

Lease expiry is not enough for that. A lease may be long, and a peer that cannot hear this node still renews its lease
by sending datagrams.
"""

from collections.abc import Callable, Iterable, Sequence
from math import inf
from typing import NamedTuple

from forebay.protocols.conduit.session.peer import Peer

MIN_SILENCE_SECONDS = 15.0
ROUND_TRIPS = 4
CHECK_SECONDS = 1.0
PING_AFTER = 1 / 3
"""When to send a PING to a peer that has stopped answering, as a fraction of the silence timeout."""


class SilenceCheck(NamedTuple):
    """The result of a check for peers that have stopped answering."""

    to_ping: Sequence[Peer] = ()
    silent: Sequence[Peer] = ()
    """The connected peers that have not answered for longer than the limit."""


_NOTHING = SilenceCheck()


class SilenceDetector:
    """Detects peers that have unacknowledged samples and have not answered for too long.

    Such a peer is first sent PINGs. A healthy peer that delays its acknowledgements while it stores samples answers
    them. A peer that cannot hear this node does not.

    The time limit is at least the lease that this node advertises. If a peer has heard nothing for that long, it has
    given up the session anyway.
    """

    def __init__(self, own_lease: float, owing: Callable[[], Iterable[Peer]]) -> None:
        """Create a detector of peers that have stopped answering.

        The callback `owing` returns the peers from which this node is waiting for an acknowledgement.
        """
        self.limit = max(MIN_SILENCE_SECONDS, own_lease)
        self._owing = owing
        self._owing_since: dict[Peer, float] = {}
        self._next_check = -inf
        self._is_pinging = False

    @property
    def due(self) -> float:
        """Time of the next check for silent peers, or infinity if no peer is being watched.

        Watching starts without a timer of its own, because the retransmissions to a silent peer already cause a check.
        """
        return self._next_check if self._owing_since or self._is_pinging else inf

    def check(self, now: float) -> SilenceCheck:
        """Return which peers should be sent a PING, and which have not answered for too long.

        The result is empty if the previous check was very recent.
        """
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
