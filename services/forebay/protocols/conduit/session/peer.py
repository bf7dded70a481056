"""Per-peer session state, and the table that finds peers by index, ID or address."""

from collections import deque
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from enum import Enum
from math import inf
from threading import Lock

from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.session.settings import KEEPALIVES_PER_LEASE
from forebay.protocols.conduit.slots import Slots
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, NO_EXTRAS, Extra, Extras
from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.congestion import CongestionController

PROGRESS_SECONDS = 1.0
MAX_FRAME_SECONDS = 120.0
"""Maximum seconds for which a slowly arriving TCP frame keeps its sender's session alive.

There is a limit because a frame cannot be authenticated until it is complete.
"""


class PeerState(Enum):
    """State of the session with a peer."""

    UNKNOWN = "unknown"
    """There is no session: the handshake has not started yet, or the peer has been removed from the table."""
    OPENING = "opening"
    """The handshake is in progress: this node has sent an OPEN message and is waiting for the reply."""
    ESTABLISHED = "established"
    EXPIRED = "expired"
    """The session has ended, and waits for the node's housekeeping to remove it.

    No new datagram is accepted, but threads may still be processing earlier ones.
    """


@dataclass(slots=True)
class PathCheck:
    """A test with PING messages of whether a session's network path still works.

    Waiting for the session's lease to expire could take long, or forever.
    """

    candidate: Hashable
    """The peer's address to switch to if the current path answers no PING.

    If it equals the peer's current address, this node changes its own source address instead.
    """
    started: float
    ends: float
    next_ping: float

    @property
    def due(self) -> float:
        """The time at which to send the next PING, or to end the test and decide whether the path works."""
        return min(self.next_ping, self.ends)


class Peer:
    """A remote node, and the state of this node's session with it.

    Two fields drive the session's timer. `next_open` is the time at which to repeat the OPEN message, and matters only
    while the session is being opened. `heard` is the time of the peer's last datagram, and once the session is
    established, only the code that receives datagrams writes it. Because they are separate fields, the two need no
    coordination.
    """

    __slots__ = (
        "_active",
        "_changed",
        "_lock",
        "address",
        "announced",
        "answered",
        "challenge",
        "client",
        "close_reason",
        "device",
        "established_at",
        "extras",
        "first_open_at",
        "former_address",
        "greeted",
        "heard",
        "in_group",
        "index",
        "interruption",
        "keepalive",
        "lease",
        "long_conduit",
        "moved_at",
        "next_open",
        "number_bits",
        "open_sent_at",
        "path",
        "path_check",
        "peer_id",
        "previous",
        "progressed",
        "reason",
        "remote_session",
        "replaced",
        "selective",
        "sent",
        "session",
        "shares_group",
        "spare",
        "state",
        "suspended",
        "suspended_at",
        "tries",
        "unresponsive",
        "wants_all",
        "zhe",
    )

    def __init__(  # noqa: PLR0915 (one per field)
        self, index: int, address: Hashable, session: int, changed: Callable[[Peer], None] = lambda _: None
    ) -> None:
        """Create the state for a peer that has no session yet.

        `changed` is called when the peer's state changes in a way that the node must handle before its next timer.
        """
        self.index = index
        """The peer's index in the peer table. The ID of its unicast channel is -index - 1."""
        self.address = address
        self.session = session
        """The session number that this node sends in its handshake, to tell this session from earlier ones."""
        self.remote_session: int | None = None
        """The session number that the peer sent in its handshake, or None if it sent none."""
        self.peer_id = b""
        """The peer's ID; empty until it is known."""
        self.device: Device | None = None
        """The configured device as which the peer was admitted, or None if the peer has all permissions.

        A device can gain permissions during a session. If it loses one, the session ends.
        """
        self.previous: bytes | None = None
        """The peer ID of the earlier session that this session has replaced.

        It is None if there was no such session, or if that session had already been suspended.
        """
        self.state = PeerState.UNKNOWN
        self.suspended = False
        """Whether the peer is unreachable, but its session is kept so that it can resume later.

        This happens when the peer's lease expires, its connection is lost, or it stops answering. The state remains
        ESTABLISHED.
        """
        self.suspended_at = 0.0
        self.interruption = ""
        """The reason why the peer is known to be unreachable, such as a closed TCP connection, or empty.

        If it is set, the node does not wait for the session's timeout (lease).
        """
        self.challenge = b""
        """The random bytes that this node sends in its OPEN message to this address.

        A peer that already has a session at another address echoes them, to prove that the session can move here.
        """
        self.greeted = False
        """Whether the peer has answered a discovery message with a HELLO while the session is being opened."""
        self.spare = False
        """Whether this entry is only a second address of a peer whose session cannot move to that address.

        The entry stays in the state OPENING for a while, so that datagrams from the address do not start further
        handshakes.
        """
        self.path_check: PathCheck | None = None
        self.former_address: Hashable = None
        """The peer's previous address, if the session has moved to a new one. `moved_at` is the time of the move."""
        self.moved_at = -inf
        self.zhe = False
        """Whether the peer runs zhe, the C implementation of this protocol for small devices.

        zhe ignores messages that withdraw a declaration.
        """
        self.wants_all = True
        """Whether the peer is sent all of this node's declarations, instead of only those that it needs."""
        self.keepalive = b""
        """The exact bytes of this peer's KEEPALIVE datagram, by which it is recognized without decoding.

        It is empty until the session is established.
        """
        self.client = False
        """Whether the peer runs the zhe C library in client mode, in which it connects only to a broker."""
        self.shares_group = False
        """Whether the peer is in the same multicast group as this node, even if their session uses TCP.

        A peer without selective acknowledgements does not name its group. It is assumed to be in this node's group,
        unless it is in client mode.
        """
        self.in_group = False
        """Whether the peer is reached through the multicast group."""
        self.selective = False
        """Whether selective acknowledgements were negotiated."""
        self.number_bits = 0
        """Number of bits in this session's sequence numbers, or 0 if the node's configured number applies."""
        self.path = CongestionController()
        """The round-trip time and congestion window of the network path to this peer.

        The peer's unicast channel uses it. With selective acknowledgements, all channels that lead only to this peer
        share it.
        """
        self.tries = 0
        """Number of attempts to open the session that count toward the limit `open_tries`."""
        self.first_open_at = 0.0
        self.next_open = 0.0
        self.open_sent_at = -inf
        """Time of the last OPEN."""
        self.extras = NO_EXTRAS
        """The negotiated extensions."""
        self.long_conduit = -1
        """The number of the channel with longer, 28-bit sequence numbers, or -1 if none was negotiated."""
        self.lease = inf
        """The session timeout (lease) that the peer has advertised: the seconds for which it may be silent."""
        self.heard = 0.0
        """Time of the last datagram from the peer."""
        self.progressed = 0.0
        """The last time at which part of an incomplete TCP frame counted as a sign of life from the peer."""
        self.answered = 0.0
        """Time of the last acknowledgement or PONG, which shows that the peer hears this node."""
        self.unresponsive = False
        """Whether the peer has stopped answering this node's data and PINGs.

        It may still send datagrams of its own, but those no longer keep its session alive.
        """
        self.sent = 0.0
        """Time of the last unicast datagram to the peer."""
        self.established_at = 0.0
        self.reason = ""
        """A description of why the session has ended, which is set by `expire`."""
        self.close_reason: int | None = None
        """The reason code of the CLOSE message to send to the peer once this session has ended.

        It is None if no CLOSE is to be sent, for example because the peer has closed the session itself.
        """
        self.replaced = False
        """Whether this session ended because a new session replaced it. No disconnection is reported then."""
        self.announced = False
        """Whether the rest of the node (the `SessionListener`) knows that this session is established."""
        self._active = 0
        self._changed = changed
        self._lock = Lock()

    @property
    def active(self) -> int:
        """Number of threads that are processing datagrams of this peer."""
        return self._active

    @property
    def lease_ends(self) -> float:
        """Time at which the session expires unless another datagram arrives."""
        return -inf if self.interruption else max(self.heard, self.progressed) + self.lease + self.round_trip

    @property
    def round_trip(self) -> float:
        """The smoothed round-trip time; 0 until it is measured."""
        return self.path.rtt.smoothed if self.path.rtt.measured else 0.0

    @property
    def resumable(self) -> bool:
        """Whether both nodes have agreed to keep the session during an outage, so that it can resume afterward."""
        return Extra.RESUMPTION in self.extras.offered

    @property
    def connected(self) -> bool:
        """Whether the session is established and not suspended."""
        return self.state is PeerState.ESTABLISHED and not self.suspended

    @property
    def expired(self) -> bool:
        """Whether the session has ended and awaits cleanup."""
        return self.state is PeerState.EXPIRED

    def hear(self, now: float) -> None:
        """Record that a datagram has arrived from the peer.

        This restarts the session's timeout (lease), unless the peer is marked as `unresponsive`.
        """
        self.heard = now
        if not self.unresponsive:
            self.interruption = ""
            if self.suspended:
                self._changed(self)

    def hear_part(self, now: float) -> bool:
        """Restart the session's timeout because part of a large TCP frame has arrived. Return whether it did.

        This applies only to a connected TCP peer that supports messages with several fragments (see `takes_runs`). The
        timeout is not restarted if that was done only recently, or if no complete datagram has arrived for
        `MAX_FRAME_SECONDS`.
        """
        is_due = now - max(self.heard, self.progressed) >= min(PROGRESS_SECONDS, self.lease / KEEPALIVES_PER_LEASE)
        if not (is_due and self.connected and self.takes_runs()) or now - self.heard > MAX_FRAME_SECONDS:
            return False
        self.progressed = now
        return True

    def record_answer(self, now: float) -> None:
        """Record that the peer has sent an acknowledgement or a PONG, which shows that it hears this node."""
        self.answered = now
        if self.unresponsive:
            self.unresponsive = False
            self.hear(now)

    def interrupt(self, reason: str) -> None:
        """Mark the peer as unreachable for `reason`, without waiting for its lease to expire."""
        self.interruption = reason
        self._changed(self)

    def agree(self, extras: Extras) -> None:
        """Store the protocol extensions that were negotiated with this peer.

        Call this before the session is established. Set `in_group` first, because the size of sequence numbers depends
        on it.
        """
        self.extras = extras
        self.selective = Extra.SELECTIVE_ACKS in extras.offered
        if extras.number_bits == LONG_NUMBER_BITS:
            self.long_conduit = extras.conduits
            if self.selective and not self.in_group:
                self.number_bits = LONG_NUMBER_BITS

    def takes_runs(self) -> bool:
        """Return whether several fragments of a sample may be combined into one message to this peer.

        That requires that the peer supports it, and that the session currently uses TCP.
        """
        return isinstance(self.address, Locator) and Extra.FRAGMENT_RUNS in self.extras.offered

    def bits(self, conduit: int) -> int:
        """Return the number of bits in a channel's sequence numbers.

        The result is 0 if the node's configured number applies.
        """
        return LONG_NUMBER_BITS if conduit == self.long_conduit else self.number_bits

    def acknowledges_selectively(self, conduit: int) -> bool:
        """Return whether this node sends selective acknowledgements (SACK) for one of the peer's channels."""
        return self.selective and (not self.in_group or conduit == self.extras.conduits)

    def enter(self) -> bool:
        """Record that a thread starts processing a datagram from this peer, and return True.

        The thread must call `leave` when it has finished. Return False if the peer has no established session.
        """
        with self._lock:
            if self.state is not PeerState.ESTABLISHED:
                return False
            self._active += 1
            return True

    def leave(self) -> None:
        """Record that a thread has finished processing a datagram from this peer.

        This is the counterpart of `enter`.
        """
        with self._lock:
            self._active -= 1
            if self.state is PeerState.EXPIRED:
                self._changed(self)

    def establish(self) -> bool:
        """Mark the session as established and return True, unless it is already established or has ended."""
        with self._lock:
            if self.state not in {PeerState.UNKNOWN, PeerState.OPENING}:
                return False
            self.state = PeerState.ESTABLISHED
            self._changed(self)
            return True

    def expire(self, reason: str, close_reason: int | None = None) -> None:
        """Mark the session as ended for `reason`, if it is established or being opened.

        The node's timer step (housekeeping) later removes the peer. If `close_reason` is given, it also sends the peer
        a CLOSE message with that code.
        """
        with self._lock:
            if self.state in {PeerState.ESTABLISHED, PeerState.OPENING}:
                self.state = PeerState.EXPIRED
                self.reason = reason
                self.close_reason = close_reason
                self._changed(self)


class PeerTable:
    """The table of a node's peers, which finds a peer by its index in the table, its ID or its address.

    Iteration skips the indexes that are free.
    """

    def __init__(self, size: int) -> None:
        self.group_sent = 0.0
        """Time of the last multicast datagram."""
        self.changed: deque[Peer] = deque()
        """The peers whose state has changed since the last housekeeping step. One may be listed more than once."""
        self._size = size
        self._slots: Slots[Peer] = Slots()
        self._by_id: dict[bytes, Peer] = {}
        self._by_address: dict[Hashable, Peer] = {}

    def __len__(self) -> int:
        return len(self._slots)

    def __iter__(self) -> Iterator[Peer]:
        return iter(self._slots.all())

    def last_sent(self, peer: Peer) -> float:
        """Return when this node last sent a datagram to a peer, directly or through its multicast group."""
        return max(peer.sent, self.group_sent) if peer.in_group else peer.sent

    def at(self, index: int) -> Peer | None:
        """Return the peer with this index in the table, or None if the index is free."""
        return self._slots.get(index)

    def by_id(self, peer_id: bytes) -> Peer | None:
        """Return the peer with this ID."""
        return self._by_id.get(peer_id)

    def by_address(self, address: Hashable) -> Peer | None:
        """Return the peer with this source address."""
        return self._by_address.get(address)

    def add(self, address: Hashable, session: int) -> Peer | None:
        """Add a peer at `address` and return it, or return None if the table is full.

        If another peer has the same address, lookups by that address find the new peer from now on.
        """
        if len(self._slots) >= self._size:
            return None
        peer = self._slots.add(lambda index: Peer(index, address, session, self.changed.append))
        self._by_address[address] = peer
        self.changed.append(peer)
        return peer

    def name(self, peer: Peer, peer_id: bytes) -> None:
        """Record a peer's ID."""
        peer.peer_id = peer_id
        self._by_id[peer_id] = peer

    def move(self, peer: Peer, address: Hashable, now: float) -> None:
        """Change a peer's source address."""
        self._forget_address(peer)
        peer.former_address = peer.address
        peer.moved_at = now
        peer.path_check = None
        peer.address = address
        self._by_address[address] = peer

    def detach(self, peer: Peer) -> None:
        """Make a peer impossible to look up by ID or address. It keeps its index in the table until it is removed."""
        self._forget_address(peer)
        if self._by_id.get(peer.peer_id) is peer:
            del self._by_id[peer.peer_id]

    def remove(self, peer: Peer) -> None:
        """Free the peer's entry in the table."""
        self.detach(peer)
        self._slots.remove(peer.index)

    def _forget_address(self, peer: Peer) -> None:
        if self._by_address.get(peer.address) is peer:
            del self._by_address[peer.address]
