"""Receiver side of all conduits: passes numbered messages from peers to subscribers and to the declaration layer."""

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from itertools import islice
from math import inf
from typing import Protocol, cast

from forebay.protocols.conduit.reliability.ack_holds import AckHolds, Hold
from forebay.protocols.conduit.reliability.discards import Discard
from forebay.protocols.conduit.reliability.reassembly import ReassemblyManager
from forebay.protocols.conduit.reliability.receive import ReceiveConduit
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.reliability.settings import (
    DEFAULT_REORDER_SAMPLES,
    GROWN_WINDOW_BYTES,
    GROWN_WINDOW_SAMPLES,
)
from forebay.protocols.conduit.reliability.withdrawals import Withdrawals
from forebay.protocols.conduit.session.identity import session_incarnation
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.problems import ProblemKind, Report
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.subscribers import Delivery, Guard, Recipients, may_overflow, offer, take_or_discard
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.messages import (
    AckNack,
    Acknowledgement,
    BatchData,
    CloseReason,
    ConduitClose,
    Data,
    Declare,
    Fragment,
    FragmentRun,
    Migrate,
    NumberedMessage,
    SelectiveAck,
    Synch,
    WriteData,
)
from forebay.protocols.conduit.wire.runs import read_fragment_run, read_sample_run


class MessageSink(Protocol):
    """The interface through which received messages reach the code that manages declarations and subscriptions."""

    def recipients(self, peer: Peer, sample: Data | WriteData) -> Recipients:
        """Return the local subscribers of a sample."""
        ...

    def allows(self, peer: Peer, sample: Data | WriteData, uri: str) -> bool:
        """Return whether a device may publish a sample that has this URI. A refusal is reported."""
        ...

    def agrees(self, peer: Peer, message: NumberedMessage) -> bool:
        """Return whether the protocol extensions that this message needs were negotiated with the peer."""
        ...

    def receive(self, peer: Peer, message: NumberedMessage, now: float) -> bool:
        """Handle a peer's message other than a sample, such as a declaration or a query.

        Return False to refuse it for now, so that the peer sends it again.
        """
        ...


class ReceiveManager:
    """Receives messages on all incoming channels, passes them to subscribers, and builds the acknowledgements.

    It keeps a `ReceiveConduit` for each peer and channel number, which is created on first use.
    """

    def __init__(
        self,
        settings: NodeSettings,
        declarations: MessageSink,
        admits: Callable[[Guard], bool],
        report: Report = lambda *_: None,
    ) -> None:
        """Create the receiver for all incoming channels of a node.

        A subscriber may publish samples of its own when it receives one. The callback `admits` returns whether those
        writes would fit into the transmit windows.
        """
        self.ignored = 0
        """Number of messages ignored because their channel number is too high.

        Messages that are processed together count once.
        """
        self.refused = 0
        """Number of refusals by subscribers. Reliable samples that are refused together count once."""
        self.is_closing = False
        """Whether this node is shutting down.

        If a local subscriber then refuses a sample, the node does not offer it again. It tells the sender that the
        sample is lost. This applies only to a sender that supports loss reports (`Extra.LOSSES`).
        """
        self.reassembly = ReassemblyManager(settings)
        self.holds = AckHolds()
        self.withdrawals = Withdrawals()
        self.discards: deque[Discard] = deque()
        """Pending reports about received samples that were discarded because no local subscriber got them.

        This node makes these reports itself, because the samples' senders do not support discard reports.
        """
        self._settings = settings
        self._declarations = declarations
        self._admits = admits
        self._report = report
        self._conduits: dict[Peer, dict[int, ReceiveConduit]] = {}
        self._earlier: dict[Hashable, dict[int, ReceiveConduit]] = {}
        """The state of the incoming channels of peers whose sessions have ended.

        A peer that reconnects without having restarted continues its sequence numbers, so its state is used again.
        """
        self._late: dict[tuple[Peer, int], ReceiveConduit] = {}
        """The incoming channels that have a delayed retransmission request to send."""

    @property
    def lost(self) -> int:
        """Number of reliable samples on the current channels that never arrived and can no longer be retransmitted."""
        return sum(conduit.lost for conduits in list(self._conduits.values()) for conduit in list(conduits.values()))

    def numbered(self, peer: Peer, messages: Sequence[NumberedMessage], now: float) -> list[Acknowledgement]:
        """Deliver a peer's sequence-numbered messages, and return the acknowledgements to send.

        All the messages must be on one channel, and be either all reliable or all unreliable.
        """
        first = messages[0]
        conduit = self._conduit(peer, first.conduit)
        if conduit is None or not conduit.busy.acquire(blocking=False):
            return []
        try:
            if first.reliable:
                self._deliver(peer, conduit, conduit.arrive(messages), now)
            else:
                self._deliver_unreliable(peer, conduit, conduit.fresh(messages), now)
        finally:
            conduit.busy.release()
        if not first.reliable:
            return []
        asked = messages[-1].s or any(message.s for message in messages)
        return self._answer_or_end(peer, first.conduit, conduit, now, asked=asked)

    def fragment_run(self, peer: Peer, run: FragmentRun, now: float) -> list[Acknowledgement]:
        """Process a message with several fragments of one sample, and return the acknowledgements to send."""
        conduit = self._conduit(peer, run.conduit)
        if conduit is None or not conduit.busy.acquire(blocking=False):
            return []
        try:
            self._receive_run(peer, conduit, run, now)
        finally:
            conduit.busy.release()
        return self._answer_or_end(peer, run.conduit, conduit, now, asked=run.s)

    def _answer_or_end(
        self, peer: Peer, number: int, conduit: ReceiveConduit, now: float, *, asked: bool
    ) -> list[Acknowledgement]:
        answers = self._answer(peer, number, conduit, now, asked=asked or conduit.closed)
        if conduit.closed:
            self._end(peer, number)
        return answers

    def continued(
        self, peer: Peer, previous: Data | Fragment, datagrams: Iterable[bytes], now: float
    ) -> tuple[int, list[Acknowledgement]]:
        """Process datagrams in bulk while they continue the sequence of the reliable message `previous`.

        Return how many datagrams were processed, and the acknowledgements to send. The datagrams are acknowledged
        together rather than one by one.
        """
        sample = previous.chunk if isinstance(previous, Fragment) else previous
        if not isinstance(sample, Data) or sample.prid is not None:
            return 0, []
        if may_overflow(self._declarations.recipients(peer, sample).subscriptions):
            return 0, []
        conduit = self._conduits.get(peer, {}).get(sample.conduit)
        if conduit is None or not conduit.busy.acquire(blocking=False):
            return 0, []
        try:
            if not conduit.continues(sample.number):
                return 0, []
            if isinstance(previous, Fragment):
                count, asked = self._continue_fragments(peer, conduit, previous, sample, datagrams)
            else:
                count, asked = self._continue_samples(peer, conduit, sample, datagrams)
        finally:
            conduit.busy.release()
        if not count:
            return 0, []
        return count, self._answer(peer, sample.conduit, conduit, now, asked=asked)

    def synch(self, peer: Peer, message: Synch, now: float) -> tuple[list[Acknowledgement], bool]:
        """Process a SYNCH, the message in which a sender announces its sequence numbers.

        Return the acknowledgements to send, and whether the numbers contradict what was received, so that the session
        may be stale.
        """
        conduit = self._conduit(peer, message.conduit)
        if conduit is None or not message.reliable or not conduit.busy.acquire(blocking=False):
            return [], False
        try:
            if peer.remote_session is None and message.number == (message.unacked or 0):
                # A zhe program that numbers from 0 has restarted.
                conduit.forget_earlier_session()
            agrees = conduit.synch(message.number, message.unacked or 0, now)
            if peer.acknowledges_selectively(message.conduit):
                # The sender does not repeat a refused sample that is buffered here.
                self._deliver(peer, conduit, conduit.arrive(()), now)
        finally:
            conduit.busy.release()
        return self._answer(peer, message.conduit, conduit, now, asked=message.s, synch=True), not agrees

    def acknowledge_all(self, peer: Peer, now: float) -> list[Acknowledgement]:
        """Return an acknowledgement for each of a peer's conduits."""
        conduits = list(self._conduits.get(peer, {}).items())
        return [
            answer for number, conduit in conduits for answer in self._answer(peer, number, conduit, now, asked=True)
        ]

    def release(self, hold: Hold) -> list[tuple[Peer, Acknowledgement]]:
        """Record that a subscriber has stored its samples, and return the acknowledgements that waited for that."""
        due = [(peer, answer) for peer, answer in self.holds.release(hold) if peer.connected]
        for peer, answer in due:
            if conduit := self._conduits.get(peer, {}).get(answer.conduit):
                conduit.acknowledged = answer
        return due

    def housekeep(self, now: float) -> list[tuple[Peer, Acknowledgement]]:
        """Return the delayed retransmission requests that are now due."""
        self.reassembly.housekeep(now)
        found = []
        for (peer, number), conduit in list(self._late.items()):
            if conduit.nack_due <= now:
                del self._late[peer, number]
                found += [(peer, answer) for answer in self._answer(peer, number, conduit, now)]
        return found

    def due(self) -> float:
        """Return the time of the receive side's next timer, such as a delayed retransmission request."""
        if self.discards:
            return -inf
        late = min(conduit.nack_due for conduit in conduits) if (conduits := list(self._late.values())) else inf
        return min(late, self.reassembly.due())

    def remove_peer(self, peer: Peer) -> None:
        """Remove the conduits of a peer whose session ended."""
        conduits = self._conduits.pop(peer, {})
        for number in conduits:
            self._late.pop((peer, number), None)
        self.reassembly.remove_peer(peer)
        self._remember(peer, conduits)

    def _conduit(self, peer: Peer, number: int) -> ReceiveConduit | None:
        conduits = self._conduits.get(peer) or self._conduits_for(peer)
        conduit = conduits.get(number)
        if conduit is None and number < self._settings.conduits_in:
            conduit = conduits[number] = self._new_conduit(peer, number)
        if conduit is None:
            self.ignored += 1
            cause = (
                f"its conduit {number} is ignored, as the limit is {self._settings.conduits_in}: raise limits.conduits"
            )
            self._report(peer, ProblemKind.CONDUIT_LIMIT, cause)
        return conduit

    def _new_conduit(self, peer: Peer, number: int) -> ReceiveConduit:
        settings = self._settings.unicast
        held, nbytes = settings.reorder_samples, max(settings.growth_limit, GROWN_WINDOW_BYTES)
        if peer.acknowledges_selectively(number) and held >= DEFAULT_REORDER_SAMPLES:
            held = GROWN_WINDOW_SAMPLES
        conduit = ReceiveConduit(
            SequenceSpace(peer.bits(number) or settings.number_bits), held, settings.round_trip, nbytes
        )
        if peer.client:
            # A client starts at 0, and sends no SYNCH until an acknowledgement is overdue.
            conduit.synch(0, 0, 0.0)
        return conduit

    def _conduits_for(self, peer: Peer) -> dict[int, ReceiveConduit]:
        if peer not in self._conduits:
            # The session that this one replaces may not have been removed yet.
            for before in [other for other in self._conduits if other.peer_id == peer.peer_id]:
                self._remember(before, self._conduits[before])
            self._conduits[peer] = self._earlier.pop(_incarnation_key(peer), {})
        return self._conduits[peer]

    def _remember(self, peer: Peer, conduits: dict[int, ReceiveConduit]) -> None:
        """Save the state of a peer's incoming multicast channels when its session ends.

        If the peer reconnects without having restarted, its sequence numbers continue where they stopped.
        """
        if not conduits:
            # Keep what an earlier session left.
            return
        unicast = 0 if peer.client else peer.extras.conduits or len(self._settings.multicast)
        continued = [number for number in conduits if number != unicast and not peer.acknowledges_selectively(number)]
        kept = {number: conduits[number].successor() for number in continued}
        while len(self._earlier) >= self._settings.session.max_peers:
            del self._earlier[next(iter(self._earlier))]
        self._earlier[_incarnation_key(peer)] = kept

    def _answer(
        self, peer: Peer, number: int, conduit: ReceiveConduit, now: float, *, asked: bool = False, synch: bool = False
    ) -> list[Acknowledgement]:
        answer: AckNack | SelectiveAck | None
        if peer.acknowledges_selectively(number):
            answer = conduit.selective_answer(number, asked=asked, synch=synch)
        else:
            reply = conduit.answer(now, asked=asked, synch=synch, round_trip=peer.round_trip)
            answer = None if reply is None else AckNack(number, reply.number, reply.mask)
            if conduit.nack_due < inf:
                self._late[peer, number] = conduit
        if answer is None:
            return []
        complete = conduit.with_discards(answer) if conduit.discarded else answer
        if not self.holds.withhold(peer, complete):
            conduit.acknowledged = complete
            return [complete]
        report = conduit.arrival_report(answer) if isinstance(answer, SelectiveAck) else None
        return [] if report is None else [report]

    def _deliver(self, peer: Peer, conduit: ReceiveConduit, ready: Sequence[NumberedMessage], now: float) -> None:
        position = 0
        while position < len(ready):
            run = _run(ready, position)
            self.holds.delivering = peer.peer_id, run[0].conduit
            try:
                accepted = self._deliver_run(peer, conduit, run, conduit.taken, now)
            finally:
                self.holds.delivering = None
            # Accept immediately, so that nothing is redelivered if the next handler raises.
            conduit.accept(len(run), accepted)
            position += accepted
            if accepted < len(run):
                self._keep_refused(peer, conduit, ready[position:])
                return

    def _continue_samples(
        self, peer: Peer, conduit: ReceiveConduit, previous: Data, datagrams: Iterable[bytes]
    ) -> tuple[int, bool]:
        """Deliver the datagrams that directly follow the sample `previous`, until a subscriber refuses one.

        Return the number of datagrams processed, and whether any of them requests an acknowledgement. Each datagram is
        passed to subscribers separately. A subscriber may republish what it gets in one write, and a larger batch might
        not fit into its transmit window.
        """
        count, asked = 0, False
        self.holds.delivering = peer.peer_id, previous.conduit
        try:
            for payloads, asks in read_sample_run(datagrams, previous, conduit.mask):
                if not count:
                    self.reassembly.interrupted(peer, previous.conduit, reliable=True)
                count += 1
                asked |= asks
                conduit.arrive_in_order(len(payloads))
                accepted = self._deliver_samples(peer, conduit, previous, payloads[:], conduit.taken)
                conduit.accept(len(payloads), accepted)
                if conduit.refused:
                    rest = enumerate(payloads[accepted:], conduit.expected)
                    refused = [previous._replace(number=at & conduit.mask, payload=payload) for at, payload in rest]
                    self._keep_refused(peer, conduit, refused)
                    break
        finally:
            self.holds.delivering = None
        return count, asked

    def _continue_fragments(
        self, peer: Peer, conduit: ReceiveConduit, previous: Fragment, chunk: Data, datagrams: Iterable[bytes]
    ) -> tuple[int, bool]:
        """Add the fragments that directly follow `previous` to their sample, except for its last fragment.

        Return the number of fragments added, and whether any of them requests an acknowledgement.
        """
        reassembly = self.reassembly.of(peer)
        inner = islice(datagrams, reassembly.inner_left(previous))
        chunks, asked = read_fragment_run(inner, previous.base, previous.total, chunk, conduit.mask)
        if count := len(chunks):
            self._add_inner(peer, conduit, previous, b"".join(chunks), count)
        return count, asked

    def _receive_run(self, peer: Peer, conduit: ReceiveConduit, run: FragmentRun, now: float) -> None:
        """Process a message that carries several fragments of one large sample.

        If the message arrives in order, all fragments between its first and last are added in one step.
        """
        first, inner = run.fragment(0, conduit.mask), run.length - 2
        self._deliver(peer, conduit, conduit.arrive([first]), now)
        done = 1
        if conduit.continues(first.number) and 0 < inner <= self.reassembly.of(peer).inner_left(first):
            done += inner
            chunks = memoryview(run.chunks.payload)[run.chunk_size : done * run.chunk_size]
            self._add_inner(peer, conduit, first, chunks, inner)
        rest = [run.fragment(index, conduit.mask) for index in range(done, run.length)]
        self._deliver(peer, conduit, conduit.arrive(rest), now)

    def _add_inner(
        self, peer: Peer, conduit: ReceiveConduit, previous: Fragment, chunks: bytes | memoryview, count: int
    ) -> None:
        conduit.arrive_in_order(count)
        self.reassembly.of(peer).add_inner(previous.conduit, chunks, count)
        conduit.accept(count, count)

    def _keep_refused(self, peer: Peer, conduit: ReceiveConduit, refused: Sequence[NumberedMessage]) -> None:
        """Count a subscriber's refusal, and buffer the refused samples if the channel uses selective acks.

        The sender on such a channel does not retransmit samples that are buffered here. They are offered to the
        subscriber again from the buffer.
        """
        self.refused += 1
        if peer.acknowledges_selectively(refused[0].conduit):
            conduit.hold(refused)

    def _deliver_unreliable(
        self, peer: Peer, conduit: ReceiveConduit, fresh: Sequence[NumberedMessage], now: float
    ) -> None:
        """Pass unreliable samples to the local subscribers.

        A sample that a subscriber refuses is dropped rather than retried.
        """
        position = 0
        while position < len(fresh):
            run = _run(fresh, position)
            accepted = self._deliver_run(peer, conduit, run, set(), now)
            self.refused += accepted < len(run)
            position += min(accepted + 1, len(run))

    def _deliver_run(
        self, peer: Peer, conduit: ReceiveConduit, run: Sequence[NumberedMessage], taken: set[int], now: float
    ) -> int:
        first = run[0]
        if not isinstance(first, Fragment):
            self.reassembly.interrupted(peer, first.conduit, reliable=first.reliable)
        if not isinstance(first, (Data, WriteData)):
            return self._deliver_other(peer, conduit, first, taken, now)
        payloads = [sample.payload for sample in cast("Sequence[Data | WriteData]", run)]
        return self._deliver_samples(peer, conduit, first, payloads, taken)

    def _deliver_samples(
        self, peer: Peer, conduit: ReceiveConduit, like: Data | WriteData, payloads: list[bytes], taken: set[int]
    ) -> int:
        """Pass a peer's samples to the local subscribers, and return how many were accepted or discarded.

        The remaining samples were refused, and must be offered again later. `like` is a sample message that gives the
        resource ID or URI of all `payloads`, and says whether they are reliable.
        """
        subscriptions, rid, uri = self._declarations.recipients(peer, like)
        count = len(payloads)
        if peer.device and not self._declarations.allows(peer, like, uri):
            if like.reliable and Extra.DISCARDS not in peer.extras.offered:
                # The peer would take an acknowledgement for a delivery.
                peer.expire("the device sent a sample outside its rights", CloseReason.ERROR)
                return 0
            subscriptions = ()
        delivery = Delivery(peer.peer_id, rid, uri, payloads)
        if not like.reliable:
            self.refused += offer(delivery, subscriptions, self._admits)
            return count
        accepted, discarded = take_or_discard(delivery, subscriptions, self._admits, taken)
        # Samples with a second ID come from a history or a pull buffer, and no publisher waits for them.
        is_live = not isinstance(like, Data) or like.prid is None
        if self.is_closing and accepted + discarded < count and Extra.LOSSES in peer.extras.offered:
            taken.clear()
            if is_live:
                conduit.discard(accepted, count)
                conduit.has_given_up = True
            return count
        if not (discarded and is_live):
            return accepted + discarded
        # The group also carries the samples for other nodes, and zhe sends some that nobody has asked for.
        if Extra.DISCARDS in peer.extras.offered:
            if subscriptions or not peer.in_group or self.withdrawals.may_include(rid, uri):
                conduit.discard(accepted, count)
        elif subscriptions or (not peer.in_group and self.withdrawals.may_include(rid, uri)):
            self.discards.append(Discard(None, uri, discarded))
        return count

    def _deliver_other(
        self, peer: Peer, conduit: ReceiveConduit, message: NumberedMessage, taken: set[int], now: float
    ) -> int:
        if not isinstance(message, Declare) and not self._declarations.agrees(peer, message):
            # Close the session, as zhe does.
            reason = f"the peer sent a {type(message).__name__} message without negotiating the extension"
            peer.expire(reason, CloseReason.PROTOCOL)
            return 0
        match message:
            case Fragment():
                return self._deliver_fragment(peer, conduit, message, taken, now)
            case BatchData():
                return self._deliver_batch(peer, conduit, message, taken, now)
            case ConduitClose():
                conduit.closed = True
                return 1
            case Migrate():
                return int(self._migrate(peer, message))
            case _:
                return int(self._declarations.receive(peer, message, now))

    def _deliver_batch(self, peer: Peer, conduit: ReceiveConduit, batch: BatchData, taken: set[int], now: float) -> int:
        """Deliver the samples of a batch message. Return 1 if all were accepted, and otherwise 0.

        The whole batch has one sequence number, so it cannot be acknowledged in part. After a refusal, `conduit.part`
        records at which sample to continue.
        """
        samples, position = _unpacked(batch), conduit.part if batch.reliable else 0
        while position < len(samples):
            run = _run(samples, position)
            accepted = self._deliver_run(peer, conduit, run, taken, now)
            position += accepted
            if accepted < len(run):
                conduit.part = position
                return 0
        if batch.reliable:
            conduit.part = 0
        return 1

    def _deliver_fragment(
        self, peer: Peer, conduit: ReceiveConduit, fragment: Fragment, taken: set[int], now: float
    ) -> int:
        has_space, sample = self.reassembly.add(peer, fragment, now)
        if sample is None:
            return int(has_space)
        accepted = self._deliver_samples(peer, conduit, sample, [sample.payload], taken)
        if accepted:
            self.reassembly.delivered(peer, fragment)
        return accepted

    def _migrate(self, peer: Peer, message: Migrate) -> bool:
        """Handle a peer's announcement that it moves its traffic to another channel.

        Return False while messages on the old channel are still missing, so that the new channel cannot overtake them.
        """
        old = self._conduits[peer].get(message.old)
        if old is None or message.old == message.conduit:
            return True
        if not old.has_reached(message.reliable_next):
            return False
        if message.rid is None:
            self._end(peer, message.old)
        return True

    def _end(self, peer: Peer, number: int) -> None:
        """Reset the receive state of a channel that the peer has closed.

        The last received sequence number is kept, so that no sample is delivered twice if the peer reopens the channel.
        """
        conduits = self._conduits.get(peer, {})
        if number in conduits:
            conduits[number] = conduits[number].successor()
            self._late.pop((peer, number), None)


def _incarnation_key(peer: Peer) -> Hashable:
    """Return a key that identifies a peer's process, and changes when that process restarts.

    A device that runs the zhe C library does not announce restarts. Its address is used instead, because it usually
    gets another port when it restarts.
    """
    return peer.peer_id, peer.address if peer.remote_session is None else session_incarnation(peer.remote_session)


def _unpacked(batch: BatchData) -> Sequence[Data]:
    """Return the samples of a batch, each with the batch's sequence number."""
    prids = batch.prids or (None,) * len(batch.payloads)
    return [
        Data(batch.conduit, batch.reliable, batch.s, batch.number, batch.rid, prid, payload)
        for prid, payload in zip(prids, batch.payloads, strict=True)
    ]


def _run(ready: Sequence[NumberedMessage], position: int) -> Sequence[NumberedMessage]:
    """Return the next group of messages that can be delivered together, starting at `ready[position]`.

    A group is either consecutive samples of one resource, or a single message of another kind.
    """
    first = ready[position]
    if not isinstance(first, Data):
        return ready[position : position + 1]
    rid, prid, stop = first.rid, first.prid, position + 1
    while stop < len(ready) and isinstance(other := ready[stop], Data) and other.rid == rid and other.prid == prid:
        stop += 1
    return ready[position:stop] if position or stop < len(ready) else ready
