"""Remembers the durable subscriptions of peers after their sessions have ended.

Samples that are published for such a subscription while its peer is away can then be reported as lost.
"""

from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.uri.index import UriIndex

MAX_PATTERNS = 4096
"""Maximum number of URI patterns remembered for the durable subscriptions of disconnected peers.

Beyond it, the oldest pattern is forgotten.
"""


class DurablePatterns:
    """Remembers the URIs and patterns to which disconnected peers had durable subscriptions.

    This lets publishers know that such a subscription would miss their samples.
    """

    def __init__(self) -> None:
        self._peers: dict[str, dict[bytes, Peer]] = {}
        """For each URI pattern, the disconnected peers that had a durable subscription to it, by peer ID."""
        self._index: UriIndex[str] = UriIndex()

    def remember(self, pattern: str, peer: Peer) -> None:
        """Remember that a peer had a durable subscription to `pattern` when its session ended.

        An empty pattern is ignored. It means that the subscription's resource ID had no known URI.
        """
        if not pattern:
            return
        if pattern not in self._peers:
            self._peers[pattern] = {}
            self._index.add(pattern, pattern)
        self._peers[pattern][peer.peer_id] = peer
        if len(self._peers) > MAX_PATTERNS:
            self.take_over(next(iter(self._peers)))

    def take_over(self, pattern: str) -> None:
        """Forget all durable subscriptions that disconnected peers had to the URI pattern `pattern`.

        This is used, for example, when a new durable subscription replaces them.
        """
        if self._peers.pop(pattern, None) is not None:
            self._index.remove(pattern, pattern)

    def forget(self, pattern: str, peer_id: bytes) -> None:
        """Forget that the disconnected peer `peer_id` had a durable subscription to `pattern`."""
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
        """Return the durable subscriptions of disconnected peers that match a URI, as (pattern, peer) pairs."""
        patterns = self._index.matching(uri) if self._peers and uri else ()
        return [(pattern, peer) for pattern in patterns for peer in self._peers[pattern].values()]
