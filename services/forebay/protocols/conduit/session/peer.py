"""Per-peer session state, and the table that finds peers by slot, ID or address."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from enum import Enum
from math import inf
from threading import Lock
from typing import TYPE_CHECKING

from forebay.protocols.conduit.session.settings import KEEPALIVES_PER_LEASE
from forebay.protocols.conduit.slots import Slots
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, NO_EXTRAS, Extra
from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.congestion import CongestionController

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator

    from forebay.protocols.conduit.device import Device
    from forebay.protocols.conduit.wire.extras import Extras

PROGRESS_SECONDS = 1.0
MAX_FRAME_SECONDS = 120.0
"""Time for which an incomplete frame can renew a lease. It is limited, because only a whole one can be verified."""


class PeerState(Enum):
    """State of the session with a peer."""

    UNKNOWN = "unknown"
    """No session; the peer's slot is free."""
    OPENING = "opening"
    """OPEN has been sent; `tries` counts the attempts."""
    ESTABLISHED = "established"
    EXPIRED = "expired"
    """Ended. Receiver threads may still be active, but no new datagram is accepted. Housekeeping cleans up."""


@dataclass(slots=True)
class PathCheck:
    """PINGs that ask whether a session's path works. Its lease may take long to tell, or never end."""

    candidate: Hashable
    """The address to use if none is answered."""
    started: float
    ends: float
    next_ping: float

    @property
    def due(self) -> float:
        """Time of the next PING, or of the decision."""
        return min(self.next_ping, self.ends)


class Peer:
    """A remote node and the session with it.

    While the session is OPENING, only housekeeping writes `next_open`. Once it is ESTABLISHED, only the receive path
    writes `heard`. The two are separate fields so that neither side has to coordinate with the other.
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
        """`changed` is called when housekeeping has work for the peer before its next timer."""
        self.index = index
        """Slot index. The ID of the peer's unicast conduit is -index - 1."""
        self.address = address
        self.session = session
        """This node's number for the session."""
        self.remote_session: int | None = None
        """The peer's number for the session, if it sends one."""
        self.peer_id = b""
        """Empty until it is known."""
        self.device: Device | None = None
        """The identity that limits the peer's rights; None if it has all. It never changes."""
        self.previous: bytes | None = None
        """ID of the peer that this one replaced."""
        self.state = PeerState.UNKNOWN
        self.suspended = False
        """Whether the lease has expired and the session, still ESTABLISHED, is kept so that it can resume."""
        self.suspended_at = 0.0
        self.interruption = ""
        """Why the peer is known to be unreachable before its lease ends; empty if it is not."""
        self.challenge = b""
        """While OPENING, what a peer must echo to continue an existing session at this address."""
        self.greeted = False
        """While OPENING, whether the peer has sent a HELLO."""
        self.spare = False
        """While OPENING, whether the address is known to belong to a session that cannot move there."""
        self.path_check: PathCheck | None = None
        self.former_address: Hashable = None
        """The address that the session left at `moved_at`."""
        self.moved_at = -inf
        self.zhe = False
        """Whether the peer is a zhe program, with fixed tables from which nothing can be withdrawn."""
        self.wants_all = True
        """Whether the peer is sent all declarations, rather than those that concern it."""
        self.keepalive = b""
        """The peer's KEEPALIVE as a datagram; empty until the session is established."""
        self.client = False
        """Whether the peer is a zhe program in client mode."""
        self.shares_group = False
        """Whether both nodes have the same multicast group, although the session may use TCP."""
        self.in_group = False
        """Whether the peer is reached through the multicast group."""
        self.selective = False
        """Whether selective acknowledgements were negotiated."""
        self.number_bits = 0
        """Sequence number width of this session, if it differs from the node's."""
        self.path = CongestionController()
        """Round-trip time and congestion window, shared by all conduits to this peer alone."""
        self.tries = 0
        """Unanswered OPENs."""
        self.first_open_at = 0.0
        self.next_open = 0.0
        self.open_sent_at = -inf
        """Time of the last OPEN."""
        self.extras = NO_EXTRAS
        """The negotiated extensions."""
        self.long_conduit = -1
        """The conduit with 28-bit sequence numbers, or -1."""
        self.lease = inf
        """The lease that the peer advertised, in seconds."""
        self.heard = 0.0
        """Time of the last datagram from the peer."""
        self.progressed = 0.0
        """Time at which part of an incomplete TCP frame last renewed the lease."""
        self.answered = 0.0
        """Time of the last acknowledgement or PONG, which shows that the peer hears this node."""
        self.unresponsive = False
        """Whether the peer has stopped answering, so that only an answer renews the lease."""
        self.sent = 0.0
        """Time of the last unicast datagram to the peer."""
        self.established_at = 0.0
        self.reason = ""
        """Cause of the expiry."""
        self.close_reason: int | None = None
        """Reason code of the CLOSE to send after expiry; None if the peer already knows or is unreachable."""
        self.replaced = False
        """Whether a new session has already replaced this expired one."""
        self.announced = False
        """Whether the session has been reported to the `SessionListener`."""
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
        """Whether the session outlasts an outage and follows an address change."""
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
        """Renew the lease."""
        self.heard = now
        if not self.unresponsive:
            self.interruption = ""
            if self.suspended:
                self._changed(self)

    def hear_part(self, now: float) -> bool:
        """Renew the lease if a large frame is arriving slowly, and return whether it was time for that."""
        is_due = now - max(self.heard, self.progressed) >= min(PROGRESS_SECONDS, self.lease / KEEPALIVES_PER_LEASE)
        if not (is_due and self.connected and self.takes_runs()) or now - self.heard > MAX_FRAME_SECONDS:
            return False
        self.progressed = now
        return True

    def record_answer(self, now: float) -> None:
        """Record an acknowledgement or a PONG."""
        self.answered = now
        if self.unresponsive:
            self.unresponsive = False
            self.hear(now)

    def interrupt(self, reason: str) -> None:
        """End the lease early."""
        self.interruption = reason
        self._changed(self)

    def agree(self, extras: Extras) -> None:
        """Store the negotiated extensions. Call this after setting `in_group`, before the session is established."""
        self.extras = extras
        self.selective = Extra.SELECTIVE_ACKS in extras.offered
        if extras.number_bits == LONG_NUMBER_BITS:
            self.long_conduit = extras.conduits
            if self.selective and not self.in_group:
                self.number_bits = LONG_NUMBER_BITS

    def takes_runs(self) -> bool:
        """Return whether the peer may now be sent runs of fragments, which fit only into the frames of TCP."""
        return isinstance(self.address, Locator) and Extra.FRAGMENT_RUNS in self.extras.offered

    def bits(self, conduit: int) -> int:
        """Return the sequence number width of a conduit, or 0 for the node's."""
        return LONG_NUMBER_BITS if conduit == self.long_conduit else self.number_bits

    def acknowledges_selectively(self, conduit: int) -> bool:
        """Return whether this node answers one of the peer's conduits with SACKs."""
        return self.selective and (not self.in_group or conduit == self.extras.conduits)

    def enter(self) -> bool:
        """Start processing a datagram, or return False if there is no session. On success, call `leave` afterwards."""
        with self._lock:
            if self.state is not PeerState.ESTABLISHED:
                return False
            self._active += 1
            return True

    def leave(self) -> None:
        """Finish processing a datagram."""
        with self._lock:
            self._active -= 1
            if self.state is PeerState.EXPIRED:
                self._changed(self)

    def establish(self) -> bool:
        """Mark the session as established, or return False if it has expired in the meantime."""
        with self._lock:
            if self.state not in {PeerState.UNKNOWN, PeerState.OPENING}:
                return False
            self.state = PeerState.ESTABLISHED
            self._changed(self)
            return True

    def expire(self, reason: str, close_reason: int | None = None) -> None:
        """End the session. Housekeeping cleans up and sends `close_reason` to the peer."""
        with self._lock:
            if self.state in {PeerState.ESTABLISHED, PeerState.OPENING}:
                self.state = PeerState.EXPIRED
                self.reason = reason
                self.close_reason = close_reason
                self._changed(self)


class PeerTable:
    """The peers of a node, in numbered slots. Iteration visits only the used slots."""

    def __init__(self, size: int) -> None:
        self.group_sent = 0.0
        """Time of the last multicast datagram."""
        self.changed: deque[Peer] = deque()
        """Peers that housekeeping has to look at, possibly more than once."""
        self._size = size
        self._slots: Slots[Peer] = Slots()
        self._by_id: dict[bytes, Peer] = {}
        self._by_address: dict[Hashable, Peer] = {}

    def __len__(self) -> int:
        return len(self._slots)

    def __iter__(self) -> Iterator[Peer]:
        return iter(self._slots.all())

    def last_sent(self, peer: Peer) -> float:
        """Return the time of the last datagram that was meant to reach a peer."""
        return max(peer.sent, self.group_sent) if peer.in_group else peer.sent

    def at(self, index: int) -> Peer | None:
        """Return the peer in a slot."""
        return self._slots.get(index)

    def by_id(self, peer_id: bytes) -> Peer | None:
        """Return the peer with this ID."""
        return self._by_id.get(peer_id)

    def by_address(self, address: Hashable) -> Peer | None:
        """Return the peer with this source address."""
        return self._by_address.get(address)

    def add(self, address: Hashable, session: int) -> Peer | None:
        """Add a peer, taking over the address from any other peer. Return None if all slots are used."""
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
        """Remove a peer from the ID and address indexes, but keep its slot."""
        self._forget_address(peer)
        if self._by_id.get(peer.peer_id) is peer:
            del self._by_id[peer.peer_id]

    def remove(self, peer: Peer) -> None:
        """Free the peer's slot."""
        self.detach(peer)
        self._slots.remove(peer.index)

    def _forget_address(self, peer: Peer) -> None:
        if self._by_address.get(peer.address) is peer:
            del self._by_address[peer.address]
