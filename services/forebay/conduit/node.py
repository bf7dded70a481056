"""Defines `ServiceNode`, which combines the conduit protocol with the node's gRPC clients and Redis storage."""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple
from weakref import WeakValueDictionary

import structlog

from forebay.api.v1alpha1.conduitnode import DeclaredResource
from forebay.common.clock import Clock
from forebay.common.errors import FailedPreconditionError
from forebay.conduit.discards import DiscardReport
from forebay.conduit.durable.manager import DurableManager
from forebay.conduit.durable.recovery import Recovered
from forebay.conduit.errors import NodeEndedError
from forebay.conduit.event_broadcaster import EventBroadcaster
from forebay.conduit.losses import LossReport
from forebay.conduit.peer_problems import PeerProblemReport
from forebay.conduit.settings import ClientSettings
from forebay.conduit.specs import declared_qos
from forebay.conduit.spilling.owners import SpoolOwner
from forebay.conduit.spilling.publisher_spill_queue import PublisherHandle
from forebay.conduit.spilling.spill_manager import SpillManager
from forebay.conduit.streams.attachments import Attachments
from forebay.conduit.streams.declarations import Subscriber
from forebay.conduit.streams.publisher import Publisher
from forebay.conduit.streams.sample_counters import SampleCounters
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.errors import ConduitError, UnknownDeclarationError
from forebay.protocols.conduit.listener import Listener
from forebay.protocols.conduit.reliability.discards import Discard
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss
from forebay.protocols.conduit.session.events import PeerEvent
from forebay.protocols.conduit.session.problems import PeerProblem
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.transport.discovery import Discovery
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.protocols.conduit.transport.settings import TransportSettings
from forebay.protocols.conduit.wire.messages import ResultStatus
from forebay.protocols.conduit.wire.properties import Durability
from forebay.runtime.tasks import Supervisor
from forebay.spill import Spill

MAX_PEER_EVENTS = 10_000
"""Maximum peer events queued per watcher."""
DRAIN_TIMEOUT = 5.0
"""Seconds to wait at shutdown for peers to acknowledge the samples that this node has published."""

log = structlog.stdlib.get_logger(__name__)


class PublisherOptions(NamedTuple):
    """The options of a client's publisher."""

    resource: int | str
    conduit: int
    reliable: bool | None
    congestion: Congestion
    deadline: float
    switching: bool
    history: int


class ServiceNode(Listener):
    """A node that serves clients from `start` to `close`. Create it within a running event loop."""

    def __init__(
        self,
        settings: NodeSettings,
        transport: TransportSettings,
        clients: ClientSettings,
        clock: Clock,
        tasks: Supervisor,
    ) -> None:
        self.limits = clients
        self.replicas = 1
        """Number of pods of the ConduitNode."""
        self.runtime = NodeRuntime(settings, transport, self)
        self.attachments = Attachments()
        self.peers: EventBroadcaster[PeerEvent] = EventBroadcaster(MAX_PEER_EVENTS)
        """Broadcasts the peers' session events to watchers."""
        self.counters = SampleCounters()
        self.losses = LossReport(clock)
        self.discards = DiscardReport(self.counters, clock)
        self.peer_problems = PeerProblemReport(clock)
        self.retained = self.runtime.core.declarations.histories.retained
        """The latest samples of the resources declared as persistent, which are kept for late subscribers."""
        self.retained.on_eviction = self._evicted
        self.durable: DurableManager | None = None
        """The durable subscriptions and retained samples, or None if the node has no Spill."""
        self.spill_manager: SpillManager | None = None
        """The publishers' overflow queues in Redis, or None if the node has no Spill."""
        self._resources: dict[DeclaredResource, Definition] = {}
        """The resources declared in the configuration."""
        self._publishers: WeakValueDictionary[int, Publisher] = WeakValueDictionary()
        self._discovery = Discovery(self.runtime, clients.discovery_timeout)
        self._keys: Mapping[int, bytes] = {}
        self._clock = clock
        self._tasks = tasks
        self._spilling: asyncio.Task[None] | None = None
        self._open = False

    @property
    def peer_id(self) -> bytes:
        """The node's peer ID."""
        return self.runtime.core.settings.session.peer_id

    async def start(self) -> None:
        """Open the sockets and start discovering peers. Raises `OSError`."""
        await self.runtime.open()
        self._open = True

    async def configure(
        self,
        transport: TransportSettings,
        clients: ClientSettings,
        keys: Mapping[int, bytes],
        resources: Sequence[DeclaredResource],
    ) -> None:
        """Apply the settings that can change without closing the sessions with peers.

        The node signs its datagrams with the first authentication key in `keys`.
        """
        self.limits = clients
        seeking = (transport.peers, transport.resolve_interval)
        if seeking != (self.runtime.settings.peers, self.runtime.settings.resolve_interval):
            await self.runtime.seek(*seeking)
        self.runtime.settings = transport
        if keys and self.runtime.core.authenticator and list(keys.items()) != list(self._keys.items()):
            self.runtime.core.rotate(keys, next(iter(keys)))
        self._keys = keys
        self._declare(resources)

    def admit(self, devices: Sequence[Device]) -> None:
        """Replace the list of devices that may connect to this node. Raises `SettingError`.

        If a connected device is no longer listed or has lost a permission, its session ends and it gets no more
        samples.
        """
        core = self.runtime.core
        core.admit(devices)
        if core.sessions.peers.changed:
            core.housekeep(time.monotonic())
        self.runtime.advance()

    def _declare(self, resources: Sequence[DeclaredResource]) -> None:
        """Declare the URIs that the configuration lists in `resources`, and withdraw any that it has dropped."""
        now, participant = time.monotonic(), self.runtime.participant
        for removed in set(self._resources).difference(resources):
            with suppress(UnknownDeclarationError):
                participant.forget_resource(self._resources.pop(removed).number, now)
        for resource in resources:
            if resource not in self._resources:
                definition = participant.declare_resource(
                    resource.uri, now, rid=resource.id, qos=declared_qos(resource), unicast=resource.unicast
                )
                definition.done = partial(self._settled, definition.done)
                self._resources[resource] = definition
        self._discard_unwanted()
        self.runtime.advance()

    def _settled(self, others: Callable[[Definition], None], definition: Definition) -> None:
        # A client may be waiting for the same definition.
        others(definition)
        self.redefined(definition)

    def _discard_unwanted(self) -> None:
        for definition in self._resources.values():
            self.redefined(definition)

    def redefined(self, definition: Definition) -> None:
        """Delete the samples kept for a resource's late subscribers if it is redefined as not persistent.

        A definition that states no durability, or that the peers have not accepted, deletes nothing.
        """
        accepted = definition.status is ResultStatus.OK
        if accepted and definition.spec.qos.durability not in (None, Durability.PERSISTENT):
            self.retained.discard(definition.uri)

    def _evicted(self, uri: str, samples: int) -> None:
        self.losses.record(samples, f"the retained samples of {uri} were evicted: raise limits.retained")

    def delivery_failed(self, loss: DeliveryLoss) -> None:
        """Report samples that a peer did not acknowledge."""
        peer = f"peer {loss.peer_id.hex()}"
        self.losses.record(loss.count, f"{peer} did not acknowledge samples of {loss.uri}: {loss.reason}")
        if loss.publisher is not None and (publisher := self._publishers.get(loss.publisher)):
            publisher.on_loss()
        self._wake_spill_manager()

    def samples_discarded(self, discard: Discard) -> None:
        """Report samples that the node accepted from a publisher, but that no subscriber received."""
        self.discards.record_unmatched(discard.uri, discard.samples)

    def problems(self) -> list[tuple[str, str]]:
        """Return the URI and reason of each configured resource that was refused."""
        return [(resource.uri, resource.reason) for resource in self._resources.values() if resource.status]

    def absent_peers(self) -> dict[bytes, str]:
        """Return the absent peers whose durable subscriptions this node's publishers are waiting for.

        Each peer ID is mapped to the URI of one affected resource. At most one peer is reported for each resource.
        """
        own = self.runtime.core.declarations.own
        targets = (own.targets(rid) for rid in own.published)
        return {target.absent.peer_id: target.uri for target in targets if target.absent}

    def spill(self, publisher: int, samples: Sequence[bytes]) -> None:
        """Append samples to a publisher's spill queue."""
        if self.spill_manager and (spill_queue := self.spill_manager.find_queue(publisher)):
            spill_queue.put(samples)

    def capacity_available(self, publisher: int) -> None:
        """Tell a publisher's overflow (spill) queue that the transmit window has space for more samples."""
        if self.spill_manager and (spill_queue := self.spill_manager.find_queue(publisher)):
            spill_queue.capacity_available()

    def peer_changed(self, event: PeerEvent) -> None:
        """Broadcast a session event to the watchers."""
        self.peers.broadcast(event)
        self._wake_spill_manager()

    def peer_problem(self, problem: PeerProblem, total: int) -> None:
        """Log a problem with a peer, and show it in the status if it needs an administrator."""
        self.peer_problems.record(problem, total)

    def declaration_changed(self, event: DeclarationEvent) -> None:
        """Handle a change to a declaration. If it was refused or conflicts with another, tell all clients."""
        if event.change in {DeclarationChange.CONFLICT, DeclarationChange.REFUSED}:
            for client in self.attachments:
                client.emit(event)
        if self.durable and event.change is DeclarationChange.REFUSED and not event.peer_id:
            self.durable.refused(event)
        self._wake_spill_manager()

    def _wake_spill_manager(self) -> None:
        if self.spill_manager:
            self.spill_manager.wake()

    def publisher(self, options: PublisherOptions) -> Publisher:
        """Declare a publisher. Raises `ConduitError`, `FailedPreconditionError`."""
        spill_manager, limit = self.spill_manager, self.limits.spill_buffer_bytes
        spills = options.congestion is Congestion.SPILL
        if spills and spill_manager is None:
            raise FailedPreconditionError(
                "the node has no Spill: set spillRef on the ConduitNode, or choose another congestion policy",
                reason="NO_SPILL",
            )
        handle = self._publish(options)
        spill_queue = None
        if spills and spill_manager:
            owner = SpoolOwner(
                spill_manager.node, options.resource, options.conduit, options.reliable, options.switching
            ).with_nonce()
            spill_queue = spill_manager.create_queue(handle, str(owner), limit)
        publisher = Publisher(self.runtime, handle, self.counters, spill_queue, self._discovery, self._stored)
        self._publishers[handle.number] = publisher
        return publisher

    async def _stored(self, rid: int, on_disk: bool) -> None:
        if self.durable:
            await self.durable.stored(rid, on_disk)

    def _publish(self, options: PublisherOptions) -> PublisherHandle:
        number = self.runtime.participant.declare_publisher(
            options.resource,
            time.monotonic(),
            conduit=options.conduit,
            switching=options.switching,
            reliable=options.reliable,
            congestion=options.congestion,
            deadline=options.deadline,
            history=options.history,
        )
        self.runtime.advance()
        return PublisherHandle(self.runtime, number, self.counters)

    def spill_to(self, spill: Spill, name: str, recovered: Recovered | None = None) -> None:
        """Start using Redis (`spill`) for durable subscriptions and for publishers' overflow queues.

        Data that this node stored before a restart is picked up again. `name` identifies the node across restarts.
        """
        self.durable = DurableManager(spill, name, self.runtime, self.losses, self._clock, self._tasks)
        self.durable.start(recovered, self._discard_unwanted)
        self.spill_manager = SpillManager(spill, name, self._clock)
        self._spilling = self._tasks.spawn("spill", self.spill_manager.run)
        self._tasks.spawn("spill recovery", self._resume)

    async def _resume(self) -> None:
        assert self.spill_manager is not None  # noqa: S101 set before
        await self.spill_manager.resume(self._recover_publisher, self.limits.spill_buffer_bytes)

    def _recover_publisher(self, owner: SpoolOwner) -> PublisherHandle:
        """Declare a publisher that sends the spilled samples which an earlier process left in Redis."""
        options = PublisherOptions(
            owner.resource, owner.conduit, owner.reliable, Congestion.SPILL, 0, owner.switching, 0
        )
        return self._publish(options)

    def withdraw_subscribers(self) -> None:
        """At shutdown, move all pending samples into the clients' queues, and unsubscribe the clients."""
        declared = (item for client in self.attachments for item in client.declared.values())
        subscribers = [item for item in declared if isinstance(item, Subscriber)]
        for subscriber in subscribers:
            subscriber.queue.lift_limits()
        self.runtime.core.deliver_locally(time.monotonic())
        for subscriber in subscribers:
            subscriber.withdraw()

    async def close(self) -> None:
        """Wait a limited time for peers to acknowledge published samples, then close the sessions and sockets."""
        if not self._open:
            return
        self._discovery.finished = True
        if self._spilling:
            # Stop refilling the window, so that it can drain.
            self._spilling.cancel()
            await asyncio.wait([self._spilling])
        with suppress(TimeoutError, ConduitError):
            async with asyncio.timeout(DRAIN_TIMEOUT):
                await self.runtime.engine.drained()
        if self.durable:
            await self.durable.close()
        core = self.runtime.core
        if left := sum(core.undelivered(resource.rid) for resource in core.declarations.routing.names.resources):
            self.losses.record(left, "the node stopped before its own subscribers had taken them")
        if self.spill_manager:
            await self.spill_manager.close()
        await self.runtime.close(lambda: NodeEndedError("the node stopped while samples were waiting for window space"))
