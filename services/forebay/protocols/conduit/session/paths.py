"""Decides when a session moves to another network address of its peer.

A node has one session with each peer, and sends all its datagrams to one address. Another address becomes a candidate
when the peer proves that it is there, by echoing a random challenge. What happens next depends on the case:

- If the session is suspended, it moves at once, because its current address does not work anyway.
- If the peer already sends its datagrams from the candidate, the session moves at once.
- If discovery has found the candidate, the current address is tested with PINGs. The session moves only if they get no
  answer. Other datagrams from the peer do not count, because they do not show that it can hear this node.
- If the session has just moved away from the candidate, the same test is made. Otherwise delayed datagrams could make
  both nodes switch back and forth between two paths.
- If the candidate uses another transport (UDP or TCP) and both nodes are in one multicast group, the same test is made.
  If it fails, a new session replaces the old one. The old one cannot move, because only UDP sessions use the sequence
  numbers of the multicast group.

A peer may also contact two addresses of this host from one socket. The same test then decides which of the two is the
source address of this node's replies.
"""

from collections.abc import Hashable
from typing import Protocol

from forebay.protocols.conduit.session.peer import PathCheck, Peer
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.wire.locators import Locator

PINGS_PER_INTERVAL = 8
"""Number of PINGs that a path check sends within `open_interval`, so that random loss rarely fails it."""


class LocalAddresses(Protocol):
    """Chooses the source address of replies to each peer, on a host that has several addresses."""

    def has_other(self, peer: Hashable) -> bool:
        """Return whether a peer has sent to one of this host's addresses, but is being answered from another."""
        ...

    def switch(self, peer: Hashable, now: float) -> None:
        """Change the source address of replies to a peer, if it has also contacted another address of this host.

        The current address may be kept if it was chosen only a moment ago.
        """
        ...


def can_move(peer: Peer, address: Hashable) -> bool:
    """Return whether the session with a peer can continue at the peer's new address `address`.

    If both nodes are in the same multicast group, the session cannot switch between UDP and TCP.
    """
    return not peer.shares_group or isinstance(address, Locator) == isinstance(peer.address, Locator)


def has_just_left(peer: Peer, address: Hashable, settings: SessionSettings, now: float) -> bool:
    """Return whether a peer's session has only recently moved away from `address`.

    Recently means that a reply to an OPEN which was sent to that address could still arrive.
    """
    return address == peer.former_address and now < peer.moved_at + settings.open_tries * settings.open_interval


def begin_check(peer: Peer, candidate: Hashable, handshake: float, settings: SessionSettings, now: float) -> PathCheck:
    """Start testing whether a session's current network path works, before moving it to `candidate`.

    `handshake` is the number of seconds that the candidate address took to answer. The test waits at least that long,
    because the round-trip time of the current path is unknown until a sample has been acknowledged on it.
    """
    wait = settings.open_interval + max(peer.round_trip, handshake)
    if has_just_left(peer, candidate, settings, now) and settings.peer_id < peer.peer_id:
        # The nodes may have swapped paths. If they gave up at the same time, they would swap again.
        wait *= 2
    return PathCheck(candidate, started=now, ends=now + wait, next_ping=now)


def host(address: Hashable) -> Hashable:
    """Return the host part of a peer's address, without the transport and the port."""
    if isinstance(address, Locator):
        return address.host
    return address[0] if isinstance(address, tuple) else address
