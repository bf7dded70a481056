"""Remembers the durable subscriptions of peers beyond their sessions, so that samples that miss them count as lost."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.uri.index import UriIndex

if TYPE_CHECKING:
    from forebay.protocols.conduit.session.peer import Peer

MAX_PATTERNS = 4096
"""Beyond this number, the oldest pattern is forgotten."""


class DurablePatterns:
    """The URIs and patterns of the durable subscriptions that peers have declared and not deleted."""

    def __init__(self) -> None:
        self._peers: dict[str, Peer] = {}
        self._index: UriIndex[str] = UriIndex()

    def remember(self, pattern: str, peer: Peer) -> None:
        """Record a peer's subscription. An empty pattern is that of an undefined ID, and is ignored."""
        if not pattern:
            return
        self.forget(pattern)
        self._peers[pattern] = peer
        self._index.add(pattern, pattern)
        if len(self._peers) > MAX_PATTERNS:
            self.forget(next(iter(self._peers)))

    def forget(self, pattern: str) -> None:
        """Record that a subscription was deleted."""
        if self._peers.pop(pattern, None) is not None:
            self._index.remove(pattern, pattern)

    def owner(self, uri: str) -> Peer | None:
        """Return a peer that has declared a matching subscription, or None."""
        return next((self._peers[each] for each in self._index.matching(uri)), None) if self._peers and uri else None
