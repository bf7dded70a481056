"""Handling of received session messages: SCOUT, HELLO, OPEN, ACCEPT, CLOSE and KEEPALIVE."""

from __future__ import annotations

from collections import deque
from enum import Enum
from threading import Lock
from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.errors import UnknownPeerError
from forebay.conduit.core.session.identity import MASK, PEER_ID, is_later, read_peer_id, read_session, with_session
from forebay.conduit.core.session.peer import Peer, PeerState, PeerTable
from forebay.conduit.core.session.settings import lease_seconds
from forebay.conduit.core.wire.extras import NO_EXTRAS, agreed, extras_property, read_extras
from forebay.conduit.core.wire.messages import VERSION, Accept, Close, CloseReason, Hello, KeepAlive, Open, Scout
from forebay.conduit.core.wire.properties import DEFAULT_NUMBER_BITS, PropertyId, number_property, property_number

if TYPE_CHECKING:
    from collections.abc import Hashable
    from random import Random

    from forebay.conduit.core.session.settings import SessionSettings
    from forebay.conduit.core.wire.messages import Properties, SessionMessage

MAX_OWN_ADDRESSES = 16
GROUP_SILENCE = 4.0
"""Seconds without a datagram to the group, just over the default scout interval, after which a node counts as idle."""
MIN_OPEN_INTERVAL = 0.1
"""Minimum seconds between OPENs to a peer that is known to be reachable."""


class Audience(Enum):
    """Destination of a message that is not sent to a single address."""

    GROUP = "group"
    """The multicast group."""
    PEERS = "peers"
    """Every peer with a session: by multicast if available, otherwise one copy each."""


class AddressedMessage(NamedTuple):
    """An outgoing session message and its destination."""

    message: SessionMessage
    to: Hashable
    """An address, or an `Audience`."""
    receiver: bytes = b""
    """ID of the only peer that may accept the message; empty for any."""


class SessionManager:
    """The session state machine of a node.

    Its methods only move a peer to OPENING, ESTABLISHED or EXPIRED. The caller then wakes housekeeping, which carries
    out the consequences. The `on_` methods return the replies to send.
    """

    def __init__(self, settings: SessionSettings, number_bits: int, random: Random, conduits: int = 0) -> None:
        """`number_bits` is the sequence number width that all peers must share; `conduits` counts the multicast
        ones.
        """
        self.settings = settings
        self.peers = PeerTable(settings.max_peers)
        self.fresh: deque[Peer] = deque()
        """Newly established peers that housekeeping has not processed yet."""
        self.refused = 0
        """Peers refused because no slot was free or their protocol parameters differ."""
        self.lock = Lock()
        """Held while handling a session message or housekeeping, never while samples are received or written."""
        self._number_bits = number_bits
        self._own_addresses: set[Hashable] = set()
        self._session = settings.first_session(random)
        self._properties = settings.properties
        if number_bits != DEFAULT_NUMBER_BITS:
            self._properties += (number_property(PropertyId.NUMBER_BITS, number_bits),)
        self.extras = settings.extras
        """The extensions that this node offers."""
        if settings.extras != NO_EXTRAS:
            self.extras = settings.extras._replace(conduits=conduits)
            self._properties += (extras_property(self.extras),)

    def scout_message(self) -> Scout:
        """Build a SCOUT."""
        mine = ((PEER_ID, self.settings.peer_id),) if self.settings.extended else ()
        return Scout(self.settings.seeks, mine)

    def close_message(self, reason: int) -> Close:
        """Build a CLOSE."""
        return Close(self.settings.peer_id, reason)

    def keepalive_message(self, source: Hashable) -> AddressedMessage:
        """Build a KEEPALIVE. A peer that has no session responds by opening one."""
        return AddressedMessage(KeepAlive(self.settings.peer_id), source)

    def close(self, reason: str, *, peer_id: bytes | None = None, address: Hashable = None) -> None:
        """Close the session with the peer that has this ID or address. Raises `UnknownPeerError`."""
        peers = self.peers
        peer = peers.by_id(peer_id) if peer_id is not None else peers.by_address(address)
        if peer is None or peer.state is not PeerState.ESTABLISHED:
            named = f"ID {peer_id.hex()}" if peer_id is not None else f"address {address}"
            raise UnknownPeerError(f"no session with a peer that has {named}")
        peer.expire(reason, CloseReason.OK)

    def at(self, source: Hashable) -> Peer | None:
        """Return the peer with an established session at this address."""
        peer = self.peers.by_address(source)
        return peer if peer and peer.state is PeerState.ESTABLISHED else None

    def on_scout(self, scout: Scout, source: Hashable, now: float) -> list[AddressedMessage]:
        """Reply to a SCOUT with HELLO, or with a keepalive if its sender may have missed that it has a session."""
        scouter = read_peer_id(scout.properties)
        if self._is_own(scouter, source) or not scout.mask & self.settings.role:
            return []
        if (peer := self.at(source)) and scouter in {None, peer.peer_id}:
            # If every ACCEPT was lost, the session is half-open, and these SCOUTs keep renewing its lease. Any recent
            # datagram of ours, such as a SCOUT to the group, has the same effect as the keepalive.
            is_idle = now - peer.sent > MIN_OPEN_INTERVAL and now - self.peers.group_sent > GROUP_SILENCE
            return [self.keepalive_message(source)] if is_idle and scouter is not None else []
        return [AddressedMessage(Hello(self.settings.role, self.settings.locators), source)]

    def on_hello(self, hello: Hello, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a HELLO, which means that the sender has no session with this node, or had none when it was sent."""
        if source in self._own_addresses or not hello.mask & self.settings.seeks:
            return []
        peer = self.at(source)
        if peer is None:
            return self.open_session(source, now)
        if peer.remote_session is not None:
            return [self.keepalive_message(source)]
        if now - peer.established_at < self.settings.open_interval:
            return []
        self._replace(peer)
        return self.open_session(source, now, previous=peer.peer_id)

    def open_session(self, source: Hashable, now: float, previous: bytes | None = None) -> list[AddressedMessage]:
        """Start opening a session with a node that was discovered, or that assumes a session which does not exist."""
        if source in self._own_addresses:
            return []
        known = self.peers.by_address(source)
        if known and known.state is PeerState.OPENING:
            return self._resend_open(known, now)
        peer = self._add(source)
        if peer is None:
            return []
        peer.previous = previous
        peer.state = PeerState.OPENING
        return [self.retry_open(peer, now)]

    def retry_open(self, peer: Peer, now: float) -> AddressedMessage:
        """Build the next OPEN for a peer and count the attempt."""
        peer.tries += 1
        peer.next_open = now + self.settings.open_interval
        return self._open_message(peer, now)

    def on_open(self, message: Open, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle an OPEN: establish a new session, unless it is a duplicate for the current one."""
        if self._is_own(message.peer_id, source):
            return []
        if message.version != VERSION:
            return self._refuse(CloseReason.PROTOCOL, source, message.peer_id)
        if not self._same_number_bits(message.properties):
            return self._refuse(CloseReason.NUMBER_LENGTH, source, message.peer_id)
        session = read_session(message.properties)
        known = self._established(message.peer_id)
        if known and self._is_duplicate(known, session, now):
            return self._accept_again(known, session, source)
        peer = self._slot_for(known, message.peer_id, source)
        if peer is None:
            return [AddressedMessage(self.close_message(CloseReason.NO_RESOURCES), source, message.peer_id)]
        self._establish(peer, message.peer_id, message.lease, message.properties, now)
        return [AddressedMessage(self._accept_message(peer), source, peer.peer_id)]

    def on_accept(self, message: Accept, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle an ACCEPT: establish the session, or reopen it if the peer turns out to have a different one."""
        if message.opener != self.settings.peer_id or message.accepter == self.settings.peer_id:
            return []
        peer = self.peers.by_address(source)
        if peer is None or peer.state not in {PeerState.OPENING, PeerState.ESTABLISHED}:
            return []
        if not self._same_number_bits(message.properties):
            peer.expire("the peer uses a different sequence number width")
            return self._refuse(CloseReason.NUMBER_LENGTH, source, message.accepter)
        session = read_session(message.properties)
        if peer.state is PeerState.ESTABLISHED:
            same = peer.peer_id == message.accepter and not self._is_new(peer, session)
            return [] if same else self._reopen(peer, now)
        if (elsewhere := self._established(message.accepter)) is not None:
            # The peer had a session at another address.
            self._replace(elsewhere)
            peer.previous = elsewhere.peer_id
        self._establish(peer, message.accepter, message.lease, message.properties, now)
        return []

    def on_close(self, message: Close, source: Hashable) -> list[AddressedMessage]:
        """Handle a CLOSE, which ends or refuses a session."""
        peer = self._established(message.peer_id)
        if peer is None:
            at = self.peers.by_address(source)
            peer = at if at and at.state is PeerState.OPENING else None
        if peer:
            peer.expire(f"closed by the peer with reason {message.reason}")
        return []

    def on_keepalive(self, message: KeepAlive, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a KEEPALIVE: renew the lease, and follow the peer if its address changed."""
        if self._is_own(message.peer_id, source):
            return []
        peer = self._established(message.peer_id)
        if peer is None:
            return self._reopen(at, now) if (at := self.at(source)) else self.open_session(source, now)
        if peer.address != source:
            self._move(peer, source)
        peer.heard = now
        return []

    def _is_own(self, peer_id: bytes | None, source: Hashable) -> bool:
        """Return whether a message is this node's own, looped back by multicast."""
        if peer_id == self.settings.peer_id and len(self._own_addresses) < MAX_OWN_ADDRESSES:
            self._own_addresses.add(source)
            # A session may exist at this address, with the node itself or with the address's previous user.
            if (peer := self.peers.by_address(source)) is not None:
                peer.expire("the address belongs to this node")
        return peer_id == self.settings.peer_id or source in self._own_addresses

    def _resend_open(self, peer: Peer, now: float) -> list[AddressedMessage]:
        """Resend OPEN to a peer that is evidently reachable, unless one was just sent. It does not count as a try."""
        return [self._open_message(peer, now)] if now >= peer.open_sent_at + MIN_OPEN_INTERVAL else []

    def _open_message(self, peer: Peer, now: float) -> AddressedMessage:
        peer.open_sent_at = now
        settings, properties = self.settings, self._session_properties(peer)
        message = Open(VERSION, settings.peer_id, settings.lease_units, settings.locators, properties)
        return AddressedMessage(message, peer.address)

    def _established(self, peer_id: bytes) -> Peer | None:
        peer = self.peers.by_id(peer_id)
        return peer if peer and peer.state is PeerState.ESTABLISHED else None

    def _same_number_bits(self, properties: Properties) -> bool:
        return property_number(properties, PropertyId.NUMBER_BITS, DEFAULT_NUMBER_BITS) == self._number_bits

    def _refuse(self, reason: CloseReason, source: Hashable, peer_id: bytes) -> list[AddressedMessage]:
        self.refused += 1
        return [AddressedMessage(self.close_message(reason), source, peer_id)]

    def _is_new(self, peer: Peer, session: int | None) -> bool:
        return session is not None and (peer.remote_session is None or is_later(session, peer.remote_session))

    def _is_duplicate(self, peer: Peer, session: int | None, now: float) -> bool:
        """Return whether an OPEN from an established peer belongs to the current session or an earlier one."""
        if session is None:
            # No session number. The peer repeats its OPEN at intervals until it receives the reply.
            return now - peer.established_at < 2 * self.settings.open_interval
        return not self._is_new(peer, session)

    def _accept_again(self, peer: Peer, session: int | None, source: Hashable) -> list[AddressedMessage]:
        if session != peer.remote_session:
            return []
        if peer.address != source:
            self._move(peer, source)
        return [AddressedMessage(self._accept_message(peer), source, peer.peer_id)]

    def _slot_for(self, known: Peer | None, peer_id: bytes, source: Hashable) -> Peer | None:
        """Return the peer entry for a new session: the one being opened at this address, or else a new one."""
        at = self.peers.by_address(source)
        if known is None and at and at.state is PeerState.OPENING:
            return at
        previous = None
        for old in (at, known):
            if old and old.state in {PeerState.ESTABLISHED, PeerState.OPENING}:
                previous = old.peer_id or previous
                self._replace(old)
        if known:
            previous = peer_id
        peer = self._add(source)
        if peer:
            peer.previous = previous
        return peer

    def _add(self, source: Hashable) -> Peer | None:
        self._session = (self._session + 1) & MASK
        peer = self.peers.add(source, self._session)
        if peer is None:
            self.refused += 1
        return peer

    def _reopen(self, peer: Peer, now: float) -> list[AddressedMessage]:
        """Replace a session after finding a different peer, or a different session, at its address."""
        self._replace(peer)
        return self.open_session(peer.address, now, previous=peer.peer_id)

    def _replace(self, peer: Peer) -> None:
        peer.replaced = True
        peer.expire("replaced by a new session")
        self.peers.detach(peer)

    def _move(self, peer: Peer, source: Hashable) -> None:
        """Change a peer's address, expiring any other peer at the new address."""
        if (at := self.peers.by_address(source)) is not None:
            at.expire(f"the address now belongs to peer {peer.peer_id.hex()}")
            self.peers.detach(at)
        self.peers.move(peer, source)

    def _establish(self, peer: Peer, peer_id: bytes, lease: int, properties: Properties, now: float) -> None:
        self.peers.name(peer, peer_id)
        peer.lease = lease_seconds(lease)
        peer.remote_session = read_session(properties)
        peer.agree(agreed(self.extras, read_extras(properties)))
        peer.heard = peer.sent = peer.established_at = now
        if peer.establish():
            self.fresh.append(peer)

    def _accept_message(self, peer: Peer) -> Accept:
        settings = self.settings
        return Accept(peer.peer_id, settings.peer_id, settings.lease_units, self._session_properties(peer))

    def _session_properties(self, peer: Peer) -> Properties:
        return with_session(self._properties, peer.session) if self.settings.extended else self._properties
