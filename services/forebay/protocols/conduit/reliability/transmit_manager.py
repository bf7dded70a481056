"""Sender side of all conduits: those to the multicast group, and those to single peers."""

from collections import Counter, deque
from collections.abc import Iterable, Sequence
from dataclasses import replace
from math import inf
from random import Random
from threading import RLock

from forebay.protocols.conduit.errors import UnknownPeerError
from forebay.protocols.conduit.reliability.publisher import Publisher
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss, Origin
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.transmit import Link, OutgoingDatagram, TransmitConduit
from forebay.protocols.conduit.reliability.writer import ConduitWriter
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.problems import ProblemKind, Report
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.wire.authentication import OVERHEAD
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.messages import Acknowledgement, DiscardAck
from forebay.protocols.congestion import CongestionController

CLOSING = "the peer was closing, and did not take them"


class TransmitManager:
    """Manages all outgoing channels (conduits) of a node, and finds them by ID.

    IDs from 0 upward are the multicast channels. All peers in the multicast group share one instance of each. A peer
    outside the group gets its own instance, with its own transmit window and sequence numbers. That instance carries
    only the samples that the peer subscribes to.

    Each peer also has a unicast channel, whose ID is `-index - 1` for the peer at `index` in the peer table. On the
    wire, all unicast channels use the number that follows the last multicast channel.

    A device that runs the zhe C library in client mode has a single channel, number 0, for all traffic.
    """

    def __init__(self, settings: NodeSettings, random: Random, report: Report = lambda *_: None) -> None:
        self.unicast_number = len(settings.multicast)
        """The channel number that a unicast channel has in datagrams.

        It is the first number after the multicast channels.
        """
        self.generation = 0
        """A counter that changes whenever a peer joins or leaves."""
        self.lost = 0
        """Number of reliable samples that were reported as lost for a subscribing peer.

        For example, the peer's session ended before it acknowledged them, or they could not be sent to it. A sample
        that several peers missed can be counted once for each of them.
        """
        self.losses: deque[DeliveryLoss] = deque()
        """A queue of reports about reliable samples that subscribers have missed.

        The node's periodic timer passes them on.
        """
        self.closing: deque[Peer] = deque()
        """The peers that have reported dropping samples because they are shutting down.

        A peer stays in this queue until the node has removed its subscriptions.
        """
        self._settings = settings
        self._overhead = OVERHEAD if settings.authentication else 0
        self._random = random
        self._report = report
        self._lock = RLock()
        self._multicast = [
            self._new_writer(number, conduit, Link(CongestionController(conduit.mtu), self._lock))
            for number, conduit in enumerate(settings.multicast)
        ]
        self._writers: dict[int, list[ConduitWriter]] = {}
        """For each peer index, the writers of the channels to that peer, ordered by channel number."""
        self._positions: dict[bytes, list[int]] = {}
        """The next sequence number of each multicast channel at the time a peer's session ended, by peer ID.

        If the peer reconnects, it expects the channels to continue from these numbers.
        """
        self._unreachable: dict[int, Peer] = {}
        """The peers that cannot be sent data at present, by their index in the peer table.

        Either their session is suspended by an outage, or their next datagram is too large for the network path.
        """
        self._retransmitted = 0
        """Total number of samples that were retransmitted on channels that have since been removed."""
        self._busy: dict[ConduitWriter, float] = {}
        """The channel writers that have data to send or to be acknowledged, each with its next due time.

        The times are cached, because a node may have hundreds of writers and only a few of them change at a time.
        """
        self._changed: dict[ConduitWriter, None] = {}
        """The writers of the outgoing channels that may have changed. Their next timer must be recomputed."""
        self._full: dict[ConduitWriter, None] = {}
        """The writers of the outgoing channels whose transmit window was full at the last check."""

    @property
    def retransmitted(self) -> int:
        """Number of retransmitted samples."""
        writers = {*self._multicast, *(writer for writers in self._writers.values() for writer in writers)}
        return self._retransmitted + sum(writer.conduit.retransmitted for writer in writers)

    def unacknowledged(self, conduit: int) -> int:
        """Return the number of samples on a multicast conduit that its slowest receiver has not acknowledged."""
        writers = self.reaching(conduit, self._writers)
        return max((writer.conduit.window.unacknowledged for writer in writers), default=0)

    def unacknowledged_by(self, peer: Peer) -> int:
        """Return the number of samples, on all conduits, that a peer has not acknowledged."""
        conduits = {writer.conduit for writer in self._writers.get(peer.index, ())}
        return sum(
            conduit.window.next - conduit.members.acked(peer.index)
            for conduit in conduits
            if peer.index in conduit.members
        )

    def find(self, conduit: int) -> ConduitWriter | None:
        """Return the writer of the channel with this ID, or None if there is no such channel.

        For a multicast channel, this is the writer that sends to the multicast group.
        """
        if conduit < 0:
            writers = self._writers.get(-conduit - 1)
            return writers[-1] if writers else None
        return self._multicast[conduit] if conduit < self.unicast_number else None

    def writer(self, conduit: int) -> ConduitWriter:
        """Return the writer of a conduit. Raises `UnknownPeerError` if there is none."""
        writer = self.find(conduit)
        if writer is None:
            target = f"conduit {conduit}" if conduit >= 0 else f"peer in slot {-conduit - 1}"
            raise UnknownPeerError(f"{target} does not exist: specify an existing conduit or peer")
        return writer

    def reaching(self, conduit: int, peers: Iterable[int]) -> list[ConduitWriter]:
        """Return the channel writers to use for sending to `peers`, which are indexes in the peer table.

        `conduit` is the ID of the channel that the publisher chose. Several peers may share one writer.
        """
        if conduit < 0:
            writer = self.find(conduit)
            return [writer] if writer and -conduit - 1 in peers else []
        return list({self._writers[peer][conduit]: None for peer in peers if peer in self._writers})

    def has(self, writer: ConduitWriter) -> bool:
        """Return whether a writer's conduit still exists. A conduit to one peer is removed with its session."""
        return writer in self._siblings(writer)

    def use(self, writer: ConduitWriter) -> ConduitWriter:
        """Mark an outgoing channel as active, so that its timers are checked, and return its writer.

        Call this just before or after writing to the channel.
        """
        if writer in self._busy or self.has(writer):
            self._busy.setdefault(writer, inf)
            self._changed[writer] = None
        return writer

    def to(self, peer: Peer) -> list[ConduitWriter]:
        """Return the writers of all conduits that reach an established peer."""
        return [*map(self.use, self._writers[peer.index])]

    def busy(self) -> list[ConduitWriter]:
        """Return the writers that have unsent or unacknowledged data."""
        return list(self._busy)

    def join(self, peer: Peer) -> None:
        """Set up the outgoing channels to a new peer, and tell it the first sequence number of each.

        A peer in the multicast group joins the existing multicast channels. Any other peer gets channels of its own.
        """
        unicast = self._settings.unicast_by_peer.get(peer.peer_id, self._settings.unicast)
        peer.path = CongestionController(unicast.mtu)

        def own(number: int, settings: ConduitSettings, first: int | None = None) -> ConduitWriter:
            # Without selective acknowledgements, refused samples stay in flight and would stall the other conduits.
            path = (
                peer.path
                if peer.selective or peer.client or number == self.unicast_number
                else CongestionController(settings.mtu)
            )
            link = Link(path, self._lock, peer.index, peer.bits(number), peer.selective, peer.takes_runs)
            return self._new_writer(number, _limited_by(unicast, settings), link, first)

        if peer.client:
            writers = [own(0, unicast, 0)] * (self.unicast_number + 1)
        elif peer.in_group:
            writers = [*self._multicast, own(self.unicast_number, unicast)]
        else:
            firsts: Sequence[int | None] = self._positions.pop(peer.peer_id, [None] * self.unicast_number)
            writers = [own(number, conduit, firsts[number]) for number, conduit in enumerate(self._settings.multicast)]
            writers.append(own(self.unicast_number, unicast))
        self._writers[peer.index] = writers
        self.generation += 1
        for writer in dict.fromkeys(writers):
            writer.conduit.join(peer.index, peer.extras.largest_sample)
            self.use(writer)

    def leave(self, peer: Peer, now: float) -> None:
        """Remove a peer from all conduits, and record the samples that it has not acknowledged as lost."""
        writers = self._writers.pop(peer.index, None)
        if writers is None:
            return
        self.generation += 1
        self._unreachable.pop(peer.index, None)
        self._remember(peer, writers)
        # Samples that wait for this peer's unicast conduit have no other destination, so their writer gets an error.
        if not peer.client:
            writers[-1].abandon()
        lost: Counter[Origin] = Counter()
        for writer in dict.fromkeys(writers):
            lost += writer.leave(peer.index)
            if writer.conduit.peer is None:
                self.use(writer)
            else:
                self._retransmitted += writer.conduit.retransmitted
                writer.resume(now)
                self._forget(writer)
        self._record(peer, lost, peer.reason)

    def record_loss(
        self, publisher: Publisher | None, uri: str, peer: Peer, count: int, reason: str, *, may_skip: bool = False
    ) -> None:
        """Count reliable samples that a peer will never acknowledge, and queue a report of their loss.

        `may_skip` means that the peer's session is suspended and the samples were never sent to it. A publisher that
        ignores such peers (`skip_suspended`) then does not have to publish the samples again.
        """
        self.lost += count
        if publisher:
            publisher.lost += count
            if not may_skip:
                publisher.doubtful_until = publisher.position
        number = publisher.number if publisher and not publisher.removed else None
        self.losses.append(DeliveryLoss(number, uri, peer.peer_id, count, reason))

    def suspend(self, peer: Peer) -> None:
        """Stop sending to a peer whose session is suspended."""
        self._unreachable[peer.index] = peer
        for writer in self.to(peer):
            writer.conduit.suspended = writer.conduit.peer is not None
            writer.conduit.suspended_members[peer.index] = peer
            writer.conduit.waiters.wake()

    def resume(self, peer: Peer) -> None:
        """Resume sending to a peer whose session was suspended by an outage."""
        self._unreachable.pop(peer.index, None)
        peer.path.restart()
        for writer in self.to(peer):
            writer.conduit.suspended_members.pop(peer.index, None)
            writer.conduit.resume()

    def owing(self) -> set[int]:
        """Return the indexes of the peers that have not yet acknowledged all samples that were sent to them."""
        with self._lock:
            return {
                index for writer in self.busy() for index in writer.conduit.members.lagging(writer.conduit.window.sent)
            }

    def obstructing(self) -> list[Peer]:
        """Return the unreachable peers that block the delivery of samples to other subscribers.

        That happens when the transmit window to such a peer is full and cannot grow any further, or when the peer
        stalls a channel that the multicast group shares.
        """
        found: dict[Peer, None] = {}
        waiting_groups: dict[int, bool] = {}
        # A whole fleet that is cut off can have samples waiting, but few of its windows are full.
        for writer in [*self._multicast, *self._full, *self._changed] if self._unreachable else ():
            for index in writer.conduit.members:
                peer = self._unreachable.get(index)
                if peer and peer not in found and self._obstructs(peer, writer, waiting_groups):
                    found[peer] = None
        return list(found)

    def acknowledge(self, peer: Peer, message: Acknowledgement, now: float) -> list[OutgoingDatagram]:
        """Process a peer's acknowledgement, and return the replies to send, such as retransmissions.

        An acknowledgement for an unknown channel is ignored.
        """
        writers = self._writers.get(peer.index, [])
        if message.conduit >= len(writers):
            return []
        writer = writers[message.conduit]
        conduit = writer.conduit
        was_blocked = conduit.datagram_size.is_blocked
        with self._lock:
            # The loss is counted first, because the acknowledgement wakes those who wait for the outcome.
            if isinstance(message, DiscardAck) and message.is_loss:
                if Extra.LOSSES in peer.extras.offered:
                    self._on_closing(peer, conduit, message)
                else:
                    message = message._replace(is_loss=False)
            answer = conduit.acknowledge(peer.index, message, now)
        # A cumulative acknowledgement looks the same if the subscriber is only slow.
        if was_blocked and _is_selective(peer, conduit) and not peer.suspended:
            self._update_reachability(peer)
        self._touch_siblings(writer)
        if conduit.datagram_size.dropped and peer.index in conduit.members.lagging(conduit.window.base + 1):
            self._report(peer, ProblemKind.LARGE_DATAGRAMS, self._describe_drop(peer, conduit))
            conduit.datagram_size.dropped = 0
        return answer

    def housekeep(self, now: float) -> list[OutgoingDatagram]:
        """Resume blocked writes and return the datagrams that are due."""
        found: list[OutgoingDatagram] = []
        for writer, due in list(self._busy.items()):
            if due > now and writer not in self._changed:
                continue
            writer.resume(now)
            if datagrams := writer.conduit.housekeep(now):
                found += datagrams
                # Conduits that share a congestion window take turns.
                self._busy[writer] = self._busy.pop(writer, due)
            self._touch_siblings(writer)
        return found

    def due(self) -> float:
        """Return the earliest time at which any outgoing channel has timer work, such as a retransmission."""
        if self.closing or (self._unreachable and any(not peer.expired for peer in self.obstructing())):
            return -inf
        while self._changed:
            writer, _ = self._changed.popitem()
            if writer.blocked or not writer.conduit.idle:
                self._busy[writer] = writer.due
                if writer.has_room(1, 1):
                    self._full.pop(writer, None)
                else:
                    self._full[writer] = None
            else:
                self._forget(writer)
        return min(list(self._busy.values()), default=inf)

    def _on_closing(self, peer: Peer, conduit: TransmitConduit, message: DiscardAck) -> None:
        ranges = conduit.new_discards(peer.index, message)
        for first, stop in ranges:
            self._record(peer, conduit.origins.give_up(peer.index, first, stop), CLOSING)
        if ranges:
            self.closing.append(peer)
            for writer in self._writers.get(peer.index, ()):
                writer.conduit.closing_members.add(peer.index)

    def _update_reachability(self, peer: Peer) -> None:
        conduits = [writer.conduit for writer in self._writers[peer.index]]
        if any(conduit.datagram_size.is_blocked for conduit in conduits if conduit.peer is not None):
            self._unreachable[peer.index] = peer
        elif self._unreachable.pop(peer.index, None):
            for conduit in conduits:
                conduit.window.stretched = False

    def _describe_drop(self, peer: Peer, conduit: TransmitConduit) -> str:
        size = conduit.datagram_size.dropped + self._overhead
        effect = ", and the stream is stuck at one that cannot be split" if conduit.datagram_size.is_blocked else ""
        cause = f"the path passes small datagrams but drops those of {size} bytes{effect}: lower packetSize (mtu)"
        # A cumulative acknowledgement does not say why a sample is missing.
        return cause if _is_selective(peer, conduit) else f"{cause}, unless the peer's subscriber is refusing samples"

    def _obstructs(self, peer: Peer, writer: ConduitWriter, waiting_groups: dict[int, bool]) -> bool:
        """Return whether an unreachable peer blocks samples for other subscribers on this writer's channel.

        If the peer's own transmit window is full but can grow, it is first enlarged. The peer then counts as blocking
        only if the window is still full.
        """
        conduit, window = writer.conduit, writer.conduit.window
        if conduit.peer is None:
            members = conduit.members
            behind = peer.index in members and members.acked(peer.index) == window.base
            return behind and conduit.stalled and len(members.lagging(window.base + 1)) < len(members)
        if writer.has_room(1, 1) or not (writer.delays_local or self._delays_peer(writer, waiting_groups)):
            return False
        if window.grows and not window.stretched:
            window.stretched = True
            self.use(writer)
        return not window.free_samples

    def _delays_peer(self, writer: ConduitWriter, waiting_groups: dict[int, bool]) -> bool:
        """Return whether this channel's full transmit window also delays a peer on another channel.

        That happens when one publisher writes to both channels. `waiting_groups` caches the answer for each such group
        of channels.
        """
        for group in writer.companions.values():
            if id(group) not in waiting_groups:
                waiting_groups[id(group)] = any(map(self._is_waiting, group))
            if waiting_groups[id(group)]:
                return True
        return False

    def _is_waiting(self, writer: ConduitWriter) -> bool:
        return not writer.conduit.suspended and self.has(writer) and writer.has_room(1, 1)

    def _siblings(self, writer: ConduitWriter) -> list[ConduitWriter]:
        peer = writer.conduit.peer
        return self._multicast if peer is None else self._writers.get(peer, [])

    def _touch_siblings(self, writer: ConduitWriter) -> None:
        """Invalidate the cached timers of all active channels that have the same destination as `writer`.

        They may share a congestion window with it.
        """
        for sibling in self._siblings(writer):
            if sibling in self._busy:
                self._changed[sibling] = None

    def _forget(self, writer: ConduitWriter) -> None:
        self._busy.pop(writer, None)
        self._changed.pop(writer, None)
        self._full.pop(writer, None)

    def _remember(self, peer: Peer, writers: list[ConduitWriter]) -> None:
        self._positions[peer.peer_id] = [writer.conduit.window.next for writer in writers]
        if len(self._positions) > self._settings.session.max_peers:
            del self._positions[next(iter(self._positions))]

    def _record(self, peer: Peer, lost: Counter[Origin], reason: str) -> None:
        by_writer: Counter[tuple[Publisher | None, str]] = Counter()
        for origin, count in lost.items():
            by_writer[origin.publisher, origin.uri] += count
        for (publisher, uri), count in by_writer.items():
            self.record_loss(publisher, uri, peer, count, reason)

    def _new_writer(
        self, number: int, settings: ConduitSettings, link: Link, first: int | None = None
    ) -> ConduitWriter:
        """Create an outgoing channel and return its writer.

        Unless `first` is given, the first sequence number is random. That lets the receiver reject delayed datagrams of
        an earlier session.
        """
        preferred = settings.preferred_size - self._overhead
        if self._overhead:
            settings = replace(settings, mtu=settings.mtu - self._overhead)
        if first is None:
            first = self._random.getrandbits(link.number_bits or settings.number_bits)
        return ConduitWriter(TransmitConduit(number, settings, first, link, self._settings.largest_sample, preferred))


def _limited_by(unicast: ConduitSettings, settings: ConduitSettings) -> ConduitSettings:
    """Return a copy of `settings` whose `mtu` and `fill_bytes` do not exceed those of `unicast`."""
    fill_sizes = (conduit.fill_bytes for conduit in (settings, unicast) if conduit.fill_bytes is not None)
    return replace(settings, mtu=min(settings.mtu, unicast.mtu), fill_bytes=min(fill_sizes, default=None))


def _is_selective(peer: Peer, conduit: TransmitConduit) -> bool:
    """Return whether a peer sends selective acknowledgements (SACK) for this outgoing channel.

    The result is False for a channel that is shared by the members of the multicast group.
    """
    return peer.selective and conduit.peer is not None
