"""The receive path: authenticates and decodes incoming datagrams and returns the replies to send."""

from collections.abc import Callable, Hashable, Iterator, Sequence
from itertools import groupby
from math import inf
from operator import itemgetter
from typing import Any, cast

from forebay.protocols.conduit.access.gate import Gate
from forebay.protocols.conduit.authenticator import Authenticator
from forebay.protocols.conduit.datagram_dispatcher import AddressedDatagram, DatagramDispatcher
from forebay.protocols.conduit.reliability.receive_manager import ReceiveManager
from forebay.protocols.conduit.reliability.transmit_manager import TransmitManager
from forebay.protocols.conduit.session.peer import Peer, PeerState
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.session.session_manager import AddressedMessage, SessionManager
from forebay.protocols.conduit.wire.authentication import OWN, REPLAYED, WRONG_HASH, Rejection
from forebay.protocols.conduit.wire.decoder import decode
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS
from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.conduit.wire.messages import (
    Accept,
    AckNack,
    Close,
    Data,
    DiscardAck,
    Fragment,
    FragmentRun,
    Hello,
    KeepAlive,
    Message,
    NumberedMessage,
    Open,
    Ping,
    Pong,
    Scout,
    SelectiveAck,
    Synch,
)

STATE_CHANGING = frozenset({Hello, Open, Accept, Close, KeepAlive})
"""The types of messages that can change a session's state.

After receiving one, the node wakes its periodic housekeeping step, which acts on the change.
"""
RESCOUT_INTERVAL = 0.1
"""Minimum seconds between the discovery messages (SCOUT) sent in reply to wrongly signed datagrams."""
NOT_CONTACTED = "refused because this node accepts only its own peers: add it to `peers`, or set `listen`"
SESSION_MESSAGES = STATE_CHANGING | {Scout, Ping, Pong}
SESSIONLESS = frozenset({Scout, Hello, Open, Close, Ping})
"""The message types that a peer may send without having a session.

Receiving one does not show that the peer still has its session, so it does not resume a suspended session.
"""
NOT_LOOPBACK = Rejection("its sender is not on loopback")
MAX_RUN_BYTES = 64 << 10
"""Maximum total bytes of consecutive datagrams that are processed together and acknowledged once.

The limit keeps that acknowledgement from being delayed for too long.
"""


class DatagramReceiver:
    """Authenticates, decodes and processes incoming datagrams.

    Unless `gate` is set, several threads may use it at once. It shares no packet buffer with the code that sends
    datagrams.
    """

    def __init__(
        self,
        number_bits: int,
        sessions: SessionManager,
        transmission: TransmitManager,
        reception: ReceiveManager,
        dispatch: DatagramDispatcher,
        wake: Callable[[], None],
        authenticator: Authenticator | None = None,
        *,
        loopback_only: bool = False,
    ) -> None:
        """Create a receiver. If an `authenticator` is given, it checks the signatures of incoming datagrams.

        `wake` is called after a session changes, to make the node run its timers and act on the change.
        """
        self.malformed = 0
        """Datagrams that could not be fully decoded."""
        self.unexpected = 0
        """Conduit messages from addresses without a session."""
        self.gate: Gate | None = None
        """The access control for devices, which are peers with their own identity and permissions.

        It is None if the node has no devices. If it is set, only one thread may call `receive`.
        """
        self._number_bits = number_bits
        self._sessions = sessions
        self._transmission = transmission
        self._reception = reception
        self._dispatch = dispatch
        self._wake = wake
        self._authenticator = authenticator
        self._loopback_only = loopback_only
        self._scouted_at = -inf

    def receive(self, datagrams: Sequence[tuple[bytes, Hashable]], now: float) -> Iterator[list[AddressedDatagram]]:
        """Process datagrams, each with its source, and yield the replies as they arise."""
        if self._loopback_only:
            datagrams = self._from_loopback(datagrams)
        if self.gate is not None:
            return self._receive_gated(self.gate, datagrams, now)
        if self._authenticator is not None:
            return self._receive_signed(self._authenticator, datagrams, now)
        return self._receive_verified(datagrams, now)

    def _from_loopback(self, datagrams: Sequence[tuple[bytes, Hashable]]) -> Sequence[tuple[bytes, Hashable]]:
        """Return the datagrams that come from a loopback address, and report the other senders."""
        refused = {source for source in {source for _, source in datagrams} if not _is_loopback(source)}
        for source in refused:
            self._report(NOT_LOOPBACK, source)
        return [item for item in datagrams if item[1] not in refused] if refused else datagrams

    def _receive_signed(
        self, authenticator: Authenticator, datagrams: Sequence[tuple[bytes, Hashable]], now: float
    ) -> Iterator[list[AddressedDatagram]]:
        authentic, replies = self._verify(authenticator, datagrams, now)
        yield replies
        yield from self._receive_verified(authentic, now)

    def _receive_gated(
        self, gate: Gate, datagrams: Sequence[tuple[bytes, Hashable]], now: float
    ) -> Iterator[list[AddressedDatagram]]:
        """Authenticate and process datagrams on a node that accepts devices, and yield the replies.

        Datagrams are authenticated as they are processed, and not all in advance. An earlier datagram in the batch may
        open the session that identifies the sender of a later one.
        """
        verified = (gate.verify(datagram, source) for datagram, source in datagrams)
        for (source, device), group in groupby(verified, itemgetter(0, 1)):
            authentic: list[tuple[bytes, Hashable]] = []
            for _, _, content in group:
                if not isinstance(content, Rejection):
                    authentic.append((content, source))
                elif content is OWN and device is None:
                    yield self._answer_own(source, now)
                else:
                    self._report(content, source)
            if authentic and gate.enter(source, device):
                self._sessions.sender = device
                yield from self._receive_verified(authentic, now)

    def _receive_verified(
        self, datagrams: Sequence[tuple[bytes, Hashable]], now: float
    ) -> Iterator[list[AddressedDatagram]]:
        position = 0
        while position < len(datagrams):
            datagram, source = datagrams[position]
            replies, last = self._receive_one(datagram, source, now)
            yield replies
            position += 1
            if position < len(datagrams) and isinstance(last, (Data, Fragment)) and last.reliable:
                count, replies = self._receive_run(last, _following(datagrams, position, source), source, now)
                yield replies
                position += count

    def receive_part(self, source: Hashable, now: float) -> list[AddressedDatagram]:
        """Keep a session alive while a large TCP frame is still arriving, and return the datagrams to send.

        If the frame is slow, its sender gets a PONG as a sign of life.
        """
        peer = self._sessions.peers.by_address(source)
        if peer is None or not peer.hear_part(now):
            return []
        return self._dispatch.addressed([AddressedMessage(Pong(0), source, peer.peer_id)], now)

    def _verify(
        self, authenticator: Authenticator, datagrams: Sequence[tuple[bytes, Hashable]], now: float
    ) -> tuple[list[tuple[bytes, Hashable]], list[AddressedDatagram]]:
        """Check the signatures of incoming datagrams, and return two lists.

        The first has the content and source of each valid datagram. The second has the replies to send to the senders
        of rejected ones.
        """
        authentic: list[tuple[bytes, Hashable]] = []
        replies: list[AddressedDatagram] = []
        for datagram, source in datagrams:
            verified = authenticator.verify(datagram)
            if verified is OWN:
                replies += self._answer_own(source, now)
            elif isinstance(verified, Rejection):
                replies += self._refuse(verified, source, now)
            else:
                authentic.append((verified, source))
        return authentic, replies

    def _answer_own(self, source: Hashable, now: float) -> list[AddressedDatagram]:
        with self._sessions.lock:
            addressed = self._sessions.on_own_datagram(source)
        return self._dispatch.addressed(addressed, now)

    def _report(self, refused: Rejection, source: Hashable) -> None:
        if refused is not REPLAYED:
            cause = f"a datagram was refused: {refused.reason}"
            self._sessions.problems.record(ProblemKind.AUTHENTICATION, source, b"", cause)

    def _receive_run(
        self, previous: Data | Fragment, datagrams: Iterator[bytes], source: Hashable, now: float
    ) -> tuple[int, list[AddressedDatagram]]:
        """Process datagrams in bulk for as long as they continue the sequence of the message `previous`.

        Return how many datagrams were processed, and the acknowledgements to send.
        """
        peer = self._sessions.peers.by_address(source)
        if peer is None or not peer.enter():
            return 0, []
        try:
            count, answers = self._reception.continued(peer, previous, datagrams, now)
            return count, self._dispatch.answers(peer, answers, now)
        finally:
            self._leave(peer)

    def _receive_one(
        self, datagram: bytes, source: Hashable, now: float
    ) -> tuple[list[AddressedDatagram], Message | None]:
        """Decode and process a single datagram of any type.

        Return the replies to send, and the datagram's last message. That message is None if the sender has no session,
        if no message was decoded, or if the datagram was recognized as the peer's usual keepalive without being
        decoded.
        """
        peer = self._sessions.peers.by_address(source)
        if peer and datagram == peer.keepalive and peer.connected:
            # This shortcut handles all that an idle fleet sends.
            peer.hear(now)
            return [], None
        # An unknown address may be a peer with long sequence numbers that has moved.
        bits = (peer.number_bits or self._number_bits) if peer and peer.peer_id else LONG_NUMBER_BITS
        messages, malformed = decode(datagram, bits, peer.long_conduit if peer else -1)
        # The rest of a damaged datagram is recovered like a lost one.
        self.malformed += malformed is not None
        if peer is None or not peer.enter():
            return self._handle_unknown(messages, source, now), None
        try:
            if not peer.suspended:
                peer.hear(now)
            elif any(type(message) not in SESSIONLESS for message in messages):
                peer.hear(now)
                self._wake()
            sent = self._handle(peer, messages, source, now)
        finally:
            self._leave(peer)
        return sent, messages[-1] if messages else None

    def _leave(self, peer: Peer) -> None:
        peer.leave()
        if peer.state is not PeerState.ESTABLISHED:
            self._wake()

    def _refuse(self, refused: Rejection, source: Hashable, now: float) -> list[AddressedDatagram]:
        """Handle a datagram that failed authentication, and return a discovery message (SCOUT) if it may help.

        The failure is reported, unless the datagram is only a replayed one.

        A signature covers the receiver's peer ID. A sender that has no session and a wrong signature may therefore
        still be using this node's ID from before a restart. The SCOUT tells it the new ID.
        """
        self._report(refused, source)
        if refused is not WRONG_HASH or now - self._scouted_at < RESCOUT_INTERVAL:
            return []
        if self._sessions.peers.by_address(source) is not None:
            return []
        self._scouted_at = now
        return self._dispatch.addressed([AddressedMessage(self._sessions.scout_message(), source)], now)

    def _handle(self, peer: Peer, messages: Sequence[Message], source: Hashable, now: float) -> list[AddressedDatagram]:
        sent: list[AddressedDatagram] = []
        position = 0
        while position < len(messages) and peer.state is PeerState.ESTABLISHED:
            message = messages[position]
            if type(message) in SESSION_MESSAGES:
                # Any other PONG answers a PING to another address, and says nothing about the session's.
                if type(message) is Pong and message.hash == 0:
                    peer.record_answer(now)
                sent += self._handle_session(message, source, now)
            elif isinstance(message, (AckNack, SelectiveAck, DiscardAck)):
                peer.record_answer(now)
                sent += self._dispatch.outgoing(self._transmission.acknowledge(peer, message, now), now)
            elif isinstance(message, Synch):
                sent += self._handle_synch(peer, message, now)
            elif isinstance(message, FragmentRun):
                sent += self._dispatch.answers(peer, self._reception.fragment_run(peer, message, now), now)
            else:
                run = _run(cast("Sequence[NumberedMessage]", messages), position)
                sent += self._dispatch.answers(peer, self._reception.numbered(peer, run, now), now)
                position += len(run) - 1
            position += 1
        return sent

    def _handle_synch(self, peer: Peer, message: Synch, now: float) -> list[AddressedDatagram]:
        answers, doubtful = self._reception.synch(peer, message, now)
        sent = self._dispatch.answers(peer, answers, now)
        if doubtful:
            # A peer that does not know this node responds by opening a session.
            sent += self._dispatch.addressed([self._sessions.keepalive_message(peer.address)], now)
        return sent

    def _handle_unknown(self, messages: Sequence[Message], source: Hashable, now: float) -> list[AddressedDatagram]:
        """Handle messages from an address that has no session, and return the replies.

        Session messages are processed as usual. Any other message shows that the sender believes that it has a session,
        so this node starts to open one.
        """
        if not self._sessions.admits(source):
            self._sessions.problems.record(ProblemKind.ACCESS_DENIED, source, b"", NOT_CONTACTED)
            self._wake()
            return []
        sent: list[AddressedDatagram] = []
        for message in messages:
            if type(message) in SESSION_MESSAGES:
                sent += self._handle_session(message, source, now)
            elif self._sessions.peers.by_address(source) is None:
                self.unexpected += 1
                with self._sessions.lock:
                    addressed = self._sessions.open_session(source, now)
                sent += self._dispatch.addressed(addressed, now, self._sessions.sender)
        return sent

    def _handle_session(self, message: Message, source: Hashable, now: float) -> list[AddressedDatagram]:
        device = self._sessions.sender
        if self.gate and not self.gate.admits(message, source, device):
            return []
        with self._sessions.lock:
            addressed = self._answer_session(message, source, now)
        if self._sessions.peers.changed:
            self._wake()
        return self._dispatch.addressed(addressed, now, device)

    def _answer_session(self, message: Message, source: Hashable, now: float) -> list[AddressedMessage]:
        sessions = self._sessions
        if type(message) in STATE_CHANGING:
            self._wake()
        match message:
            case Scout():
                return sessions.on_scout(message, source, now)
            case Ping():
                peer = sessions.at(source)
                return [AddressedMessage(Pong(message.hash), source, peer.peer_id)] if peer else []
            case Pong():
                return sessions.on_pong(message, source)
            case Hello():
                return sessions.on_hello(message, source, now)
            case Open():
                return sessions.on_open(message, source, now)
            case Accept():
                return sessions.on_accept(message, source, now)
            case Close():
                return sessions.on_close(message, source)
            case KeepAlive():
                return sessions.on_keepalive(message, source, now)
            case _:
                return []


def _is_loopback(source: Any) -> bool:
    """Return whether a TCP locator or a UDP socket address, as the kernel formats it, is on loopback."""
    host: str = source.host if isinstance(source, Locator) else source[0]
    return host == "::1" or host.startswith(("127.", "::ffff:127."))


def _following(datagrams: Sequence[tuple[bytes, Hashable]], first: int, source: Hashable) -> Iterator[bytes]:
    """Yield datagrams from the index `first` onward, for as long as they come from the address `source`.

    Stop before their total size exceeds `MAX_RUN_BYTES`.
    """
    size = 0
    for position in range(first, len(datagrams)):
        datagram, other = datagrams[position]
        size += len(datagram)
        if other != source or size > MAX_RUN_BYTES:
            return
        yield datagram


def _run(messages: Sequence[NumberedMessage], position: int) -> Sequence[NumberedMessage]:
    """Return the next group of messages that can be processed together, starting at `messages[position]`.

    They have the same type and channel number, and are either all reliable or all unreliable.
    """
    first, stop = messages[position], position + 1
    kind, conduit, reliable = type(first), first.conduit, first.reliable
    while stop < len(messages):
        other = messages[stop]
        if type(other) is not kind or other.conduit != conduit or other.reliable != reliable:
            break
        stop += 1
    return messages[position:stop] if position or stop < len(messages) else messages
