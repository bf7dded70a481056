"""A queue of messages to send and events to report, which result from handling declarations.

Any thread may add to it. The thread that runs the node's timers carries out the queued actions.
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Protocol

from forebay.protocols.conduit.declarations.events import DeclarationEvent
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.item_encoder import Unnumbered
from forebay.protocols.conduit.session.peer import Peer, PeerState
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.subscribers import Guard
from forebay.protocols.conduit.wire.extras import Extra, Extras, needed_for
from forebay.protocols.conduit.wire.messages import Declaration, Declare, Message


class DeclarationHost(Protocol):
    """The interface through which the code that handles declarations uses its node, for example to send.

    Any thread may call the methods `agreement`, `report` and `wake`.
    """

    def send(self, peer: Peer, messages: Sequence[Unnumbered], now: float) -> None:
        """Send messages on the channel that leads only to this peer. They follow all messages sent there earlier."""
        ...

    def check(self, peer: Peer, message: Unnumbered) -> None:
        """Raise `SampleTooLargeError` if the message is too large for the peer."""
        ...

    def has_room(self, peer: Peer) -> bool:
        """Return whether the channel to the peer can take more control messages, such as declarations.

        It cannot while earlier control messages are waiting for space in its transmit window.
        """
        ...

    def mark(self, peer: Peer, now: float, *, unicast: bool = False) -> Barrier:
        """Send all data that is queued for a peer, and return a `Barrier` that tells when it is acknowledged.

        With `unicast`, only the data on the peer's unicast channel is included.
        """
        ...

    def admits(self, guard: Guard) -> bool:
        """Return whether the transmit windows have space for the samples that a subscriber's handler will publish.

        `guard` lists those samples as pairs of publisher number and payload size.
        """
        ...

    def undelivered(self, rid: int) -> int:
        """Return how many local samples of a resource are waiting for local subscribers."""
        ...

    def agreement(self, peer: Peer) -> Extras:
        """Return the protocol extensions negotiated with the peer."""
        ...

    def emit(self, event: DeclarationEvent) -> None:
        """Tell the application that runs this node about a change to a declaration."""
        ...

    def report(self, peer: Peer, kind: ProblemKind, cause: str) -> None:
        """Record a problem with a peer."""
        ...

    def wake(self) -> None:
        """Schedule housekeeping."""
        ...


class DeferredActions:
    """A first-in, first-out queue of work, such as sending a message or reporting an event, to be done later.

    The thread that runs the node's timers carries out the queued work.
    """

    def __init__(self, host: DeclarationHost) -> None:
        self._host = host
        self._todo: deque[Callable[[float], None]] = deque()
        self._early: list[Callable[[float], None]] = []

    def send(self, peer: Peer, *messages: Unnumbered) -> bool:
        """Queue messages for a peer. If any needs a protocol extension that it lacks, queue none and return False."""
        if not self.agrees(peer, *messages):
            return False
        self.defer(lambda now: self._send(peer, messages, now))
        return True

    def agrees(self, peer: Peer, *messages: Message) -> bool:
        """Return whether the protocol extensions that these messages need were negotiated with the peer."""
        offered = self._host.agreement(peer).offered
        return not any(needed_for(message) & ~offered for message in messages)

    def knows_selections(self, peer: Peer) -> bool:
        """Return whether a peer supports selections: numeric IDs that one node defines for a URI pattern.

        Such a peer also accepts that the same ID can mean different URIs on different nodes.
        """
        return Extra.QUERIES in self._host.agreement(peer).offered

    def declare(self, peer: Peer, declarations: Iterable[Declaration], *, committed: bool = True) -> bool:
        """Queue one DECLARE message with these declarations for a peer, and return True.

        If they need a protocol extension that the peer lacks, queue nothing and return False.
        """
        return self.send(peer, Declare(0, False, committed, 0, tuple(declarations)))

    def check(self, peer: Peer, message: Unnumbered) -> None:
        """Raise `SampleTooLargeError` if the message is too large for the peer."""
        self._host.check(peer, message)

    def report(self, peer: Peer, kind: ProblemKind, cause: str) -> None:
        """Record a problem with a peer."""
        self._host.report(peer, kind, cause)

    def emit(self, event: DeclarationEvent) -> None:
        """Queue an event that tells the application running this node about a change to a declaration."""
        self.defer(lambda _: self._host.emit(event))

    def defer(self, action: Callable[[float], None]) -> None:
        """Queue a function for the node's timer thread to call soon. It is passed the current time."""
        self._todo.append(action)
        self._host.wake()

    def wake(self) -> None:
        """Ask the node to run its timers and queued actions as soon as possible."""
        self._host.wake()

    def run(self, now: float) -> None:
        """Run all queued actions."""
        while self._todo:
            self._todo.popleft()(now)
        early, self._early = self._early, []
        for action in early:
            self.defer(action)

    def _send(self, peer: Peer, messages: Sequence[Unnumbered], now: float) -> None:
        if peer.state is not PeerState.ESTABLISHED:
            return
        if peer.announced:
            self._host.send(peer, messages, now)
        else:
            # The peer sent a message before housekeeping created its conduit.
            self._early.append(lambda later: self._send(peer, messages, later))
