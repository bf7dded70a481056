"""Sender side of all conduits: those to the multicast group, and those to single peers."""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import replace
from math import inf
from threading import RLock
from typing import TYPE_CHECKING

from forebay.protocols.conduit.conduits.receipts import DeliveryLoss
from forebay.protocols.conduit.conduits.transmit import Link, TransmitConduit
from forebay.protocols.conduit.conduits.writer import ConduitWriter
from forebay.protocols.conduit.errors import UnknownPeerError
from forebay.protocols.conduit.session.problems import ProblemKind, Report
from forebay.protocols.conduit.wire.authentication import OVERHEAD
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.messages import DiscardAck
from forebay.protocols.congestion import CongestionController

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from random import Random

    from forebay.protocols.conduit.conduits.publisher import Publisher
    from forebay.protocols.conduit.conduits.receipts import Origin
    from forebay.protocols.conduit.conduits.settings import ConduitSettings
    from forebay.protocols.conduit.conduits.transmit import OutgoingDatagram
    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.settings import NodeSettings
    from forebay.protocols.conduit.wire.messages import Acknowledgement

CLOSING = "the peer was closing, and did not take them"


class TransmitManager:
    """The outgoing conduits by ID: 0 or greater for multicast, -index - 1 for the peer in slot `index`.

    The members of the multicast group share each multicast conduit. Any other peer has its own instance of it, with
    its own window and numbering, which carries only what that peer subscribes to. On the wire, every unicast conduit
    has the number after the last multicast conduit. A zhe client has a single conduit, number 0, for everything.
    """

    def __init__(self, settings: NodeSettings, random: Random, report: Report = lambda *_: None) -> None:
        self.unicast_number = len(settings.multicast)
        """Wire number of the unicast conduits."""
        self.generation = 0
        """Changes whenever a peer joins or leaves."""
        self.lost = 0
        """Reliable samples that a subscriber had not taken when it closed or its session ended, once per subscriber."""
        self.losses: deque[DeliveryLoss] = deque()
        """Losses that housekeeping has not reported yet."""
        self.closing: deque[Peer] = deque()
        """Peers that have given up samples, and whose subscriptions housekeeping has not withdrawn yet."""
        self._settings = settings
        self._overhead = OVERHEAD if settings.authentication else 0
        self._random = random
        self._report = report
        self._lock = RLock()
        self._multicast = [
            self._new_writer(number, each, Link(CongestionController(each.mtu), self._lock))
            for number, each in enumerate(settings.multicast)
        ]
        self._writers: dict[int, list[ConduitWriter]] = {}
        """The writers that reach each peer, by slot index and then by wire number."""
        self._positions: dict[bytes, list[int]] = {}
        """Where the multicast conduits of ended sessions stopped, by peer ID. Receivers expect them to continue."""
        self._unreachable: dict[int, Peer] = {}
        """The peers that are suspended, or whose path drops their next datagram, by slot index."""
        self._retransmitted = 0
        """Retransmissions of conduits that no longer exist."""
        self._busy: dict[ConduitWriter, float] = {}
        """Active writers with their cached due times. A node may have hundreds, of which few change."""
        self._changed: dict[ConduitWriter, None] = {}
        """Active writers whose cached due time is stale."""

    @property
    def retransmitted(self) -> int:
        """Number of retransmitted samples."""
        writers = {*self._multicast, *(each for writers in self._writers.values() for each in writers)}
        return self._retransmitted + sum(each.conduit.retransmitted for each in writers)

    def unacknowledged(self, conduit: int) -> int:
        """Return the number of samples on a multicast conduit that its slowest receiver has not acknowledged."""
        writers = self.reaching(conduit, self._writers)
        return max((each.conduit.window.unacknowledged for each in writers), default=0)

    def unacknowledged_by(self, peer: Peer) -> int:
        """Return the number of samples, on all conduits, that a peer has not acknowledged."""
        conduits = {each.conduit for each in self._writers.get(peer.index, ())}
        return sum(each.window.next - each.members.acked(peer.index) for each in conduits if peer.index in each.members)

    def find(self, conduit: int) -> ConduitWriter | None:
        """Return the writer of a unicast conduit, the group's writer of a multicast conduit, or None."""
        if conduit < 0:
            writers = self._writers.get(-conduit - 1)
            return writers[-1] if writers else None
        return self._multicast[conduit] if conduit < self.unicast_number else None

    def writer(self, conduit: int) -> ConduitWriter:
        """Like `find`, but raises `UnknownPeerError`."""
        writer = self.find(conduit)
        if writer is None:
            target = f"conduit {conduit}" if conduit >= 0 else f"peer in slot {-conduit - 1}"
            raise UnknownPeerError(f"{target} does not exist: specify an existing conduit or peer")
        return writer

    def reaching(self, conduit: int, peers: Iterable[int]) -> list[ConduitWriter]:
        """Return the writers that carry a conduit's samples to those of the peers that it reaches."""
        if conduit < 0:
            writer = self.find(conduit)
            return [writer] if writer and -conduit - 1 in peers else []
        return list({self._writers[peer][conduit]: None for peer in peers if peer in self._writers})

    def has(self, writer: ConduitWriter) -> bool:
        """Return whether a writer's conduit still exists. A conduit to one peer is removed with its session."""
        return writer in self._siblings(writer)

    def use(self, writer: ConduitWriter) -> ConduitWriter:
        """Mark a writer as active, just before or after using it."""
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
        """Create or join the conduits to a peer, and queue a SYNCH for each."""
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
            writers = [own(number, each, firsts[number]) for number, each in enumerate(self._settings.multicast)]
            writers.append(own(self.unicast_number, unicast))
        self._writers[peer.index] = writers
        self.generation += 1
        for each in dict.fromkeys(writers):
            each.conduit.join(peer.index, peer.extras.largest_sample)
            self.use(each)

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
        for each in dict.fromkeys(writers):
            lost += each.leave(peer.index)
            if each.conduit.peer is None:
                self.use(each)
            else:
                self._retransmitted += each.conduit.retransmitted
                each.resume(now)
                self._forget(each)
        self._record(peer, lost, peer.reason)

    def record_loss(
        self, publisher: Publisher | None, uri: str, peer: Peer, count: int, reason: str, *, may_skip: bool = False
    ) -> None:
        """Count reliable samples that a peer will not acknowledge. Housekeeping reports them.

        With `may_skip`, they were never sent to that peer, and `skip_suspended` does not repeat them for it.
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
        for each in self.to(peer):
            each.conduit.suspended = each.conduit.peer is not None
            each.conduit.suspended_members[peer.index] = peer
            each.conduit.waiters.wake()

    def resume(self, peer: Peer) -> None:
        """Continue sending to a peer."""
        self._unreachable.pop(peer.index, None)
        peer.path.restart()
        for each in self.to(peer):
            each.conduit.suspended_members.pop(peer.index, None)
            each.conduit.resume()

    def owing(self) -> set[int]:
        """Return the slots of the peers that have not acknowledged everything that they were sent."""
        with self._lock:
            return {index for each in self.busy() for index in each.conduit.members.lagging(each.conduit.window.sent)}

    def obstructing(self) -> list[Peer]:
        """Return the unreachable peers that hold up other subscribers, although their windows are at the limit."""
        found: dict[Peer, None] = {}
        for writer in list(self._busy) if self._unreachable else ():
            # Of a fleet that is cut off, few peers have samples waiting.
            for index in writer.conduit.members:
                if (peer := self._unreachable.get(index)) and peer not in found and self._obstructs(peer, writer):
                    found[peer] = None
        return list(found)

    def acknowledge(self, peer: Peer, message: Acknowledgement, now: float) -> list[OutgoingDatagram]:
        """Process an acknowledgement and return the datagrams to send. One for an unknown conduit is ignored."""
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
        """Return the time at which `housekeep` next has work."""
        if self.closing or (self._unreachable and any(not peer.expired for peer in self.obstructing())):
            return -inf
        while self._changed:
            writer, _ = self._changed.popitem()
            if writer.blocked or not writer.conduit.idle:
                self._busy[writer] = writer.due
            else:
                self._forget(writer)
        return min(list(self._busy.values()), default=inf)

    def _on_closing(self, peer: Peer, conduit: TransmitConduit, message: DiscardAck) -> None:
        ranges = conduit.new_discards(peer.index, message)
        for first, stop in ranges:
            self._record(peer, conduit.origins.give_up(peer.index, first, stop), CLOSING)
        if ranges:
            self.closing.append(peer)
            for each in self._writers.get(peer.index, ()):
                each.conduit.closing_members.add(peer.index)

    def _update_reachability(self, peer: Peer) -> None:
        conduits = [each.conduit for each in self._writers[peer.index]]
        if any(each.datagram_size.is_blocked for each in conduits if each.peer is not None):
            self._unreachable[peer.index] = peer
        elif self._unreachable.pop(peer.index, None):
            for each in conduits:
                each.window.stretched = False

    def _describe_drop(self, peer: Peer, conduit: TransmitConduit) -> str:
        size = conduit.datagram_size.dropped + self._overhead
        effect = ", and the stream is stuck at one that cannot be split" if conduit.datagram_size.is_blocked else ""
        cause = f"the path passes small datagrams but drops those of {size} bytes{effect}: lower packetSize (mtu)"
        # A cumulative acknowledgement does not say why a sample is missing.
        return cause if _is_selective(peer, conduit) else f"{cause}, unless the peer's subscriber is refusing samples"

    def _obstructs(self, peer: Peer, writer: ConduitWriter) -> bool:
        """Return whether such a peer holds up others on this conduit. First try to stretch its window."""
        conduit, window = writer.conduit, writer.conduit.window
        if conduit.peer is None:
            members = conduit.members
            behind = peer.index in members and members.acked(peer.index) == window.base
            return behind and conduit.stalled and len(members.lagging(window.base + 1)) < len(members)
        if writer.has_room(1, 1) or not (writer.delays_local or any(map(self._is_waiting, writer.companions))):
            return False
        if window.grows and not window.stretched:
            window.stretched = True
            self.use(writer)
        return not window.free_samples

    def _is_waiting(self, writer: ConduitWriter) -> bool:
        return not writer.conduit.suspended and self.has(writer) and writer.has_room(1, 1)

    def _siblings(self, writer: ConduitWriter) -> list[ConduitWriter]:
        peer = writer.conduit.peer
        return self._multicast if peer is None else self._writers.get(peer, [])

    def _touch_siblings(self, writer: ConduitWriter) -> None:
        """Mark the due times of all conduits that share a congestion window as stale."""
        for each in self._siblings(writer):
            if each in self._busy:
                self._changed[each] = None

    def _forget(self, writer: ConduitWriter) -> None:
        self._busy.pop(writer, None)
        self._changed.pop(writer, None)

    def _remember(self, peer: Peer, writers: list[ConduitWriter]) -> None:
        self._positions[peer.peer_id] = [each.conduit.window.next for each in writers]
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
        """Create a conduit. By default it starts at a random number, which datagrams of an old session do not fit."""
        preferred = settings.preferred_size - self._overhead
        if self._overhead:
            settings = replace(settings, mtu=settings.mtu - self._overhead)
        if first is None:
            first = self._random.getrandbits(link.number_bits or settings.number_bits)
        return ConduitWriter(TransmitConduit(number, settings, first, link, self._settings.largest_sample, preferred))


def _limited_by(unicast: ConduitSettings, settings: ConduitSettings) -> ConduitSettings:
    """Return the settings of a conduit to one peer, whose unicast conduit also limits the size of datagrams."""
    fill_sizes = (each.fill_bytes for each in (settings, unicast) if each.fill_bytes is not None)
    return replace(settings, mtu=min(settings.mtu, unicast.mtu), fill_bytes=min(fill_sizes, default=None))


def _is_selective(peer: Peer, conduit: TransmitConduit) -> bool:
    """Return whether a peer acknowledges a conduit selectively, which it never does in the group."""
    return peer.selective and conduit.peer is not None
