"""Enforces `max_peers`, the limit on a node's established sessions.

A node at the limit may still start a handshake with an unknown address. Only the reply shows whether the sender is new,
or is an existing peer whose address has changed. If the sender is new, the handshake briefly opens a session on its
side before it is refused. Refused addresses are therefore remembered, to avoid repeating that handshake.
"""

from collections.abc import Hashable

from forebay.protocols.conduit.session.peer import PeerState, PeerTable
from forebay.protocols.conduit.wire.messages import CloseReason

MIN_HANDSHAKES = 16
"""Minimum number of spare entries in the peer table, in addition to `max_peers`.

They are used by sessions that are still opening, or that have ended but are not removed yet.
"""
MAX_REFUSED = 4096
"""Maximum number of addresses of refused nodes that are remembered."""


class PeerLimit:
    """Owns a node's peer table, and decides whether `max_peers` allows another session."""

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
        """Return whether an unknown address may be a new address of a peer that already has a session."""
        if address not in self._refused:
            return True
        peer = self.peers.by_id(self._refused[address])
        return peer is not None or any(other.suspended for other in self.peers)

    def refuse(self, address: Hashable, peer_id: bytes) -> None:
        """Record that a node was refused because the limit on peers is reached.

        If any sessions are suspended, the one that has been suspended the longest is ended. That makes room for the
        refused node's next attempt.
        """
        if peer_id:
            self._refused[address] = peer_id
        if len(self._refused) > MAX_REFUSED:
            del self._refused[next(iter(self._refused))]
        if suspended := [peer for peer in self.peers if peer.suspended]:
            min(suspended, key=lambda session: session.suspended_at).expire("its slot is needed", CloseReason.OK)

    def forget(self, address: Hashable) -> None:
        """Forget that a node at this address was refused for exceeding the peer limit.

        Call this once a peer uses the address.
        """
        self._refused.pop(address, None)
