"""Remembers the durable subscriptions of peers beyond their sessions, so that samples that miss them count as lost."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.uri.index import UriIndex

if TYPE_CHECKING:
    from forebay.protocols.conduit.session.peer import Peer

MAX_PATTERNS = 4096
"""Beyond this number, the oldest pattern is forgotten."""


class DurablePatterns:
    """The URIs and patterns of the durable subscriptions whose sessions have ended."""

    def __init__(self) -> None:
        self._peers: dict[str, dict[bytes, Peer]] = {}
        """The peers that had each pattern, by ID."""
        self._index: UriIndex[str] = UriIndex()

    def remember(self, pattern: str, peer: Peer) -> None:
        """Record a subscription whose session has ended. An empty pattern is that of an undefined ID."""
        if not pattern:
            return
        if pattern not in self._peers:
            self._peers[pattern] = {}
            self._index.add(pattern, pattern)
        self._peers[pattern][peer.peer_id] = peer
        if len(self._peers) > MAX_PATTERNS:
            self.take_over(next(iter(self._peers)))

    def take_over(self, pattern: str) -> None:
        """Forget the subscriptions to a pattern, because another has been declared."""
        if self._peers.pop(pattern, None) is not None:
            self._index.remove(pattern, pattern)

    def forget(self, pattern: str, peer_id: bytes) -> None:
        """Forget one peer's subscription."""
        peers = self._peers.get(pattern, {})
        peers.pop(peer_id, None)
        if not peers:
            self.take_over(pattern)

    def forget_peer(self, peer_id: bytes) -> bool:
        """Forget all subscriptions of a peer, and return whether it had any."""
        patterns = [pattern for pattern, peers in self._peers.items() if peer_id in peers]
        for pattern in patterns:
            self.forget(pattern, peer_id)
        return bool(patterns)

    def matching(self, uri: str) -> list[tuple[str, Peer]]:
        """Return the pattern and the peer of each subscription that matches a URI."""
        patterns = self._index.matching(uri) if self._peers and uri else ()
        return [(pattern, peer) for pattern in patterns for peer in self._peers[pattern].values()]
