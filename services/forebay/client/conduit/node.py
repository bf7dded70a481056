"""The embedded node: publish and subscribe directly over UDP or TCP from an asyncio program."""

from __future__ import annotations

import asyncio
import os
import time
from math import inf
from typing import TYPE_CHECKING, Any, Self

from forebay.client.conduit.errors import NodeClosedError
from forebay.client.conduit.publisher import Publisher
from forebay.client.conduit.subscription import Subscription, run_callback
from forebay.conduit.core.authenticator import Authentication
from forebay.conduit.core.conduits.publisher import Congestion
from forebay.conduit.core.listener import Listener
from forebay.conduit.core.session.settings import SessionSettings
from forebay.conduit.core.settings import NodeSettings
from forebay.conduit.core.wire.extras import LONG_NUMBER_BITS, Extra, Extras
from forebay.conduit.core.wire.properties import DEFAULT_NUMBER_BITS
from forebay.conduit.transport.incarnation_counter import INCARNATIONS
from forebay.conduit.transport.node_runtime import NodeRuntime
from forebay.conduit.transport.notifier import Notifier

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Sequence
    from types import TracebackType

    from forebay.client.conduit.settings import ConduitNodeSettings
    from forebay.client.conduit.subscription import Callback
    from forebay.conduit.core.conduits.publisher import Write
    from forebay.conduit.core.declarations.events import DeclarationEvent
    from forebay.conduit.core.participant import Participant
    from forebay.conduit.core.session.events import PeerEvent

PEER_ID_BYTES = 16
REASSEMBLY_BYTES = 8 << 20
"""Minimum reassembly memory per peer."""


class _NodeListener(Listener):
    """Forwards the core's callbacks to the node's publishers and event handlers."""

    def __init__(
        self,
        publishers: dict[int, Publisher],
        on_peer: Callable[[PeerEvent], None] | None,
        on_declaration: Callable[[DeclarationEvent], None] | None,
    ) -> None:
        self.changes = Notifier()
        self._publishers = publishers
        self._on_peer = on_peer
        self._on_declaration = on_declaration

    def peer_changed(self, event: PeerEvent) -> None:
        if self._on_peer:
            self._on_peer(event)
        self.changes.wake()

    def declaration_changed(self, event: DeclarationEvent) -> None:
        if self._on_declaration:
            self._on_declaration(event)
        self.changes.wake()

    def spill(self, publisher: int, samples: Sequence[bytes]) -> None:
        self._publishers[publisher].spill(samples)

    def room(self, publisher: int) -> None:
        self._publishers[publisher].room()


class Node:
    """A conduit node that runs inside this process and talks to Forebay and zhe peers. Use it with `async with`.

    Args:
        settings: Addresses, peers and limits.
        on_peer: Called when a peer connects, disconnects or reconnects. It runs on the event loop and must not block.
        on_declaration: Called when a declaration changes. It runs on the event loop and must not block.

    Raises:
        SettingError: A setting is invalid.
    """

    def __init__(
        self,
        settings: ConduitNodeSettings,
        *,
        on_peer: Callable[[PeerEvent], None] | None = None,
        on_declaration: Callable[[DeclarationEvent], None] | None = None,
    ) -> None:
        self.settings = settings
        self.peer_id = settings.peer_id or os.urandom(PEER_ID_BYTES)
        """The node's peer ID."""
        self._publishers: dict[int, Publisher] = {}
        self._listener = _NodeListener(self._publishers, on_peer, on_declaration)
        self._runtime = NodeRuntime(core_settings(settings, self.peer_id), settings.transport, self._listener)
        self._subscriptions: set[Subscription] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._open = False

    async def __aenter__(self) -> Self:
        """Open the sockets and start scouting. Raises `OSError`."""
        await self._runtime.open()
        self._open = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Notify the peers, end all subscriptions and close the sockets.

        Await `drained` first to avoid losing samples.
        """
        self._open = False
        for subscription in list(self._subscriptions):
            subscription.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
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
        """The lower-level API, for queries, pulls and tokens. Call `advance` after using it."""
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
    def broken(self) -> int:
        """Number of fragmented samples that were discarded because they were incomplete."""
        return self._runtime.core.reception.reassembly.broken

    def advance(self) -> None:
        """Send pending datagrams and reschedule the timers. Call this after using `participant`."""
        self._runtime.advance()

    async def until(self, condition: Callable[[], bool]) -> None:
        """Wait until a condition on the peers or declarations is true.

        Args:
            condition: Evaluated now and after every peer or declaration event.
        """
        while not condition():
            await self._listener.changes.wait()

    async def drained(self) -> None:
        """Wait until all peers have acknowledged everything written so far.

        Raises:
            NodeClosedError: The node is not open.
        """
        self._check_open()
        await self._runtime.engine.drained()

    def publisher(
        self,
        resource: int | str,
        *,
        reliable: bool | None = None,
        congestion: Congestion = Congestion.BLOCK,
        deadline: float = inf,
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
            switching: Whether to use a peer's unicast conduit while that peer is the only subscriber.
            history: Number of recent reliable samples to retain for late subscribers.

        Returns:
            The publisher. If peers refuse its resource, later writes raise `UnknownPublisherError`.

        Raises:
            InvalidUriError: The URI is invalid.
            UnknownPeerError: The conduit does not exist.
            NodeClosedError: The node is not open.
        """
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
        publisher = Publisher(number, self, congestion, self.settings.spill_octets)
        self._publishers[number] = publisher
        self.advance()
        return publisher

    def subscribe(
        self,
        resource: int | str,
        callback: Callback | None = None,
        *,
        history: int = 0,
    ) -> Subscription:
        """Declare a subscriber.

        Args:
            resource: A URI, a pattern, or the ID of a resource or selection.
            callback: Called with one delivery at a time. A coroutine function runs on the event loop. Any other
                callable runs on a thread and may block. Exceptions are logged.
            history: Number of recent samples per resource to request from publishers that retain them.

        Returns:
            The subscription. Without a callback, iterate over it with `async for`.

        Raises:
            InvalidUriError: The URI or pattern is invalid.
            SettingError: The node already subscribes to the resource in another mode.
            NodeClosedError: The node is not open.
        """
        self._check_open()
        subscription = Subscription(self.settings.queue_samples, self._forget)
        now = time.monotonic()
        subscription.number = self._runtime.participant.declare_subscriber(
            resource, subscription.take, now, history=history
        )
        self._subscriptions.add(subscription)
        if callback:
            self._spawn(run_callback(callback, subscription), f"conduit: subscriber {subscription.number}")
        self.advance()
        return subscription

    def close_session(self, reason: str, *, peer_id: bytes | None = None, address: Any = None) -> None:
        """Close the session with a peer.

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

    def write(self, number: int, samples: Sequence[bytes]) -> Write:
        """Write samples for a publisher. Internal: use `Publisher.write`."""
        self._check_open()
        return self._runtime.write(number, samples)

    async def written(self, write: Write) -> None:
        """Wait until no sample of a write is pending. Internal: used by `Publisher`."""
        await self._runtime.written(write)

    def unspill(self, number: int, samples: Sequence[bytes]) -> int:
        """Write spilled samples and return how many were consumed. Internal: used by `Publisher`."""
        return self._runtime.core.unspill(number, samples, time.monotonic())

    def spill_ended(self, number: int) -> None:
        """Resume direct writes for a publisher. Internal: used by `Publisher`."""
        self._runtime.core.spill_ended(number)

    def forget_publisher(self, number: int) -> None:
        """Remove a publisher. Internal: use `Publisher.close`."""
        self._check_open()
        self._runtime.participant.forget_publisher(number, time.monotonic())
        del self._publishers[number]
        self.advance()

    def _forget(self, subscription: Subscription) -> None:
        self._subscriptions.discard(subscription)
        if self._open:
            self._runtime.participant.forget_subscriber(subscription.number, time.monotonic())
            self.advance()

    def _check_open(self) -> None:
        if not self._open:
            raise NodeClosedError("the node is not open: use it within `async with`")

    def _spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        task = asyncio.get_running_loop().create_task(work, name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)


def core_settings(settings: ConduitNodeSettings, peer_id: bytes) -> NodeSettings:
    """Convert the public settings to the settings of the protocol core."""
    offered = Extra.QUERIES | Extra.LIVELINESS | Extra.HISTORY
    if settings.largest_sample:
        offered |= Extra.FRAGMENTS
    bits = LONG_NUMBER_BITS if settings.long_numbers else DEFAULT_NUMBER_BITS
    session = SessionSettings(
        peer_id,
        incarnation=INCARNATIONS.begin() if settings.peer_id else 0,
        lease=settings.lease,
        scout_interval=settings.scout_interval,
        max_peers=settings.max_peers,
        extras=Extras(offered, bits, settings.largest_sample),
    )
    keys = dict(settings.keys)
    return NodeSettings(
        session,
        settings.conduits,
        settings.unicast,
        authentication=Authentication(keys, next(iter(keys)), time.time) if keys else None,
        reassembly_bytes=max(REASSEMBLY_BYTES, settings.largest_sample),
        group=settings.transport.group_address,
    )
