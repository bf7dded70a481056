"""Retains the recent samples of local publishers and replays them to late subscribers that request history.

Matching publishers wait during a replay to a peer. First the peer acknowledges (and discards) the live samples already
sent. Then it is sent the retained samples and an end marker. Live samples resume once it has acknowledged those. This
preserves order and avoids duplicates.
"""

from __future__ import annotations

from collections import deque
from math import inf
from typing import TYPE_CHECKING

from forebay.protocols.conduit.declarations.peer_declarations import PUSHING
from forebay.protocols.conduit.declarations.sample_history import RetainedSamples, SampleHistory
from forebay.protocols.conduit.subscribers import Delivery, deliver
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.messages import Data
from forebay.protocols.conduit.wire.properties import Durability

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from forebay.protocols.conduit.conduits.barrier import Barrier
    from forebay.protocols.conduit.conduits.publisher import PublisherSettings
    from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost, DeferredActions
    from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
    from forebay.protocols.conduit.declarations.peer_declarations import RemoteSubscription
    from forebay.protocols.conduit.declarations.resource_definer import Definition
    from forebay.protocols.conduit.declarations.routing_table import RoutingTable
    from forebay.protocols.conduit.declarations.settings import DeclarationSettings
    from forebay.protocols.conduit.subscribers import Subscription

POLL_INTERVAL = 0.002
"""Seconds between checks for a peer's acknowledgement, or for space in a local subscriber's queue."""


class _ReplayState:
    """Progress of the replay to a peer's subscription."""

    __slots__ = ("barrier", "definitions")

    def __init__(self) -> None:
        self.definitions: list[Definition] | None = None
        """The persistent resources to replay. They may have no publisher, so they are defined for the replay."""
        self.barrier: Barrier | None = None
        """What the peer must acknowledge next."""


class _LocalReplay:
    """The handler of a local subscription. It refuses live samples until the retained ones are delivered."""

    def __init__(self, subscription: Subscription, deliveries: deque[Delivery]) -> None:
        self.subscription = subscription
        self.deliveries = deliveries

    @property
    def has_ended(self) -> bool:
        return self.subscription.has_ended

    def __call__(self, delivery: Delivery) -> int | None:
        return 0 if self.deliveries else self.subscription.handler(delivery)


class HistoryManager:
    """The histories of the local publishers and of persistent resources, and the replays in progress."""

    def __init__(
        self,
        own_id: bytes,
        settings: DeclarationSettings,
        routing: RoutingTable,
        own: OwnDeclarations,
        actions: DeferredActions,
        host: DeclarationHost,
    ) -> None:
        self.retained = RetainedSamples(settings)
        self._own_id = own_id
        self._settings = settings
        self._routing = routing
        self._own = own
        self._actions = actions
        self._host = host
        self._depths: dict[int, list[int]] = {}
        """The `history` settings of each resource's publishers."""
        self._histories: dict[int, SampleHistory] = {}
        self._catching_up: dict[RemoteSubscription, _ReplayState] = {}
        self._local: dict[int, _LocalReplay] = {}
        """Unfinished replays, by subscription number."""

    def publish(self, settings: PublisherSettings) -> None:
        """Register a publisher."""
        if settings.history:
            self._depths.setdefault(settings.rid, []).append(settings.history)

    def unpublish(self, settings: PublisherSettings) -> None:
        """Unregister a publisher. A resource's history is discarded with the last publisher that adds to it."""
        rid = settings.rid
        if settings.history:
            self._depths[rid].remove(settings.history)
            if not self._depths[rid]:
                del self._depths[rid]
        transient = rid in self._own.published and self._own.targets(rid).durability
        if rid not in self._depths and not transient:
            self._histories.pop(rid, None)

    def is_persistent(self, rid: int) -> bool:
        """Return whether a resource is persistent. It stays so while it has retained samples."""
        targets = self._own.targets(rid)
        return targets.durability is Durability.PERSISTENT or targets.uri in self.retained.histories

    def keep(self, rid: int, samples: Sequence[bytes], *, requested: bool = True) -> None:
        """Retain samples if their publisher has `requested` that, or if the resource is transient or persistent."""
        targets = self._own.targets(rid)
        durable = targets.durability or targets.uri in self.retained.histories
        if not (samples and (durable or requested)):
            return
        depth = max([self._settings.retained_samples if durable else 0, *self._depths.get(rid, ())])
        if self.is_persistent(rid):
            earlier = self._histories.pop(rid).samples if rid in self._histories else ()
            self.retained.keep(targets.uri, [*earlier, *samples], depth)
            return
        if rid not in self._histories:
            self._histories[rid] = SampleHistory(self._settings.history_bytes)
        self._histories[rid].keep(samples, depth)

    def begin(self, subscription: RemoteSubscription, before: RemoteSubscription | None) -> None:
        """Start a replay for a new subscription, unless `before`, the one it replaces, already received history."""
        served = before is not None and before.history and not before.catching_up
        agreed = Extra.HISTORY in self._host.agreement(subscription.peer).offered
        if subscription.history and subscription.pushed and agreed and not served:
            subscription.catching_up = True
            self._catching_up[subscription] = _ReplayState()
            self._actions.wake()

    def forget(self, subscription: RemoteSubscription) -> None:
        """End the replay to a subscription."""
        replay = self._catching_up.pop(subscription, None)
        for definition in (replay and replay.definitions) or ():
            self._own.undefine(definition.number)

    def begin_local(self, subscription: Subscription, uri: str) -> Subscription:
        """Start a replay for a new local subscription, and return the subscription to register in its place."""
        if not subscription.history or subscription.mode not in PUSHING:
            return subscription
        persistent = [(self._own.rid(each) or 0, each) for each in self.retained.matching(uri)]
        deliveries = deque(
            Delivery(self._own_id, rid, name, samples)
            for rid, name, history in self._matching(subscription.rid, uri, persistent)
            # Samples that are still on their way to local subscribers reach this one too.
            if (samples := history.latest(subscription.history, self._host.undelivered(rid)))
        )
        if not deliveries:
            return subscription
        replay = self._local[subscription.number] = _LocalReplay(subscription, deliveries)
        self._actions.wake()
        return subscription._replace(handler=replay)

    def forget_local(self, number: int) -> None:
        """Cancel the replay to a local subscription."""
        self._local.pop(number, None)

    def deliver_local(self) -> None:
        """Deliver retained samples to the local subscriptions that accept them. Call it without the lock."""
        for number, replay in list(self._local.items()):
            waiting = replay.deliveries
            while waiting and number in self._local:
                taken = deliver(waiting[0], [replay.subscription], self._host.admits, set())
                if rest := waiting[0].payloads[taken:]:
                    waiting[0] = waiting[0]._replace(payloads=rest)
                    break
                waiting.popleft()
            if not waiting:
                self.forget_local(number)

    def housekeep(self, now: float) -> None:
        """Advance the replays to peers."""
        for subscription, replay in list(self._catching_up.items()):
            if subscription.peer.suspended:
                continue
            if replay.definitions is None:
                device, uris = subscription.peer.device, self.retained.matching(self._uri(subscription))
                uris = [uri for uri in uris if device is None or device.subscribe.covers(uri)]
                replay.definitions = [self._own.define(None, self._own.spec(uri), now) for uri in uris]
            if replay.barrier is None:
                replay.barrier = self._mark(subscription, replay.definitions, now)
            elif not replay.barrier.passed():
                continue
            elif subscription.replayed:
                self.forget(subscription)
                subscription.catching_up = False
                self._routing.changed()
            else:
                self._send_history(subscription, replay.definitions)
                subscription.replayed, replay.barrier = True, None

    def due(self, now: float) -> float:
        """Return the time at which `housekeep` or `deliver_local` next has work."""
        active = self._local or any(not each.peer.suspended for each in self._catching_up)
        return now + POLL_INTERVAL if active else inf

    def _uri(self, subscription: RemoteSubscription) -> str:
        return self._routing.names.uri(subscription.rid, self._routing.remotes[subscription.peer.index].ids)

    def _mark(self, subscription: RemoteSubscription, definitions: list[Definition], now: float) -> Barrier | None:
        # The peer needs the resource definitions first.
        remote = self._routing.remotes[subscription.peer.index]
        ready = remote.caught_up and all(each.status is not None for each in definitions)
        return self._host.mark(subscription.peer, now) if ready else None

    def _matching(
        self, rid: int, uri: str, persistent: Sequence[tuple[int, str]]
    ) -> Iterator[tuple[int, str, SampleHistory]]:
        """Yield the ID, URI and history of each resource that matches a subscription, then of `persistent`."""
        resources = self._routing.names.resources
        for each in sorted({rid, *(resources.matching(uri) if uri else ())} & self._histories.keys()):
            yield each, self._own.uri(each), self._histories[each]
        for each, name in persistent:
            if name in self.retained.histories:
                yield each, name, self.retained.histories[name]

    def _send_history(self, subscription: RemoteSubscription, definitions: list[Definition]) -> None:
        persistent = [(each.rid, each.uri) for each in definitions if not each.status]
        # A peer-local ID says nothing about this node's resource with the same number.
        rid = 0 if subscription.peer_local else subscription.rid
        for prid, _, history in self._matching(rid, self._uri(subscription), persistent):
            latest = history.latest(subscription.history)
            self._actions.send(subscription.peer, *(_sample(subscription.rid, prid, each) for each in latest))
        self._actions.send(subscription.peer, _sample(subscription.rid, 0, b""))


def _sample(rid: int, prid: int, payload: bytes) -> Data:
    return Data(0, True, False, 0, rid, prid, payload)
