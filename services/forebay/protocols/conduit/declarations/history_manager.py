"""Retains the recent samples of local publishers, and replays them to new subscribers on request.

While samples are replayed to a peer, the publishers that match its subscription are paused. This keeps samples in order
and avoids duplicates. A replay has three steps:

- This node waits until the peer has acknowledged the live samples that were already sent. The new subscription does not
  receive those.
- It sends the retained samples, followed by an end marker.
- Once the peer has acknowledged the replay, the publishers continue.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from math import inf

from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost, DeferredActions
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import PUSHING, RemoteSubscription
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.declarations.sample_history import RetainedSamples, SampleHistory
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.device import Right
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.subscribers import CountsMissed, Delivery, Subscription, deliver
from forebay.protocols.conduit.uri.pattern import matches
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.messages import Data
from forebay.protocols.conduit.wire.properties import Durability

POLL_INTERVAL = 0.002
"""Seconds between checks for a peer's acknowledgement, or for space in a local subscriber's queue."""


class _ReplayState:
    """The progress of sending retained samples to a peer's new subscription."""

    __slots__ = ("barrier", "definitions")

    def __init__(self) -> None:
        self.definitions: list[Definition] | None = None
        """The resource definitions (ID and URI) that this replay of past samples needs; None until they are made.

        A persistent resource keeps its samples after its publisher has gone, and may then have no ID. So the replay
        defines an ID for each such resource that it covers.
        """
        self.barrier: Barrier | None = None
        """Tracks the peer's acknowledgement of what it has been sent so far.

        The replay of past samples takes its next step only after that acknowledgement. It is None before a step has
        started to wait.
        """


class _LocalReplay:
    """Stands in for a new local subscription's handler while retained samples are replayed to it.

    It refuses live samples until the replay is finished, so that they arrive after the retained ones.
    """

    def __init__(self, subscription: Subscription, deliveries: deque[Delivery]) -> None:
        self.subscription = subscription
        self.deliveries = deliveries

    @property
    def has_ended(self) -> bool:
        return self.subscription.has_ended

    def __call__(self, delivery: Delivery) -> int | None:
        return 0 if self.deliveries else self.subscription.handler(delivery)

    def record_missed(self, count: int) -> None:
        if isinstance(handler := self.subscription.handler, CountsMissed):
            handler.record_missed(count)


class HistoryManager:
    """Keeps the recent samples of local publishers, and replays them to subscribers that join later.

    For persistent resources, the samples are kept even after their publishers have closed.
    """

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
        """For each resource ID, how many recent samples each of its publishers keeps for late subscribers."""
        self._histories: dict[int, SampleHistory] = {}
        self._catching_up: dict[RemoteSubscription, _ReplayState] = {}
        self._local: dict[int, _LocalReplay] = {}
        """The unfinished replays of past samples to new subscribers on this node, by subscription number."""

    def publish(self, settings: PublisherSettings) -> None:
        """Record how many recent samples a new local publisher wants kept for subscribers that join later."""
        if settings.history:
            self._depths.setdefault(settings.rid, []).append(settings.history)

    def unpublish(self, settings: PublisherSettings) -> None:
        """Unregister a publisher.

        The retained samples of its resource are discarded if no remaining publisher of that resource retains samples.
        Those of a persistent resource are kept.
        """
        rid = settings.rid
        if settings.history:
            self._depths[rid].remove(settings.history)
            if not self._depths[rid]:
                del self._depths[rid]
        transient = rid in self._own.published and self._own.targets(rid).durability
        if rid not in self._depths and not transient:
            self._histories.pop(rid, None)

    def is_persistent(self, rid: int) -> bool:
        """Return whether a resource's samples are retained even after its publishers have gone.

        That is the case if the resource is declared as persistent, or if such samples are still stored for its URI.
        """
        targets = self._own.targets(rid)
        return targets.durability is Durability.PERSISTENT or targets.uri in self.retained.histories

    def keep(self, rid: int, samples: Sequence[bytes], *, requested: bool = True) -> None:
        """Keep newly written samples of the resource `rid` for subscribers that join later.

        They are kept if their publisher has `requested` that, or if the resource's durability is transient or
        persistent.
        """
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
        """Start replaying past samples to a peer's new subscription, if it has asked for them.

        This requires a push subscription, and a peer that has negotiated the history extension. `before` is the earlier
        subscription that the new one replaces, or None. If `before` has already received the past samples, they are not
        sent again.
        """
        served = before is not None and before.history and not before.catching_up
        agreed = Extra.HISTORY in self._host.agreement(subscription.peer).offered
        if subscription.history and subscription.pushed and agreed and not served:
            subscription.catching_up = True
            self._catching_up[subscription] = _ReplayState()
            self._actions.wake()

    def has_missed(self, subscription: RemoteSubscription, before: Right, after: Right) -> bool:
        """Return whether a device was denied retained samples that its new permissions allow it to read.

        Only samples that match `subscription` count. `before` and `after` are the device's old and new permission to
        subscribe.
        """
        if not (subscription.history and subscription.pushed and (subscribed := self._uri(subscription))):
            return False
        for pattern in set(after.patterns).difference(before.patterns):
            persistent = [(0, uri) for uri in self.retained.matching(pattern)]
            if any(
                matches(subscribed, uri) and not before.covers(uri)
                for _, uri, _ in self._matching(0, pattern, persistent)
            ):
                return True
        return False

    def forget(self, subscription: RemoteSubscription) -> None:
        """Stop replaying past samples to a peer's subscription, and release the resource IDs used for that."""
        replay = self._catching_up.pop(subscription, None)
        for definition in (replay and replay.definitions) or ():
            self._own.undefine(definition.number)

    def begin_local(self, subscription: Subscription, uri: str) -> Subscription:
        """Start replaying retained samples to a new local subscription, if it requests them and uses a push mode.

        Return the subscription to register. If there are samples to replay, it is a copy whose handler refuses live
        samples until the replay is finished.
        """
        if not subscription.history or subscription.mode not in PUSHING:
            return subscription
        persistent = [(self._own.rid(name) or 0, name) for name in self.retained.matching(uri)]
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
        """Stop replaying past samples to the subscription on this node that has this number."""
        self._local.pop(number, None)

    def deliver_local(self) -> None:
        """Continue replaying retained samples to new local subscriptions, until each refuses or has them all.

        The caller must not hold the lock that guards the declarations.
        """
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
        """Take the next step in each unfinished replay of past samples to a peer's new subscription."""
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
        """Return the time at which to continue replaying past samples to new subscribers, or infinity."""
        active = self._local or any(not subscription.peer.suspended for subscription in self._catching_up)
        return now + POLL_INTERVAL if active else inf

    def _uri(self, subscription: RemoteSubscription) -> str:
        return self._routing.names.uri(subscription.rid, self._routing.remotes[subscription.peer.index].ids)

    def _mark(self, subscription: RemoteSubscription, definitions: list[Definition], now: float) -> Barrier | None:
        # The peer needs the resource definitions first.
        remote = self._routing.remotes[subscription.peer.index]
        ready = remote.caught_up and all(definition.status is not None for definition in definitions)
        return self._host.mark(subscription.peer, now) if ready else None

    def _matching(
        self, rid: int, uri: str, persistent: Sequence[tuple[int, str]]
    ) -> Iterator[tuple[int, str, SampleHistory]]:
        """Yield the ID, URI and retained samples of each resource that has the ID `rid` or matches `uri`.

        Persistent resources are stored separately, and the caller lists the wanted ones in `persistent` as (ID, URI)
        pairs. Those that have retained samples are yielded last.
        """
        resources = self._routing.names.resources
        for matched in sorted({rid, *(resources.matching(uri) if uri else ())} & self._histories.keys()):
            yield matched, self._own.uri(matched), self._histories[matched]
        for persistent_rid, name in persistent:
            if name in self.retained.histories:
                yield persistent_rid, name, self.retained.histories[name]

    def _send_history(self, subscription: RemoteSubscription, definitions: list[Definition]) -> None:
        persistent = [(definition.rid, definition.uri) for definition in definitions if not definition.status]
        # A peer-local ID says nothing about this node's resource with the same number.
        rid = 0 if subscription.peer_local else subscription.rid
        for prid, _, history in self._matching(rid, self._uri(subscription), persistent):
            latest = history.latest(subscription.history)
            self._actions.send(subscription.peer, *(_sample(subscription.rid, prid, payload) for payload in latest))
        self._actions.send(subscription.peer, _sample(subscription.rid, 0, b""))


def _sample(rid: int, prid: int, payload: bytes) -> Data:
    return Data(0, True, False, 0, rid, prid, payload)
