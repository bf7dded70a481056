"""The embedded node: publish and subscribe directly over UDP or TCP from an asyncio program."""

import asyncio
import os
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial
from math import inf
from types import TracebackType
from typing import Any, Self
from weakref import WeakKeyDictionary

from forebay.client.conduit.callbacks import Callbacks
from forebay.client.conduit.declaration import Declaration
from forebay.client.conduit.errors import NodeClosedError, ResourceRefusedError
from forebay.client.conduit.gatherer import Gatherer
from forebay.client.conduit.listener import NodeListener
from forebay.client.conduit.publisher import Publisher
from forebay.client.conduit.settings import ConduitNodeSettings
from forebay.client.conduit.subscription import Callback, Subscription
from forebay.client.main_import import check_may_receive
from forebay.common.callbacks import awaited, needs_await
from forebay.common.cancellation import clean_up
from forebay.common.ending import is_successful, until
from forebay.common.misuse import MisuseError
from forebay.protocols.conduit.audience import Audience
from forebay.protocols.conduit.authenticator import Authentication, max_senders
from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.declarations.events import DeclarationEvent
from forebay.protocols.conduit.errors import SamplesLostError, UnknownPublisherError
from forebay.protocols.conduit.participant import Participant
from forebay.protocols.conduit.reliability.publisher import Congestion, Write
from forebay.protocols.conduit.reliability.publisher import Publisher as PublisherState
from forebay.protocols.conduit.reliability.receipts import DeliveryLoss
from forebay.protocols.conduit.session.events import PeerEvent
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.subscribers import Delivery
from forebay.protocols.conduit.transport.discovery import Discovery
from forebay.protocols.conduit.transport.incarnation_counter import INCARNATIONS
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.protocols.conduit.transport.watches import until_clear
from forebay.protocols.conduit.unmatched import UnmatchedWarning
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extra, Extras
from forebay.protocols.conduit.wire.properties import DEFAULT_NUMBER_BITS, Durability

OFFERED = (
    Extra.QUERIES
    | Extra.LIVELINESS
    | Extra.HISTORY
    | Extra.SELECTIVE_ACKS
    | Extra.DISCARDS
    | Extra.FRAGMENT_RUNS
    | Extra.LOSSES
)
"""The protocol extensions that every embedded node offers to its peers."""
PEER_ID_BYTES = 16
REASSEMBLY_BYTES = 8 << 20
"""Lower bound in bytes on the memory limit for reassembling one peer's fragmented samples."""


class Node:
    """A conduit publish/subscribe node that runs inside this process.

    Use it with `async with`. Its peers can be other Forebay nodes, or devices that use the C library zhe.

    The callbacks `on_peer`, `on_declaration` and `on_loss` run on the event loop, and must not block it. Async
    callbacks run one at a time, in event order.

    Args:
        settings: Addresses, peers and limits.
        on_peer: Called when a peer connects, disconnects or reconnects.
        on_declaration: Called when a declaration changes. With it, peers send all their declarations, rather than
            those that concern this node.
        on_loss: Called when reliable samples are given up.

    Raises:
        SettingError: A setting is invalid.
    """

    def __init__(
        self,
        settings: ConduitNodeSettings,
        *,
        on_peer: Callable[[PeerEvent], object] | None = None,
        on_declaration: Callable[[DeclarationEvent], object] | None = None,
        on_loss: Callable[[DeliveryLoss], object] | None = None,
    ) -> None:
        if isinstance(settings, str | list | tuple):
            raise MisuseError(
                f"Node() takes settings: use Node(ConduitNodeSettings(peers={settings!r})) to connect to peers, "
                "or the setting `listen` to wait for them"
            )
        self.settings = settings
        self.peer_id = settings.peer_id or os.urandom(PEER_ID_BYTES)
        """The node's peer ID."""
        self._publishers: dict[int, Publisher] = {}
        self._listener = NodeListener(self._publishers, on_peer, on_declaration, on_loss)
        self._listener.on_subscriber = self._unspill_all
        self._reported = 0
        """Number of lost samples that the method `drained` has already reported to the application.

        `drained` raises `SamplesLostError` only for losses beyond this number.
        """
        self._unmatched_before = 0
        """Number of samples that reached no subscriber, summed over the publishers that are already closed."""
        self._unmatched_warning = UnmatchedWarning()
        self._discovery: Discovery
        core = core_settings(settings, self.peer_id, all_declarations=on_declaration is not None)
        self._runtime = NodeRuntime(core, settings.transport, self._listener)
        self.gatherer = Gatherer(self._runtime)
        """Internal: the buffer in which `Publisher` combines consecutive small writes."""
        self._runtime.engine.prepare = self._runtime.participant.prepare = self.gatherer.flush
        self._subscriptions: WeakKeyDictionary[Subscription, Callable[[], object]] = WeakKeyDictionary()
        """Maps each subscription, open or closed, to a function that warns of its unread samples.

        The keys are weak references, so an entry disappears when its subscription is garbage collected.
        """
        self._callbacks = Callbacks()
        self._open = False

    async def __aenter__(self) -> Self:
        """Open the node's sockets, and start discovering peers.

        Raises:
            OSError: A port is in use. Without `wait_for_network`, also if a listen address or the group's interface
                is missing.
        """
        try:
            await self._runtime.open()
        except asyncio.CancelledError:
            await clean_up(self._close_runtime())
            raise
        self._discovery = Discovery(self._runtime, self.settings.discovery_timeout)
        self._runtime.core.reception.is_closing = False
        self._open = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Close the node: deliver the written samples, notify the peers, end all subscriptions and close the sockets.

        If the `async with` block succeeded, the subscription callbacks first finish handling the samples that the node
        has acknowledged.

        Written samples that are still unacknowledged after `close_timeout` are reported as lost. If the task was
        cancelled, the node closes without waiting.
        """
        deadline = time.monotonic() + self.settings.close_timeout
        events_deadline = -inf
        try:
            if self._open and not isinstance(error, asyncio.CancelledError):
                with suppress(TimeoutError):
                    async with asyncio.timeout(self.settings.close_timeout):
                        await self._deliver()
                        if is_successful(error):
                            await self.finish_callbacks()
                            await self._deliver()  # what the callbacks wrote
                            events_deadline = deadline
        finally:
            self._end_declarations()
            await clean_up(self._close(events_deadline))

    def stop_intake(self) -> None:
        """Stop accepting samples from peers. Internal.

        Sending peers that support loss reports, as Forebay nodes do, report the refused reliable samples as lost.
        """
        self._runtime.core.reception.is_closing = True

    async def finish_callbacks(self) -> None:
        """Stop accepting samples, and wait until the callbacks have handled those already received. Internal."""
        self.stop_intake()
        await until(self._have_callbacks_finished)

    def _have_callbacks_finished(self) -> bool:
        self.gatherer.flush()
        self._runtime.core.deliver_locally(time.monotonic())
        return not (self._callbacks.busy or self._listener.callbacks.busy)

    def _take(self, subscription: Subscription, delivery: Delivery) -> int:
        """Add a delivery's samples to a subscription's queue, and return how many were added.

        While the node is closing, samples from peers are refused. Samples that this node has published itself are still
        accepted, because one subscription's callback may publish to another subscription.
        """
        if self._runtime.core.reception.is_closing and delivery.peer_id != self.peer_id:
            return 0
        return subscription.take(delivery)

    async def _deliver(self) -> None:
        self.gatherer.flush()
        publishers = self._publishers.values()
        await self.until(lambda: not any(item.aside and self.can_unspill(item.number) for item in publishers))
        await self._runtime.engine.drained()

    def _end_declarations(self) -> None:
        self.stop_intake()
        self.gatherer.flush()
        self._open = False
        self._discovery.finished = True
        self._listener.changes.wake()
        for publisher in self._publishers.values():
            self._report_spilled(publisher, "the node closed")
        self._runtime.core.deliver_locally(time.monotonic())
        self._runtime.core.discard_local_samples()
        for subscription, warn_of_unread in list(self._subscriptions.items()):
            warn_of_unread()
            subscription.close()
        self._callbacks.cancel()

    async def _close(self, events_deadline: float) -> None:
        try:
            await self._callbacks.ended()
        finally:
            await self._close_runtime()
        # Closing causes the last events, such as the loss of unacknowledged samples.
        await self._listener.callbacks.close(max(0.0, events_deadline - time.monotonic()))

    async def _close_runtime(self) -> None:
        await self._runtime.close(
            lambda: NodeClosedError("the node closed while samples were waiting for window space")
        )

    @property
    def address(self) -> tuple[str, int]:
        """The bound UDP host and port."""
        return self._runtime.address

    @property
    def stream_address(self) -> tuple[str, int] | None:
        """The bound TCP host and port, or None."""
        return self._runtime.engine.stream_address

    @property
    def participant(self) -> Participant:
        """The node's low-level protocol API, which is needed to send queries and to pull samples.

        After using it, call `advance` to send the resulting datagrams.
        """
        self.gatherer.flush()
        return self._runtime.participant

    @property
    def peers(self) -> dict[bytes, Any]:
        """Addresses of the connected peers, by peer ID."""
        return {peer.peer_id: peer.address for peer in self._runtime.peers}

    @property
    def lost(self) -> int:
        """Number of datagrams that could not be sent. Reliable samples in them are retransmitted."""
        return self._runtime.engine.lost

    @property
    def lost_samples(self) -> int:
        """Number of reliable samples that the node stopped trying to deliver before a peer acknowledged them.

        A sample counts once for each peer that missed it.
        """
        return self._listener.lost

    @property
    def broken(self) -> int:
        """Number of fragmented samples that were discarded because they were incomplete."""
        return self._runtime.core.reception.reassembly.broken

    def advance(self) -> None:
        """Send the pending datagrams and reschedule the protocol timers.

        Call this after each direct use of the low-level protocol API, `participant`.
        """
        self._runtime.advance()

    async def until(self, condition: Callable[[], object]) -> None:
        """Wait until a condition on the peers or declarations is true.

        Args:
            condition: A plain or async function, which is evaluated now and after every peer or declaration event.
        """
        changes = self._listener.changes
        while True:
            seen = changes.count
            result = condition()
            if await awaited(result) if needs_await(result) else result:
                return
            if changes.count == seen:
                await changes.wait()

    async def drained(self) -> None:
        """Wait until all peers have acknowledged all samples written so far.

        If samples are in a publisher's spill buffer, this also waits until they have a subscriber. Any other sample
        without a subscriber only causes a warning in the log. To know that samples are stored, use `deliver`.

        Raises:
            SamplesLostError: Since the previous call, samples were lost, or did not reach a durable subscription whose
                node is disconnected.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        reported = self._reported
        await self.until(lambda: not (self._open and any(publisher.aside for publisher in self._publishers.values())))
        self._check_open()
        await self._runtime.engine.drained()
        unmatched = sum(publisher.unmatched for publisher in self._publishers.values())
        self._unmatched_warning.check(self._unmatched_before + unmatched)
        self._reported = self.lost_samples
        if self._reported > reported:
            raise SamplesLostError(self._reported - reported, self._listener.reason)
        self._check_open()

    async def resource(
        self,
        uri: str,
        *,
        rid: int | None = None,
        reliable: bool | None = None,
        durability: Durability | None = None,
        unicast: bool = False,
    ) -> Declaration:
        """Define a resource and wait until the connected peers have accepted it.

        Args:
            uri: The resource's URI.
            rid: The resource ID. By default the node chooses one.
            reliable: Whether its samples are reliable. By default each publisher decides.
            durability: How long the publishing node retains recent samples for subscribers that request `history`. An
                embedded node retains them in memory only.
            unicast: Whether to allow at most one subscriber.

        Returns:
            The declaration, with the resource ID.

        Raises:
            InvalidUriError: The URI is invalid.
            ResourceRefusedError: The definition conflicts with another, or a peer did not reply.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        qos = DeclaredQos(reliable, durability)
        definition = self.participant.declare_resource(uri, time.monotonic(), rid=rid, qos=qos, unicast=unicast)
        declaration = self._declared(self.participant.forget_resource, definition.number)
        try:
            await self.until(lambda: definition.status is not None or not self._open)
            self._check_open()
        finally:
            if definition.status != 0:
                declaration.close()
        if definition.status:
            raise ResourceRefusedError(f"the resource {uri} was refused: {definition.reason}")
        declaration.rid = definition.rid
        return declaration

    def selection(self, pattern: str, *, globally: bool = False) -> Declaration:
        """Declare a selection, which is a numeric ID that stands for a URI pattern.

        Args:
            pattern: A pattern such as `/plant/*/temp`.
            globally: Whether the ID is valid for all nodes.

        Returns:
            The declaration, with the negative selection ID.

        Raises:
            InvalidUriError: The pattern is invalid.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        sid = self.participant.declare_selection(pattern, time.monotonic(), globally=globally)
        return self._declared(self.participant.forget_selection, sid)

    def binding(self, rid: int, *, globally: bool = False) -> Declaration:
        """Declare a binding: an additional numeric ID for a URI or URI pattern that already has an ID.

        Args:
            rid: The ID of the resource or selection.
            globally: Whether the new ID is valid for all nodes.

        Returns:
            The declaration, with the new, negative ID.

        Raises:
            UnknownDeclarationError: The ID is not defined.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        sid = self.participant.declare_binding(rid, time.monotonic(), globally=globally)
        return self._declared(self.participant.forget_selection, sid)

    def token(self, uri: str) -> Declaration:
        """Declare a liveliness token, which shows peers that this node is reachable.

        Peers learn of the node's earlier subscriptions before they see the token.

        Args:
            uri: The token's URI.

        Returns:
            The declaration.

        Raises:
            InvalidUriError: The URI is invalid.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        return self._declared(self.participant.forget_token, self.participant.declare_token(uri, time.monotonic()))

    def publisher(
        self,
        resource: int | str,
        *,
        reliable: bool | None = None,
        congestion: Congestion = Congestion.BLOCK,
        deadline: float | timedelta = inf,
        conduit: int = 0,
        switching: bool = False,
        history: int = 0,
    ) -> Publisher:
        """Declare a publisher.

        Args:
            resource: A URI, or the ID of a resource or selection.
            reliable: Whether samples are acknowledged and retransmitted. By default the resource's definition decides,
                and otherwise they are.
            congestion: Policy for samples that do not fit into the transmit window.
            deadline: Seconds that samples wait for window space, with `Congestion.BLOCK`.
            conduit: Number of the multicast conduit to send on.
            switching: Whether to switch from multicast to unicast while only one peer subscribes.
            history: Number of recent reliable samples to retain for late subscribers.

        Returns:
            The publisher. If peers refuse its resource, later writes raise `UnknownPublisherError`.

        Raises:
            InvalidUriError: The URI is invalid.
            UnknownPeerError: The conduit does not exist.
            NodeClosedError: The node is not open.
        """
        deadline = deadline.total_seconds() if isinstance(deadline, timedelta) else deadline
        self._check_open()
        number = self._runtime.participant.declare_publisher(
            resource,
            time.monotonic(),
            conduit=conduit,
            switching=switching,
            reliable=reliable,
            congestion=congestion,
            deadline=deadline,
            history=history,
        )
        if number in self._publishers:  # The core has removed it, because its resource was refused.
            self._drop_publisher(number)
        publisher = Publisher(number, self, congestion, self.settings.spill_bytes, deadline)
        self._publishers[number] = publisher
        self.advance()
        return publisher

    def subscribe(
        self,
        resource: int | str,
        callback: Callback | None = None,
        *,
        history: int = 0,
        guard: Sequence[tuple[Publisher, int]] = (),
    ) -> Subscription:
        """Declare a subscriber.

        Args:
            resource: A URI, a pattern, or the ID of a resource or selection.
            callback: Called with one delivery at a time. A coroutine function runs on the event loop. Any other
                callable runs on a thread and may block. Exceptions are logged.
            history: Number of recent samples per resource to request from publishers that retain them.
            guard: The writes that your handler makes for each sample, as pairs of publisher and payload size. Samples
                are then delivered one at a time, and only when all those writes fit into their transmit windows. A
                handler that writes immediately therefore never has to wait.

        Returns:
            The subscription. Without a callback, iterate over it with `async for`.

        Raises:
            InvalidUriError: The URI or pattern is invalid.
            SettingError: The node already subscribes to the resource in another mode.
            NodeClosedError: The node is not open.
        """
        check_may_receive("a subscription")
        self._check_open()
        admits = partial(self._admits, tuple(guard)) if guard else None
        subscription = Subscription(self.settings.queue_samples, self._forget, admits, self.settings.queue_bytes)
        now = time.monotonic()
        subscription.number = self._runtime.participant.declare_subscriber(
            resource, partial(self._take, subscription), now, history=history
        )
        self._subscriptions[subscription] = subscription.watch_unread(str(resource))
        if callback:
            self._callbacks.start(callback, subscription)
        self.advance()
        return subscription

    def close_session(self, reason: str, *, peer_id: bytes | None = None, address: Any = None) -> None:
        """Close the session with a peer.

        Publishers can keep waiting for the durable subscriptions of a peer that has disconnected. Passing `peer_id`
        also ends that wait, even if there is no session with the peer.

        Args:
            reason: Text for the peer event.
            peer_id: The peer's ID.
            address: The peer's address as in `peers`. Used if `peer_id` is omitted.

        Raises:
            UnknownPeerError: There is no such session.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        self._runtime.close_session(reason, peer_id=peer_id, address=address)

    async def pause(self, number: int) -> None:
        """Let other tasks run between two writes of a publisher.

        If a peer with a short network delay is falling behind, also wait briefly for it to catch up. Internal: use
        `Publisher.write`.
        """
        await self._runtime.engine.pause(number)

    def write(self, number: int, samples: Sequence[bytes]) -> Write:
        """Write samples for the publisher with the ID `number`. Internal: use `Publisher.write`."""
        self._check_open()
        return self._runtime.write(number, samples)

    def gather(self, number: int, *, in_burst: bool) -> None:
        """Start combining a publisher's writes if they come in quick succession. Internal: used by `Publisher`."""
        if self._open and self._discovery.finished:
            self.gatherer.written(number, in_burst=in_burst)

    async def written(self, write: Write) -> None:
        """Wait until no sample of `write` still waits for space in a send window. Internal: used by `Publisher`."""
        await self._runtime.written(write)

    async def discovered(self, congestion: Congestion = Congestion.BLOCK, deadline: float = inf) -> None:
        """Wait until the node knows its peers' subscriptions, or until `discovery_timeout`. `Publisher` calls this."""
        self._check_open()
        await self._discovery.wait(congestion, deadline)

    def is_matched(self, number: int) -> bool:
        """Return whether a publisher has a subscriber. Internal: use `Publisher.matched`."""
        return self.participant.is_matched(number)

    def can_unspill(self, number: int) -> bool:
        """Return whether a publisher has a push subscriber. Internal: used by `Publisher`."""
        core = self.participant.node
        publisher = core.publisher(number)
        return publisher.named and core.declarations.own.targets(publisher.settings.rid).is_pushed

    def audience(self, number: int) -> Audience:
        """Describe the subscribers that would get a publisher's samples now. Internal: use `Publisher.obstacle`."""
        self._check_open()
        self.gatherer.flush()
        return self._runtime.audience(number)

    def is_reliable(self, number: int) -> bool:
        """Return whether a publisher requires peers to acknowledge its samples. Internal: used by `Publisher`."""
        return self._runtime.core.publisher(number).settings.reliable

    async def settled(self, number: int, position: int | None = None) -> int:
        """Wait until the connected peers and this node's subscriptions have taken or refused a publisher's samples.

        Returns the total number of samples that the publisher has lost so far. Internal.
        """
        self._check_open()
        counters, publisher = self._runtime.core.publisher(number), self._publishers[number]
        await self.until(lambda: not (self._open and publisher.aside))
        if not counters.removed:
            await self._until_settled(counters, position)
        self._check_open()
        # Closing the publisher gives up its spilled samples.
        if counters.removed:
            raise UnknownPublisherError("the publisher was closed before its samples were acknowledged")
        return counters.lost

    async def _until_settled(self, publisher: PublisherState, position: int | None) -> None:
        core, engine = self._runtime.core, self._runtime.engine
        receipt = core.receipt(publisher.number, position)
        await engine.settled(receipt)
        if publisher.removed or not (find_obstacle := core.local_receipt(publisher.number))():
            return
        await until_clear(lambda: None if publisher.removed else find_obstacle(), publisher.removal)
        if self._open and not publisher.removed:
            await engine.settled(receipt)  # A peer may have resumed meanwhile.

    def unspill(self, number: int, samples: Sequence[bytes]) -> int:
        """Move samples from a publisher's overflow buffer to its send window.

        Returns how many of them the publisher can remove from the buffer. Internal: used by `Publisher`.
        """
        publisher = self._runtime.core.publisher(number)
        dropped = publisher.dropped
        consumed = self._runtime.core.unspill(number, samples, time.monotonic())
        if publisher.dropped > dropped:
            self._report_loss(number, publisher.dropped - dropped, "they were spilled and are too large for a new peer")
        return consumed

    def spill_ended(self, number: int) -> None:
        """Record that a publisher's overflow buffer is empty.

        Its new samples can then go straight to its send window again. Internal: used by `Publisher`.
        """
        self._runtime.core.spill_ended(number)

    def forget_publisher(self, number: int) -> None:
        """Remove a publisher. Internal: use `Publisher.close`."""
        self._check_open()
        if number in self._publishers:
            self._report_spilled(self._publishers[number], "the publisher closed")
        self._runtime.participant.forget_publisher(number, time.monotonic())
        self._drop_publisher(number)
        self._listener.changes.wake()
        self.advance()

    def _drop_publisher(self, number: int) -> None:
        """Forget a removed publisher and invalidate its numeric ID, which the next publisher may reuse."""
        publisher = self._publishers.pop(number)
        publisher.detach()
        self._unmatched_before += publisher.unmatched

    def _report_spilled(self, publisher: Publisher, cause: str) -> None:
        if publisher.aside:
            self._report_loss(publisher.number, publisher.aside, f"{cause} while they were in the spill buffer")

    def _report_loss(self, number: int, count: int, reason: str) -> None:
        uri = self._runtime.core.declarations.own.uri(self._runtime.core.publisher(number).settings.rid)
        self._listener.delivery_failed(DeliveryLoss(number, uri, b"", count, reason))

    def _unspill_all(self) -> None:
        if self._open:
            self.gatherer.flush()
            for publisher in [other for other in self._publishers.values() if other.aside]:
                self._listener.capacity_available(publisher.number)
            self.advance()

    def _admits(self, guard: Sequence[tuple[Publisher, int]]) -> bool:
        writes = [(writer.number, size) for writer, size in guard if self._publishers.get(writer.number) is writer]
        self.gatherer.flush()
        return self._runtime.core.admits(tuple(writes))

    def _declared(self, forget: Callable[[int, float], None], number: int) -> Declaration:
        """Send a new declaration, such as a resource or liveliness token, to the peers.

        Returns a handle whose `close` withdraws it by calling `forget`.
        """

        def withdraw() -> None:
            if self._open:
                self.gatherer.flush()
                forget(number, time.monotonic())
                self.advance()

        self.advance()
        return Declaration(number, withdraw)

    def _forget(self, subscription: Subscription) -> None:
        if self._open:
            self.participant.forget_subscriber(subscription.number, time.monotonic())
            self.advance()

    def _check_open(self) -> None:
        """Raise `NodeClosedError` if the node is not open. Otherwise, flush the buffer of combined small writes."""
        if not self._open:
            raise NodeClosedError("the node is not open: use it within `async with`")
        self.gatherer.flush()


def core_settings(settings: ConduitNodeSettings, peer_id: bytes, *, all_declarations: bool = False) -> NodeSettings:
    """Convert the application's `ConduitNodeSettings` to the `NodeSettings` of the protocol implementation."""
    offered = OFFERED
    if settings.largest_sample:
        offered |= Extra.FRAGMENTS
    bits = LONG_NUMBER_BITS if settings.long_numbers else DEFAULT_NUMBER_BITS
    session = SessionSettings(
        peer_id,
        incarnation=INCARNATIONS.begin() if settings.peer_id else 0,
        lease=settings.lease,
        resume_period=settings.resume_period,
        scout_interval=settings.scout_interval,
        max_peers=settings.max_peers,
        extras=Extras(offered, bits, settings.largest_sample),
        all_declarations=all_declarations,
        contacted_only=bool(settings.peers) and not (settings.listen or settings.group or settings.keys),
    )
    keys, senders = dict(settings.keys), max_senders(settings.max_peers)
    return NodeSettings(
        session,
        settings.conduits,
        settings.unicast,
        authentication=Authentication(keys, next(iter(keys)), time.time, max_senders=senders) if keys else None,
        reassembly_bytes=max(REASSEMBLY_BYTES, settings.largest_sample),
        group=settings.transport.group_address,
    )
