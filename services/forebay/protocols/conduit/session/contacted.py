"""Tells the peers that a node has contacted from the nodes that come unasked."""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.conduit.wire.messages import KeepAlive, Open, Scout

if TYPE_CHECKING:
    from collections.abc import Hashable

    from forebay.protocols.conduit.session.session_manager import SessionManager
    from forebay.protocols.conduit.wire.messages import Message

NOT_CONTACTED = "refused because this node accepts only its own peers: add it to `peers`, or set `listen`"


def is_contacted(sessions: SessionManager, message: Message, source: Hashable) -> bool:
    """Return whether a message belongs to an exchange that this node has opened.

    A configured peer with several addresses may send from another one, but keeps its port. Such a message counts if it
    names a peer that has a session, or if it can be the answer of a peer that this node is still looking for.
    """
    # A TCP connection was either opened by this node, or accepted by a listener that its user has asked for.
    if isinstance(source, Locator) or source in sessions.static_peers or sessions.peers.by_address(source):
        return True
    configured = [address for address in sessions.static_peers if _port(address) == _port(source)]
    if configured and isinstance(message, (KeepAlive, Open)) and sessions.peers.by_id(message.peer_id):
        return True
    return not isinstance(message, (Scout, Open)) and not all(map(sessions.reaches, configured))


def _port(address: Hashable) -> Hashable:
    return address[1] if isinstance(address, tuple) and not isinstance(address, Locator) else address
