"""A simulated network in virtual time, with seeded datagram loss, duplication, delay and reordering."""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import count
from random import Random
from typing import Any

from forebay.protocols.conduit.datagram_dispatcher import AddressedDatagram
from forebay.protocols.conduit.declarations.events import DeclarationEvent
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.node import Node
from forebay.protocols.conduit.reliability.discards import Discard
from forebay.protocols.conduit.reliability.publisher import Congestion, PublisherSettings
from forebay.protocols.conduit.reliability.reassembly import SampleLoss
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.session.events import PeerEvent
from forebay.protocols.conduit.session.problems import PeerProblem
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.subscribers import Delivery
from support.common.link_model import Link, duplex

GROUP = "group"
"""The multicast address: it reaches every node in the group, the sender too."""


@dataclass(frozen=True)
class Impairments:
    """The loss, duplication and delay applied to datagrams."""

    loss: float = 0.0
    """Fraction of datagrams that is lost, 0 to 1."""
    duplication: float = 0.0
    """Fraction of datagrams that arrives twice."""
    delay: tuple[float, float] = (0.0002, 0.0002)
    """Minimum and maximum delay in seconds. If they differ, datagrams are reordered."""


NO_IMPAIRMENTS = Impairments()


class Recorder(Listener):
    """Records the events that a node reports."""

    def __init__(self) -> None:
        self.events: list[PeerEvent] = []
        self.spilled: defaultdict[int, list[bytes]] = defaultdict(list)
        self.problems: list[PeerProblem] = []
        self.capacity_events: list[int] = []
        self.declarations: list[DeclarationEvent] = []
        self.losses: list[SampleLoss] = []
        self.failures: list[DeliveryLoss] = []
        self.discards: list[Discard] = []

    def peer_changed(self, event: PeerEvent) -> None:
        self.events.append(event)

    def peer_problem(self, problem: PeerProblem, total: int) -> None:
        self.problems.append(problem)

    def declaration_changed(self, event: DeclarationEvent) -> None:
        self.declarations.append(event)

    def sample_lost(self, loss: SampleLoss) -> None:
        self.losses.append(loss)

    def delivery_failed(self, loss: DeliveryLoss) -> None:
        self.failures.append(loss)

    def samples_discarded(self, discard: Discard) -> None:
        self.discards.append(discard)

    def spill(self, publisher: int, samples: Sequence[bytes]) -> None:
        self.spilled[publisher] += samples

    def capacity_available(self, publisher: int) -> None:
        self.capacity_events.append(publisher)

    @property
    def changes(self) -> list[str]:
        return [event.change.value for event in self.events]


class SimNode:
    """A node and its network address."""

    def __init__(self, net: SimNet, address: str, settings: NodeSettings, random: Random) -> None:
        self.net = net
        self.address = address
        self.listener = Recorder()
        self.node = Node(settings, random, self.listener)
        self.alive = True
        self.received: defaultdict[int, list[bytes]] = defaultdict(list)
        """Payloads by resource, in the order of their delivery."""
        self.by_peer: defaultdict[bytes, list[bytes]] = defaultdict(list)
        """Payloads by the peer that sent them."""
        self.sent: list[AddressedDatagram] = []
        """All datagrams that the node has sent, if the network records them."""
        self.scheduled = float("inf")

    @property
    def peer_id(self) -> bytes:
        return self.node.settings.session.peer_id

    @property
    def peers(self) -> set[bytes]:
        """Ids of the peers that have a session with it."""
        return {peer.peer_id for peer in self.node.sessions.peers if peer.connected}

    def subscribe(self, rid: int, take: Callable[[Delivery], int | None] | None = None, **options: Any) -> int:
        def record(delivery: Delivery) -> int | None:
            taken = take(delivery) if take else None
            self.received[delivery.rid] += delivery.payloads[:taken]
            self.by_peer[delivery.peer_id] += delivery.payloads[:taken]
            return taken

        number = self.node.subscribe(rid, record, self.net.now, **options)
        self.net.pump(self)
        return number

    def publish(self, rid: int, congestion: Congestion = Congestion.BLOCK, **options: Any) -> int:
        number = self.node.publish(PublisherSettings(rid, congestion=congestion, **options), self.net.now)
        self.net.pump(self)
        return number

    def write(self, publisher: int, *samples: bytes) -> Any:
        write = self.node.write(publisher, samples, self.net.now)
        self.net.pump(self)
        return write


class SimNet:
    """The nodes, the datagrams in flight and the virtual clock."""

    def __init__(
        self,
        seed: int = 1,
        impairments: Impairments = NO_IMPAIRMENTS,
        *,
        record_sent: bool = False,
        randoms: type[Random] = Random,
    ) -> None:
        """Create a network.

        With `record_sent`, nodes record the datagrams they send. `randoms` is their random generator class.
        """
        self.random = Random(seed)
        self.impairments = impairments
        self.now = 1000.0
        self.nodes: dict[str, SimNode] = {}
        self.parted: set[frozenset[str]] = set()
        self.links: dict[tuple[str, str], Link] = {}
        """Models of the paths from one node to another. They override the network's impairments."""
        self.public: dict[str, str] = {}
        """The addresses at which nodes behind a NAT are seen and reached."""
        self.record_sent = record_sent
        self.randoms = randoms
        self._events: list[tuple[float, int, Callable[[], None]]] = []
        self._order = count()
        self._starts = count(1)

    def start(
        self,
        address: str,
        *,
        lease: float = 5.0,
        group: str | None = GROUP,
        conduit: ConduitSettings | None = None,
        peers: Iterable[str] = (),
        session: dict[str, Any] | None = None,
        **options: Any,
    ) -> SimNode:
        """Start a node, replacing any other at that address. `conduit` configures all its conduits."""
        if address in self.nodes:
            self.kill(address)
        session = {"peer_id": b"%b-%d" % (address.encode(), next(self._starts)), **(session or {})}
        settings = NodeSettings(
            SessionSettings(lease=lease, static_peers=tuple(peers), **session), group=group, **options
        )
        if conduit:
            settings = replace(settings, multicast=(conduit, conduit), unicast=conduit)
        node = self.nodes[address] = SimNode(self, address, settings, self.randoms(self.random.random()))
        self.pump(node)
        return node

    def kill(self, address: str) -> None:
        """Remove a node without notifying its peers."""
        self.nodes.pop(address).alive = False

    def part(self, one: Iterable[str], other: Iterable[str]) -> None:
        """Partition the network between two groups of nodes."""
        self.parted |= {frozenset((a, b)) for a in one for b in other}

    def connect(self, one: str, other: str, **options: Any) -> Link:
        """Join two nodes by a `duplex` link with these options, and return its direction from `one` to `other`."""
        self.links[one, other], self.links[other, one] = duplex(**options)
        return self.links[one, other]

    def heal(self) -> None:
        """Remove all partitions."""
        self.parted.clear()

    def run(self, seconds: float) -> None:
        """Advance the virtual time."""
        end = self.now + seconds
        while self._events and self._events[0][0] <= end:
            self.now, _, event = heapq.heappop(self._events)
            event()
        self.now = end

    def run_until(self, condition: Callable[[], bool], limit: float = 60.0) -> float:
        """Advance the virtual time until the condition holds, and return the elapsed seconds."""
        start, end = self.now, self.now + limit
        while not condition():
            if not self._events or self._events[0][0] > end:
                raise AssertionError(f"it is not the case after {limit} s")
            self.now, _, event = heapq.heappop(self._events)
            event()
        return self.now - start

    def at(self, time: float, event: Callable[[], None]) -> None:
        """Schedule an event."""
        heapq.heappush(self._events, (time, next(self._order), event))

    def pump(self, node: SimNode) -> None:
        """Transmit the node's outgoing datagrams and run its due timers."""
        for _ in range(100):
            self._carry(node, node.node.outgoing())
            wake_at = node.node.wake_at
            if wake_at > self.now:
                break
            node.node.housekeep(self.now)
        else:
            raise AssertionError(f"{node.address} does not come to rest")
        if wake_at < node.scheduled:
            node.scheduled = wake_at
            self.at(wake_at, lambda: self._wake(node))

    def _wake(self, node: SimNode) -> None:
        # An earlier timer may have superseded this one.
        if node.alive and node.scheduled <= self.now:
            node.scheduled = float("inf")
            self.pump(node)

    def _carry(self, node: SimNode, sent: Iterable[AddressedDatagram]) -> None:
        for each in sent:
            if self.record_sent:
                node.sent.append(each)
            members = (name for name, other in self.nodes.items() if other.node.settings.group == GROUP)
            for address in list(members) if each.address == GROUP else [each.address]:
                self._send(node.address, address, each.datagram)

    def _send(self, source: str, target: Any, datagram: bytes) -> None:
        impairments, random = self.impairments, self.random
        seen_as = self.public.get(source, source)
        name = next((name for name, address in self.public.items() if address == target), target)
        if frozenset((source, name)) in self.parted:
            return
        if link := self.links.get((source, name)):
            if (arrival := link.transmit(len(datagram), self.now)) is not None:
                self.at(arrival, lambda: self._arrive(seen_as, name, datagram))
            return
        if random.random() < impairments.loss:
            return
        for _ in range(1 + (random.random() < impairments.duplication)):
            self.at(self.now + random.uniform(*impairments.delay), lambda: self._arrive(seen_as, name, datagram))

    def _arrive(self, source: str, target: str, datagram: bytes) -> None:
        node = self.nodes.get(target)
        if node is not None:
            self._carry(node, node.node.receive(datagram, source, self.now))
            self.pump(node)


def numbered(count: int, size: int = 8, first: int = 0) -> list[bytes]:
    """Return samples that contain their sequence numbers."""
    return [b"%0*d" % (size, number) for number in range(first, first + count)]
