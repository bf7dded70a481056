"""Decides whether `max_peers` leaves room for a session.

Only established sessions count. A full node still challenges an unknown address, because only the answer tells whether
one of its peers has moved there. A challenge briefly opens a session at any other node, so it is not repeated.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.session.peer import PeerState, PeerTable
from forebay.protocols.conduit.wire.messages import CloseReason

if TYPE_CHECKING:
    from collections.abc import Hashable

MIN_HANDSHAKES = 16
"""Slots beyond the limit that even the smallest table has, for sessions that are opening or have just ended."""
MAX_REFUSED = 4096
"""Addresses of refused nodes that are remembered."""


class PeerLimit:
    """A peer table, and the limit on its sessions."""

    def __init__(self, max_peers: int) -> None:
        # All peers may change their address at once, as when their NAT restarts.
        self.peers = PeerTable(max_peers + max(max_peers, MIN_HANDSHAKES))
        self._max_peers = max_peers
        self._refused: dict[Hashable, bytes] = {}
        """The ID of the last node that was refused at each address."""

    @property
    def is_reached(self) -> bool:
        """Whether another session would exceed the limit."""
        if len(self.peers) < self._max_peers:
            return False
        return sum(peer.state is PeerState.ESTABLISHED for peer in self.peers) >= self._max_peers

    def may_be_peer(self, address: Hashable) -> bool:
        """Return whether an address without a session may belong to a peer that has one."""
        if address not in self._refused:
            return True
        peer = self.peers.by_id(self._refused[address])
        return peer is not None or any(each.suspended for each in self.peers)

    def refuse(self, address: Hashable, peer_id: bytes) -> None:
        """Record a refusal, and make room for the node's next attempt if a session is suspended."""
        if peer_id:
            self._refused[address] = peer_id
        if len(self._refused) > MAX_REFUSED:
            del self._refused[next(iter(self._refused))]
        if suspended := [each for each in self.peers if each.suspended]:
            min(suspended, key=lambda each: each.suspended_at).expire("its slot is needed", CloseReason.OK)

    def forget(self, address: Hashable) -> None:
        """Forget a refusal, because a peer now uses that address."""
        self._refused.pop(address, None)
