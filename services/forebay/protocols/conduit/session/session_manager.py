"""Handles received session messages: SCOUT, HELLO, OPEN, ACCEPT, CLOSE and KEEPALIVE.

A node looks for peers with SCOUT, and they answer with HELLO. OPEN and ACCEPT then establish a session.

Programs that use the zhe C library need special handling. Their messages do not show which session they belong to, and
they send their declarations only once per session. To get the declarations again, this node resets the program: it
sends CLOSE twice, and then HELLO. The rules for zhe programs are:

- A SCOUT from an address without a session causes a reset. The program may still have a session from before this node
  restarted.
- An ACCEPT that may belong to an earlier session causes a reset. A program in client mode ignores the HELLO of that
  reset, and sends a new SCOUT.
- A SCOUT from a connected peer is answered with a SCOUT. The program replies with HELLO only if it has restarted.
- A SCOUT that looks only for brokers comes from a program in client mode. It causes a reset, and ends any session at
  its address.

A SCOUT causes no reset if a session with its sender was just established, or is being opened after the sender's HELLO.
"""

from collections import deque
from collections.abc import Hashable, Iterable
from enum import Enum
from random import Random
from threading import Lock
from typing import NamedTuple

from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.errors import UnknownPeerError
from forebay.protocols.conduit.session.identity import (
    CHALLENGE,
    CHALLENGE_BYTES,
    GROUP,
    MASK,
    PEER_ID,
    RELEVANT_ONLY,
    RESUME,
    is_later,
    read_peer_id,
    read_session,
    resume_proof,
    session_incarnation,
    with_session,
)
from forebay.protocols.conduit.session.paths import (
    PINGS_PER_INTERVAL,
    LocalAddresses,
    begin_check,
    can_move,
    has_just_left,
    host,
)
from forebay.protocols.conduit.session.peer import PathCheck, Peer, PeerState
from forebay.protocols.conduit.session.peer_limit import PeerLimit
from forebay.protocols.conduit.session.plain_resets import PlainResets
from forebay.protocols.conduit.session.problems import PeerProblems, ProblemKind, describe_close
from forebay.protocols.conduit.session.settings import SessionSettings, lease_seconds
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.extras import (
    LONG_NUMBER_BITS,
    NO_EXTRAS,
    Extra,
    agreed,
    extras_property,
    read_extras,
)
from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.conduit.wire.messages import (
    VERSION,
    Accept,
    Close,
    CloseReason,
    Hello,
    KeepAlive,
    Open,
    Ping,
    Pong,
    Properties,
    Role,
    Scout,
    SessionMessage,
)
from forebay.protocols.conduit.wire.properties import (
    DEFAULT_NUMBER_BITS,
    PropertyId,
    number_property,
    property_number,
    property_value,
)

MAX_OWN_ADDRESSES = 16
GROUP_SILENCE = 4.0
"""Seconds after its last multicast during which this node sends no keepalive in reply to a SCOUT.

A SCOUT is a discovery message. This applies if its sender is a connected member of the multicast group, for which a
recent multicast datagram has the same effect as the keepalive. The value is slightly longer than the default interval
between discovery messages.
"""
MIN_OPEN_INTERVAL = 0.1
"""Minimum seconds between OPENs to a peer that is known to be reachable."""
MAX_PING_HASH = 0xFFFF
CLOSE_COPIES = 2
"""Number of copies of the CLOSE message that are sent to make a zhe device start a new session.

A CLOSE is not acknowledged, so it is sent more than once in case a copy is lost.
"""
CLIENT_NUMBER_BITS = range(7, LONG_NUMBER_BITS + 1)
"""The sequence number sizes, in bits, that a device running the zhe C library in client mode may use.

Other peers must all use this node's size. A client need not, because it shares no channel with other peers.
"""


class Audience(Enum):
    """A marker that is used instead of a network address to send a session message to the multicast group."""

    GROUP = "group"
    """The multicast group."""


class AddressedMessage(NamedTuple):
    """An outgoing session message and its destination."""

    message: SessionMessage
    to: Hashable
    """Where to send the message: a network address, or `Audience.GROUP` for the multicast group."""
    receiver: bytes = b""
    """ID of the only peer that may accept the message; empty for any."""


class SessionManager:
    """The state machine that opens, moves and ends a node's sessions with its peers.

    Its methods change a peer's state only to OPENING, ESTABLISHED or EXPIRED. The caller must then wake the node's
    housekeeping, which sets up or removes the peer's channels and declarations. The `on_` methods handle a received
    message and return the replies to send.
    """

    def __init__(self, settings: SessionSettings, number_bits: int, random: Random, conduits: int = 0) -> None:
        """Create the state machine for a node with `conduits` multicast conduits.

        `number_bits` is the sequence number width that all peers must share, except zhe devices in client mode.
        """
        self.settings = settings
        self._limit = PeerLimit(settings.max_peers)
        self.peers = self._limit.peers
        self.fresh: deque[Peer] = deque()
        """The peers whose sessions were just established, and that the node's timer step has yet to set up."""
        self.static_peers: dict[Hashable, bytes] = dict.fromkeys(settings.static_peers, b"")
        """The configured peers' addresses, each with the ID of the last node that has answered there."""
        self._last_hash = 0
        self._pinged = self._number_static_peers()
        """Maps the number in a PING to the configured peer address (UDP) to which that PING is sent.

        The PONG repeats the number, and so shows which address was reached.
        """
        self.refused = 0
        """Number of times that a peer was refused, because of `max_peers` or incompatible protocol parameters."""
        self.problems = PeerProblems()
        self.resumed = 0
        """Sessions that continued after an outage."""
        self.moved = 0
        """Number of times that a session has moved to another address of its peer."""
        self.local_addresses: LocalAddresses | None = None
        """Chooses the address to answer a peer from. It is set by a transport that listens on several addresses."""
        self.sender: Device | None = None
        """The device that sent the message which is being handled, or None if the sender is not a device.

        If that message opens a session, the session is bound to this device. The value stays set until the next
        message.
        """
        self.lock = Lock()
        """The lock that is held while a session message is handled, and while the session timers run.

        Writing a sample, or receiving one in an established session, does not acquire it. However, removing a peer
        under this lock can continue writes that were waiting for space in a transmit window.
        """
        self._number_bits = number_bits
        self._random = random
        self._resets = PlainResets(settings)
        self._own_addresses: deque[Hashable] = deque(maxlen=MAX_OWN_ADDRESSES)
        self._echoed: deque[Hashable] = deque(maxlen=MAX_OWN_ADDRESSES)
        """The source addresses of datagrams that this node has sent to itself and has already answered.

        Each address is answered only once, so that the node does not keep replying to its own replies.
        """
        self._session = settings.first_session(random)
        self._properties = settings.properties
        if number_bits != DEFAULT_NUMBER_BITS:
            self._properties += (number_property(PropertyId.NUMBER_BITS, number_bits),)
        self.extras = settings.extras
        """The extensions that this node offers."""
        if settings.extras != NO_EXTRAS:
            self.extras = settings.extras._replace(conduits=conduits)
            self._properties += (extras_property(self.extras),)
        if settings.group and Extra.SELECTIVE_ACKS in self.extras.offered:
            self._properties += ((GROUP, settings.group.encode()),)
        if not settings.all_declarations:
            self._properties += ((RELEVANT_ONLY, b""),)

    def scout_message(self) -> Scout:
        """Build a SCOUT."""
        mine = ((PEER_ID, self.settings.peer_id),) if self.settings.extended else ()
        return Scout(self.settings.seeks, mine)

    def close_message(self, reason: int) -> Close:
        """Build a CLOSE."""
        return Close(self.settings.peer_id, reason)

    def keepalive_message(self, source: Hashable) -> AddressedMessage:
        """Build a KEEPALIVE message for the address `source`.

        If the node at that address has no session with this one, it responds by opening a session.
        """
        return AddressedMessage(KeepAlive(self.settings.peer_id), source)

    def close(self, reason: str, *, peer_id: bytes | None = None, address: Hashable = None) -> None:
        """Close the session with the peer that has this ID or address. Raises `UnknownPeerError`."""
        peers = self.peers
        peer = peers.by_id(peer_id) if peer_id is not None else peers.by_address(address)
        if peer is None or peer.state is not PeerState.ESTABLISHED:
            named = f"ID {peer_id.hex()}" if peer_id is not None else f"address {address}"
            raise UnknownPeerError(f"no session with a peer that has {named}")
        peer.expire(reason, CloseReason.OK)

    def interrupt(self, address: Hashable, reason: str) -> None:
        """Suspend or end the session at an address, if any, because its connection is lost."""
        if (peer := self.at(address)) and peer.resumable:
            peer.interrupt(reason)
        elif peer:
            peer.expire(reason, CloseReason.OK)

    def hold_off(self, address: Hashable, now: float) -> None:
        """For a short time, do not start a handshake in response to data from this address.

        Call this after the session at the address was closed because of an error. Otherwise, delayed datagrams of the
        old session would make this node open a new one.
        """
        self._resets.record(address, now, client=False)

    def at(self, source: Hashable) -> Peer | None:
        """Return the peer with an established session at this address."""
        peer = self.peers.by_address(source)
        return peer if peer and peer.state is PeerState.ESTABLISHED else None

    def seek(self, addresses: Iterable[Hashable]) -> None:
        """Replace the list of configured peer addresses.

        For an address that stays in the list, keep the ID of the node that last answered there.
        """
        # A suspended session counts too, because it can resume without a handshake.
        established = (peer for peer in self.peers if peer.state is PeerState.ESTABLISHED)
        known = self.static_peers | {peer.address: peer.peer_id for peer in established}
        self.static_peers = {address: known.get(address, b"") for address in addresses}
        self._pinged = self._number_static_peers()
        self._echoed.clear()

    def _number_static_peers(self) -> dict[int, Hashable]:
        """Assign a new number to each configured UDP peer address, and return the addresses by number.

        A PING to an address carries its number, and the PONG repeats it. The numbers are new each time, so that a late
        PONG is not attributed to the wrong address.
        """
        numbered: dict[int, Hashable] = {}
        for address in self.static_peers:
            if not isinstance(address, Locator):
                # 0 is left to the PINGs that check for silence.
                self._last_hash = self._last_hash % MAX_PING_HASH + 1
                numbered[self._last_hash] = address
        return numbered

    def identifying_pings(self) -> list[AddressedMessage]:
        """Build PINGs that find out whether configured addresses belong to peers that are already connected.

        A peer can have several addresses, but its session uses only one. At its other addresses, it ignores discovery
        messages or answers them from the session's address. A PONG repeats a number from the PING, and so shows which
        address the peer was reached at.
        """
        pings = [
            AddressedMessage(Ping(number), address)
            for number, address in self._pinged.items()
            if self.peers.by_address(address) is None and not self.reaches(address)
        ]
        return pings if pings and any(peer.connected for peer in self.peers) else []

    def on_pong(self, message: Pong, source: Hashable) -> list[AddressedMessage]:
        """Handle a PONG.

        If it comes from a peer with a session, and answers a PING that was sent to a configured peer address, record
        that this peer is the node at that address.
        """
        if message.hash in self._pinged and (peer := self.at(source)):
            self._identify(self._pinged[message.hash], peer.peer_id)
        return []

    def reaches(self, address: Hashable) -> bool:
        """Return whether a configured peer address needs no new session.

        That is the case if the address belongs to this node itself, or to a connected peer. A device must be connected
        at this address. Any other peer may be connected at any address.
        """
        peer_id = self.static_peers.get(address, b"")
        peer = self.peers.by_id(peer_id) if peer_id else None
        # A device without a key can use the ID of a node that is absent.
        is_connected = peer is not None and peer.connected and (peer.device is None or peer.address == address)
        return peer_id == self.settings.peer_id or is_connected

    def admits(self, source: Hashable) -> bool:
        """Return whether to handle messages from an address. `contacted_only` admits only those that this node uses."""
        # A TCP connection was either opened by this node, or accepted by a listener that its user has asked for.
        if not self.settings.contacted_only or isinstance(source, Locator):
            return True
        return source in self.static_peers or self.peers.by_address(source) is not None

    def _identify(self, address: Hashable, peer_id: bytes) -> None:
        if address in self.static_peers:
            self.static_peers[address] = peer_id

    def on_own_datagram(self, source: Hashable) -> list[AddressedMessage]:
        """Handle a datagram that this node has sent to itself, for example because its address is in `static_peers`.

        The goal is to find out which configured address is its own. The datagram's source address may not be that one,
        for example over TCP. So while any configured address is unidentified, the node replies once to the source, and
        that reply arrives from the configured address.
        """
        self._identify(source, self.settings.peer_id)
        if source in self._echoed or all(self.static_peers.values()):
            return []
        self._echoed.append(source)
        return [self.keepalive_message(source)]

    def on_scout(self, scout: Scout, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a discovery message (SCOUT), and return the replies.

        A sender that has no session and looks for this node's role normally gets a HELLO. A sender that already has a
        session may get a KEEPALIVE instead, in case the ACCEPT that established the session was lost.
        """
        scouter = read_peer_id(scout.properties)
        client = scouter is None and scout.mask == Role.BROKER
        if self._is_own(scouter, source):
            return self.on_own_datagram(source)
        if not (client or scout.mask & self.settings.role):
            return []
        if client or (scouter is None and self.settings.extended):
            return self._on_plain_scout(source, now, client=client)
        if (peer := self.at(source)) and scouter in {None, peer.peer_id}:
            if self.local_addresses and self.local_addresses.has_other(source):
                self._check_path(peer, source, now)
            # If every ACCEPT was lost, the session is half-open, and these SCOUTs keep renewing its lease. Any recent
            # datagram of ours, such as a SCOUT to the group, has the same effect as the keepalive.
            is_idle = now - peer.sent > MIN_OPEN_INTERVAL and (
                not peer.in_group or now - self.peers.group_sent > GROUP_SILENCE
            )
            return [self.keepalive_message(source)] if is_idle and scouter is not None else []
        if self.local_addresses:
            # The last HELLO may not have reached the peer.
            self.local_addresses.switch(source, now)
        return [AddressedMessage(Hello(self.settings.role, self.settings.locators), source)]

    def _on_plain_scout(self, source: Hashable, now: float, *, client: bool) -> list[AddressedMessage]:
        """Handle a discovery message (SCOUT) from a program that uses the zhe C library.

        Such a SCOUT has no peer ID, and does not show whether the program still has a session with this node.
        """
        if peer := self.at(source):
            if now - peer.established_at < self.settings.open_interval:
                return []
            if not client:
                # It answers with HELLO if it has restarted.
                return [AddressedMessage(self.scout_message(), source)]
            peer.expire("the client has lost its session")
            self.problems.record(ProblemKind.RECONNECTED, source, peer.peer_id, peer.reason)
            self.peers.detach(peer)
        if (opening := self.peers.by_address(source)) and opening.greeted and opening.state is PeerState.OPENING:
            return self._resend_open(opening, now)
        return self._reset(source, now, client=client)

    def _reset(self, source: Hashable, now: float, *, client: bool) -> list[AddressedMessage]:
        """Return the messages that make a program which uses the zhe C library start a new session.

        CLOSE messages end any session that it still has with this node's address or ID. A HELLO then invites it to open
        a new one.
        """
        self._resets.record(source, now, client=client)
        role = self.settings.role | Role.BROKER if client else self.settings.role
        close = AddressedMessage(self.close_message(CloseReason.OK), source)
        return [*[close] * CLOSE_COPIES, AddressedMessage(Hello(role, self.settings.locators), source)]

    def on_hello(self, hello: Hello, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a HELLO, the reply to a discovery message, and open a session with its sender if necessary.

        A HELLO means that its sender had no session with this node at the time of sending.
        """
        if source in self._own_addresses or not hello.mask & self.settings.seeks:
            return []
        peer = self.at(source)
        if peer is None:
            return self._open(source, now, greeted=True)
        if peer.remote_session is not None:
            return [self.keepalive_message(source)]
        if now - peer.established_at < self.settings.open_interval:
            return []
        return self._open(source, now, self._replace(peer), greeted=True)

    def open_session(self, source: Hashable, now: float) -> list[AddressedMessage]:
        """Start a handshake with a node that has sent data from an address that has no session.

        Do nothing if this node has just reset the session at that address, or closed it because of an error.
        """
        return [] if self._resets.in_progress(source, now) else self._open(source, now)

    def _open(
        self, source: Hashable, now: float, previous: bytes | None = None, *, greeted: bool = False
    ) -> list[AddressedMessage]:
        if source in self._own_addresses:
            return []
        known = self.peers.by_address(source)
        if known and known.state is PeerState.OPENING:
            known.greeted |= greeted
            return self._resend_open(known, now)
        can_challenge = self.extras != NO_EXTRAS
        if self._limit.is_reached and not (can_challenge and self._limit.may_be_peer(source)):
            self._record_full(source)
            return []
        peer = self._add(source)
        if peer is None:
            return []
        peer.previous, peer.greeted = previous, greeted
        if can_challenge:
            peer.challenge = self._random.randbytes(CHALLENGE_BYTES)
        peer.state = PeerState.OPENING
        return [self.retry_open(peer, now)]

    def retry_open(self, peer: Peer, now: float) -> AddressedMessage:
        """Build the OPEN message that asks a peer for a session, count the attempt, and schedule the next one."""
        if not peer.tries:
            peer.first_open_at = now
        peer.tries += 1
        peer.next_open = now + self.settings.open_interval
        return self._open_message(peer, now)

    def on_open(self, message: Open, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a peer's request to open a session (OPEN), and return the replies to send.

        Normally this establishes a new session. The request may instead be refused, be a duplicate, or be answered with
        an offer to continue the existing session.
        """
        if self._is_own(message.peer_id, source):
            return []
        if message.version != VERSION:
            cause = f"refused because its protocol version is {message.version}, not {VERSION}"
            return self._refuse(CloseReason.PROTOCOL, source, message.peer_id, cause)
        session, bits = read_session(message.properties), _number_bits(message.properties)
        client = session is None and self._resets.is_client(source, now)
        known = self._established(message.peer_id)
        challenge = property_value(message.properties, CHALLENGE)
        if known and challenge and session != known.remote_session and _same_incarnation(known, session):
            # The peer may have found a second path, or have failed to recognize this node's address.
            proof = RESUME, resume_proof(challenge[:CHALLENGE_BYTES], known.remote_session or 0)
            return [AddressedMessage(self._accept_message(known, proof), source, known.peer_id)]
        if known and self._is_duplicate(known, session, source, now):
            return self._accept_again(known, session, source, now)
        if bits != self._number_bits and not (client and bits in CLIENT_NUMBER_BITS):
            return self._refuse_width(bits, source, message.peer_id)
        if not (known or self.at(source)) and self._limit.is_reached:
            return self._refuse_at_limit(source, message.peer_id)
        peer = self._slot_for(known, message.peer_id, source)
        if peer is None:
            return [AddressedMessage(self.close_message(CloseReason.NO_RESOURCES), source, message.peer_id)]
        if client:
            peer.client, peer.number_bits = True, bits
        self._establish(peer, message.peer_id, message.lease, message.properties, now)
        return [AddressedMessage(self._accept_message(peer), source, peer.peer_id)]

    def on_accept(self, message: Accept, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a peer's ACCEPT, which answers this node's OPEN and normally establishes the session.

        If the message shows that the peer has a different session than this node, start a new handshake.
        """
        peer = self.peers.by_address(source)
        if peer is None or peer.expired or message.accepter == self.settings.peer_id:
            return []
        session, proof = read_session(message.properties), property_value(message.properties, RESUME)
        if session is None and peer.state is PeerState.OPENING and self._resets.is_needed(peer, now):
            peer.expire("the peer may have kept an earlier session")
            self.peers.detach(peer)
            return self._reset(source, now, client=False)
        if message.opener != self.settings.peer_id:
            return []
        if proof is not None:
            return self._on_resume(peer, message, proof, now)
        if _number_bits(message.properties) != self._number_bits and not peer.client:
            peer.expire("the peer uses a different sequence number width")
            return self._refuse_width(_number_bits(message.properties), source, message.accepter)
        if peer.state is PeerState.ESTABLISHED:
            same = peer.peer_id == message.accepter and not self._is_new(peer, session, now)
            return [] if same else self._reopen(peer, now)
        if (elsewhere := self._established(message.accepter)) is not None:
            if self._has_crossed(peer, elsewhere, now) and message.accepter < self.settings.peer_id:
                peer.expire("the session that the peer has opened takes precedence")
                self.peers.detach(peer)
                return []
            # The peer had a session at another address.
            peer.previous = self._replace(elsewhere)
        if self._limit.is_reached:
            return self._refuse_at_limit(source, message.accepter)
        self._establish(peer, message.accepter, message.lease, message.properties, now)
        return []

    def _has_crossed(self, opening: Peer, accepted: Peer, now: float) -> bool:
        """Return whether this node and a peer have each opened a session at once, over different addresses.

        The caller then keeps the session that was opened by the node with the lower peer ID.
        """
        return (
            accepted.remote_session is not None
            and is_later(accepted.session, opening.session)
            and self._is_young(accepted, now)
        )

    def _on_resume(self, opening: Peer, message: Accept, proof: bytes, now: float) -> list[AddressedMessage]:
        """Handle an ACCEPT that asks to continue an existing session at another address.

        The ACCEPT must echo the random challenge from this node's OPEN. That proves that the peer of the existing
        session is reachable at the new address.
        """
        if opening.state is not PeerState.OPENING or not opening.challenge or not proof.startswith(opening.challenge):
            return []
        peer = self._established(message.accepter) or self._establish_accepted(opening, message, proof, now)
        if (
            peer is None
            or read_session(message.properties) != peer.remote_session
            or proof != resume_proof(opening.challenge, peer.session)
            or not (peer.connected or can_move(peer, opening.address))
        ):
            # Insist on a new session.
            opening.challenge = b""
            return [self._open_message(opening, now)]
        return self._choose_path(peer, opening, now)

    def _establish_accepted(self, opening: Peer, message: Accept, proof: bytes, now: float) -> Peer | None:
        """Establish a session that the peer has accepted at another address, but whose ACCEPT is lost or late.

        This node may be opening sessions with one peer at two addresses. The ACCEPT `message` from the second address
        names the session that the peer has already accepted at the first. Return that session's `Peer`. Return None if
        this node is not opening that session, or is at its limit of peers.
        """
        if self._limit.is_reached:
            return None
        for other in self.peers:
            is_named = proof == resume_proof(opening.challenge, other.session)
            if (
                is_named
                and other.state is PeerState.OPENING
                and other is not opening
                and other.device is opening.device
            ):
                self._establish(other, message.accepter, message.lease, message.properties, now)
                return other
        return None

    def _choose_path(self, peer: Peer, opening: Peer, now: float) -> list[AddressedMessage]:
        """Decide whether to move a peer's session to another address, where it has answered a handshake.

        The session may move at once. Otherwise, PINGs first test whether its current address still works.
        """
        address = opening.address
        self._identify(address, peer.peer_id)
        if not can_move(peer, address):
            # The entry stays for a while, or each datagram to the group would cause another challenge.
            opening.spare = True
        elif peer.connected and (opening.greeted or has_just_left(peer, address, self.settings, now)):
            opening.expire("the peer is connected at another address")
            self.peers.detach(opening)
        else:
            self._move(peer, address, now)
            peer.hear(now)
            return [self.keepalive_message(address)]
        self._check_path(peer, address, now, handshake=now - opening.first_open_at)
        return []

    def _check_path(self, peer: Peer, candidate: Hashable, now: float, handshake: float = 0.0) -> None:
        if peer.path_check is None:
            peer.path_check = begin_check(peer, candidate, handshake, self.settings, now)
            self.peers.changed.append(peer)
        elif candidate != peer.address:
            peer.path_check.candidate = candidate

    def continue_check(self, peer: Peer, check: PathCheck, now: float) -> list[AddressedMessage]:
        """Send the next PING that tests a session's network path, or end that test."""
        is_answered = peer.answered > check.started
        if not is_answered and now < check.ends:
            check.next_ping = now + self.settings.open_interval / PINGS_PER_INTERVAL
            return [AddressedMessage(Ping(0), peer.address, peer.peer_id)]
        peer.path_check = None
        return [] if is_answered else self._leave_path(peer, check.candidate, now)

    def _leave_path(self, peer: Peer, candidate: Hashable, now: float) -> list[AddressedMessage]:
        if self.local_addresses and candidate == peer.address:
            self.local_addresses.switch(candidate, now)
        elif self.at(candidate):
            return []
        elif can_move(peer, candidate):
            self._move(peer, candidate, now)
        else:
            return self._open_instead(candidate, now)
        return [self.keepalive_message(peer.address)]

    def _open_instead(self, address: Hashable, now: float) -> list[AddressedMessage]:
        """Start opening a new session at `address`, for a peer whose existing session cannot move there.

        The OPEN does not offer to continue the existing session, so the peer replaces that session.
        """
        if spare := self.peers.by_address(address):
            spare.expire("replaced by a new session")
        opening = self._add(address)
        if opening is None:
            return []
        opening.state = PeerState.OPENING
        return [self.retry_open(opening, now)]

    def on_close(self, message: Close, source: Hashable) -> list[AddressedMessage]:
        """Handle a CLOSE, which ends or refuses a session."""
        peer = self._established(message.peer_id)
        if peer is None:
            at = self.peers.by_address(source)
            peer = at if at and at.state is PeerState.OPENING else None
        if peer:
            peer.expire(describe_close(message.reason))
            if message.reason != CloseReason.OK:
                self.problems.record(ProblemKind.CLOSED_BY_PEER, source, message.peer_id, peer.reason)
        return []

    def on_keepalive(self, message: KeepAlive, source: Hashable, now: float) -> list[AddressedMessage]:
        """Handle a KEEPALIVE, which renews its sender's lease.

        If it comes from a new address, the session may move there, either at once or after a handshake has confirmed
        the address. If the sender has no session, this node tries to open one.
        """
        if self._is_own(message.peer_id, source):
            return []
        if peer := self._established(message.peer_id):
            self._limit.forget(source)
        if peer is None or (peer.address != source and (peer.resumable or not can_move(peer, source))):
            return self._reopen(at, now) if (at := self.at(source)) else self.open_session(source, now)
        if peer.address != source and not has_just_left(peer, source, self.settings, now):
            self._move(peer, source, now)
        peer.hear(now)
        return []

    def _is_own(self, peer_id: bytes | None, source: Hashable) -> bool:
        """Return whether a received message was sent by this node itself, for example to the multicast group.

        This also updates the list of the node's own addresses, and ends any session at an address that is found to be
        its own.
        """
        if peer_id is None:
            return source in self._own_addresses
        if source in self._own_addresses:
            # Another node may have been given this node's former address.
            self._own_addresses.remove(source)
        if peer_id == self.settings.peer_id:
            self._own_addresses.append(source)
            self._identify(source, peer_id)
            # A session may exist at this address, with the node itself or with the address's previous user.
            if (peer := self.peers.by_address(source)) is not None:
                peer.expire("the address belongs to this node")
        return peer_id == self.settings.peer_id

    def _resend_open(self, peer: Peer, now: float) -> list[AddressedMessage]:
        """Send the OPEN message again to a peer that has just been heard from, unless one was sent very recently.

        This does not count toward the limit `open_tries`.
        """
        return [self._open_message(peer, now)] if now >= peer.open_sent_at + MIN_OPEN_INTERVAL else []

    def _open_message(self, peer: Peer, now: float) -> AddressedMessage:
        peer.open_sent_at = now
        settings, properties = self.settings, self._session_properties(peer)
        if peer.challenge:
            properties += ((CHALLENGE, peer.challenge),)
        message = Open(VERSION, settings.peer_id, settings.lease_units, settings.locators, properties)
        return AddressedMessage(message, peer.address)

    def _established(self, peer_id: bytes) -> Peer | None:
        peer = self.peers.by_id(peer_id)
        return peer if peer and peer.state is PeerState.ESTABLISHED else None

    def _refuse(self, reason: CloseReason, source: Hashable, peer_id: bytes, cause: str) -> list[AddressedMessage]:
        self.refused += 1
        self.problems.record(ProblemKind.INCOMPATIBLE, source, peer_id, cause)
        return [AddressedMessage(self.close_message(reason), source, peer_id)]

    def _refuse_width(self, bits: int, source: Hashable, peer_id: bytes) -> list[AddressedMessage]:
        cause = f"refused because its sequence numbers have {bits} bits, not {self._number_bits}: use one width"
        return self._refuse(CloseReason.NUMBER_LENGTH, source, peer_id, cause)

    def _is_new(self, peer: Peer, session: int | None, now: float) -> bool:
        if session is None or peer.remote_session is None:
            return session is not None
        if is_later(session, peer.remote_session):
            return True
        # Incarnations come from the clock. After it was set back, only time tells a restart from a late duplicate.
        return not _same_incarnation(peer, session) and not self._is_young(peer, now)

    def _is_young(self, peer: Peer, now: float) -> bool:
        """Return whether a session is so new that delayed OPEN messages from its handshake may still arrive."""
        return now - peer.established_at < 2 * self.settings.open_interval

    def _is_duplicate(self, peer: Peer, session: int | None, source: Hashable, now: float) -> bool:
        """Return whether an OPEN from a connected peer is a repeated or delayed one, not a new session request."""
        if session is None:
            # No session number. The peer repeats its OPEN at intervals until it receives the reply.
            return peer.address == source and self._is_young(peer, now)
        return not self._is_new(peer, session, now)

    def _accept_again(self, peer: Peer, session: int | None, source: Hashable, now: float) -> list[AddressedMessage]:
        if session != peer.remote_session:
            return []
        if peer.address != source and not peer.resumable and can_move(peer, source):
            self._move(peer, source, now)
        return [AddressedMessage(self._accept_message(peer), source, peer.peer_id)]

    def _slot_for(self, known: Peer | None, peer_id: bytes, source: Hashable) -> Peer | None:
        """Return the peer table entry for a session that a peer is opening, or None if the table is full.

        If the peer has no session yet and this node is already opening one at that address, that entry is reused.
        Otherwise a new entry is added, and replaces any session with that address or peer.
        """
        at = self.peers.by_address(source)
        if known is None and at and at.state is PeerState.OPENING:
            return at
        previous = None
        for old in (at, known):
            if old and old.state in {PeerState.ESTABLISHED, PeerState.OPENING}:
                previous = self._replace(old) or previous
        peer = self._add(source)
        if peer:
            peer.previous = previous
        return peer

    def _add(self, source: Hashable) -> Peer | None:
        self._session = (self._session + 1) & MASK
        peer = self.peers.add(source, self._session)
        if peer is None:
            self._record_full(source)
        else:
            peer.device = self.sender
        return peer

    def _refuse_at_limit(self, source: Hashable, peer_id: bytes) -> list[AddressedMessage]:
        """Refuse a new peer because the maximum number of peers is reached. Cancel any handshake with it."""
        if opening := self.peers.by_address(source):
            opening.expire("the limit of peers is reached")
            self.peers.detach(opening)
        self._record_full(source, peer_id)
        return [AddressedMessage(self.close_message(CloseReason.NO_RESOURCES), source, peer_id)]

    def _record_full(self, source: Hashable, peer_id: bytes = b"") -> None:
        self.refused += 1
        cause = f"refused because all {self.settings.max_peers} slots are in use: raise limits.peers or max_peers"
        self.problems.record(ProblemKind.PEER_LIMIT, source, b"", cause)
        self._limit.refuse(source, peer_id)

    def _reopen(self, peer: Peer, now: float) -> list[AddressedMessage]:
        """End a session and start opening a new one at the same address.

        Call this when a message shows that the address now belongs to another peer, or that the peer has another
        session.
        """
        return self._open(peer.address, now, self._replace(peer))

    def _replace(self, peer: Peer) -> bytes | None:
        """End a peer's session because the peer is starting a new one.

        Return the peer's ID. Return None if the ID is unknown, or if an outage had already suspended the old session.
        """
        if peer.state is PeerState.ESTABLISHED:
            cause = "the peer has restarted or lost its session"
            self.problems.record(ProblemKind.RECONNECTED, peer.address, peer.peer_id, cause)
        peer.replaced = True
        peer.expire("replaced by a new session")
        self.peers.detach(peer)
        return None if peer.suspended else peer.peer_id or None

    def _move(self, peer: Peer, source: Hashable, now: float) -> None:
        """Change a peer's address, expiring any other peer at the new address."""
        if (at := self.peers.by_address(source)) is not None:
            at.expire(f"the address now belongs to peer {peer.peer_id.hex()}")
            self.peers.detach(at)
        if host(source) != host(peer.address):
            peer.path.reset()
        self.moved += 1
        self.peers.move(peer, source, now)
        self._identify(source, peer.peer_id)

    def _establish(self, peer: Peer, peer_id: bytes, lease: int, properties: Properties, now: float) -> None:
        self.peers.name(peer, peer_id)
        self._identify(peer.address, peer_id)
        peer.lease = lease_seconds(lease)
        peer.remote_session = read_session(properties)
        extras, group = agreed(self.extras, read_extras(properties)), self.settings.group
        # Only nodes with selective acknowledgements name their group. Others are assumed to be in this node's.
        named = Extra.SELECTIVE_ACKS not in extras.offered or property_value(properties, GROUP) == group.encode()
        peer.shares_group = bool(group) and named and not peer.client
        peer.in_group = peer.shares_group and not isinstance(peer.address, Locator)
        peer.agree(extras)
        peer.zhe = peer.client or (self.settings.extended and peer.remote_session is None and extras == NO_EXTRAS)
        # A member of the group receives every sample, and needs every definition so as not to mistake an ID.
        can_choose = Extra.QUERIES in extras.offered and not peer.in_group
        has_chosen = can_choose and property_value(properties, RELEVANT_ONLY) is not None
        peer.wants_all = not (peer.zhe or peer.device or has_chosen)
        encode(keepalive := bytearray(), KeepAlive(peer_id))
        peer.keepalive = bytes(keepalive)
        peer.heard = peer.sent = peer.established_at = now
        if peer.establish():
            self.fresh.append(peer)

    def _accept_message(self, peer: Peer, *more: tuple[int, bytes]) -> Accept:
        settings = self.settings
        return Accept(peer.peer_id, settings.peer_id, settings.lease_units, self._session_properties(peer) + more)

    def _session_properties(self, peer: Peer) -> Properties:
        return with_session(self._properties, peer.session) if self.settings.extended else self._properties


def _number_bits(properties: Properties) -> int:
    return property_number(properties, PropertyId.NUMBER_BITS, DEFAULT_NUMBER_BITS) or 0


def _same_incarnation(peer: Peer, session: int | None) -> bool:
    return session_incarnation(session) == session_incarnation(peer.remote_session)
